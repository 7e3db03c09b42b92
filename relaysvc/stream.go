package relaysvc

import (
	"bufio"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/relaysvc/internal/pgdb"
)

// stream is the sending half of one listen stream.
type stream struct {
	slow  time.Duration  // write timeout for a frame, or each paceBytes of it
	woken chan time.Time // holds the time of the first pending wake-up
	ended chan struct{}  // closed when over is set

	client netip.Addr // set before the stream joins the hub

	// These are set before the stream begins, if the store is shared.
	shared *pgdb.Stream
	leased func() bool // whether this instance may send frames

	frame sync.Mutex // held while a frame is written

	mu    sync.Mutex
	over  bool       // mu guards this and the fields below
	out   sink       // while frames may be written
	limit *deadline  // of out
	holds int        // no frame starts while this is positive
	moved *sync.Cond // over or holds has changed; its lock is mu
}

// sink is the destination of a stream's frames: an http.ResponseWriter or a
// hijacked connection.
type sink interface {
	// send writes a frame. The slice has frameHead spare bytes at the start and
	// frameTail at the end for the sink's use. It extends limit while the client reads.
	send(frame []byte, limit *deadline, timeout time.Duration) error
	SetWriteDeadline(time.Time) error
	// finish ends the response cleanly.
	finish()
}

const (
	frameHead = len("00000000\r\n")
	frameTail = len("\r\n")
)

// framed copies a frame and adds the spare bytes that a sink needs.
func framed(frame []byte) []byte {
	b := make([]byte, frameHead, frameHead+len(frame)+frameTail)
	return append(append(b, frame...), "\r\n"...)
}

func newStream(slow time.Duration) *stream {
	st := &stream{slow: slow, woken: make(chan time.Time, 1), ended: make(chan struct{})}
	st.moved = sync.NewCond(&st.mu)
	return st
}

// begin attaches out. It returns false if the stream has already ended, in which
// case the request can still be refused.
func (st *stream) begin(out sink) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.over {
		st.out, st.limit = out, &deadline{set: out.SetWriteDeadline}
	}
	return !st.over
}

// poke signals that there is something to read.
func (st *stream) poke(now time.Time) {
	select {
	case st.woken <- now:
	default: // a wake-up is already pending
	}
}

func (st *stream) wake() { st.poke(time.Now()) }

// hold blocks new frames until resume or end. A frame in flight continues.
func (st *stream) hold() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.holds++
}

// resume ends a hold.
func (st *stream) resume() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.holds--
	st.moved.Broadcast()
}

// end closes the stream. It aborts any frame in flight and waits for that write
// to return. Nothing is written afterwards.
func (st *stream) end() {
	st.mu.Lock()
	if st.out != nil {
		st.limit.abort()
	}
	st.leave()
	st.mu.Unlock()
	st.frame.Lock()
	defer st.frame.Unlock()
}

// leave marks the stream as ended and detaches its sink. The caller holds mu.
func (st *stream) leave() {
	st.out = nil
	if !st.over {
		st.over = true
		close(st.ended)
		st.moved.Broadcast()
	}
}

// send writes one frame built by framed and reports whether the stream is still
// open.
func (st *stream) send(frame []byte) bool {
	st.frame.Lock()
	defer st.frame.Unlock()
	st.mu.Lock()
	for st.holds > 0 && !st.over {
		st.moved.Wait()
	}
	out, limit := st.out, st.limit
	if st.leased != nil && !st.leased() {
		out = nil
	}
	if out != nil {
		limit.extend(st.slow)
	}
	st.mu.Unlock()
	return out != nil && out.send(frame, limit, st.slow) == nil
}

// abortWrite fails the frame in flight, which ends the stream.
func (st *stream) abortWrite() {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.out != nil {
		st.limit.abort()
	}
}

// answerSink writes to a handler's response, for HTTP/2 and other connections
// that cannot be hijacked.
type answerSink struct {
	*http.ResponseController
	w http.ResponseWriter
}

func newAnswerSink(w http.ResponseWriter) *answerSink {
	return &answerSink{http.NewResponseController(w), w}
}

func (a *answerSink) send(frame []byte, limit *deadline, timeout time.Duration) error {
	if err := limit.write(a.w, frame[frameHead:len(frame)-frameTail], timeout); err != nil {
		return err
	}
	return a.Flush()
}

func (a *answerSink) finish() {} // the handler returns

// connSink writes to a hijacked HTTP/1 connection. Hijacking frees net/http's
// goroutine, buffers and request header, about 30 KB in total.
type connSink struct {
	net.Conn
	chunked bool // false for HTTP/1.0
}

func (c *connSink) send(frame []byte, limit *deadline, timeout time.Duration) error {
	if !c.chunked {
		frame = frame[frameHead : len(frame)-frameTail]
	} else {
		setChunkSize(frame)
	}
	return limit.write(c.Conn, frame, timeout)
}

// setChunkSize turns a frame into an HTTP chunk, with a zero-padded size.
func setChunkSize(frame []byte) {
	const digits = "0123456789abcdef"
	size := len(frame) - frameHead - frameTail
	for i := len("00000000") - 1; i >= 0; i-- {
		frame[i] = digits[size&0xf]
		size >>= 4
	}
	copy(frame[len("00000000"):], "\r\n")
	copy(frame[len(frame)-frameTail:], "\r\n")
}

func (c *connSink) finish() {
	if c.chunked {
		_, _ = c.Write([]byte("0\r\n\r\n"))
	}
}

// hijack takes over an HTTP/1 connection and writes the response header.
func hijack(w http.ResponseWriter, r *http.Request) (*connSink, error) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}
	c := &connSink{Conn: conn, chunked: r.ProtoAtLeast(1, 1)}
	h := w.Header()
	if h.Get("Date") == "" {
		h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	}
	h.Set("Connection", "close")
	if c.chunked {
		h.Set("Transfer-Encoding", "chunked")
	}
	head := bufio.NewWriterSize(conn, 1024)
	_, _ = head.WriteString("HTTP/1.1 " + strconv.Itoa(http.StatusOK) + " " + http.StatusText(http.StatusOK) + "\r\n")
	_ = h.Write(head)
	_, _ = head.WriteString("\r\n")
	if err := head.Flush(); err != nil {
		conn.Close()
		return nil, err
	}
	return c, nil
}

package relaysvc

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// body is a request body, held in memory until the response is written.
type body struct {
	buffer
	kept      bool // parsed values may outlive the request
	reclaimed bool // its memory was reclaimed before it had fully arrived
}

// bodyMemoryWait is how long a request waits for memory before it is refused.
const bodyMemoryWait = 2 * time.Second

// readBody reads a JSON body of at most limit bytes, then updates the request's
// time. Codes: invalid_argument, payload_too_large, rate_limited (too many
// concurrent bodies).
func (s *Server) readBody(w http.ResponseWriter, r *request, limit int64) ([]byte, error) {
	r.body.kept = true
	return s.borrowBody(w, r, limit)
}

// borrowBody is readBody for a route that keeps no reference to the body. The
// buffer is reused after the response.
func (s *Server) borrowBody(w http.ResponseWriter, r *request, limit int64) ([]byte, error) {
	if !isJSON(r.Header["Content-Type"]) {
		return nil, s.abandon(w, r, limit, fault.New(fault.InvalidArgument, "the content type must be %s", relayapi.MediaJSON))
	}
	if r.ContentLength > limit {
		return nil, s.abandon(w, r, limit, tooLarge(limit))
	}
	switch err := s.fill(w, r, limit); {
	case err != nil && r.body.reclaimed:
		w.Header().Set("Connection", "close")
		return nil, errNoMemory
	case errors.Is(err, os.ErrDeadlineExceeded):
		w.Header().Set("Connection", "close")
		return nil, fault.New(fault.InvalidArgument, "the body did not arrive in time")
	case errors.Is(err, errNoMemory):
		return nil, s.abandon(w, r, limit, err)
	case err != nil:
		return nil, fault.New(fault.InvalidArgument, "the body ended early")
	case int64(len(r.body.data)) > limit:
		return nil, s.abandon(w, r, limit, tooLarge(limit))
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	// A slow body can outlast the validity of its content or of the nonce.
	if err := s.readClock(r); err != nil {
		return nil, err
	}
	return r.body.data, nil
}

func tooLarge(limit int64) error {
	return fault.New(relayapi.PayloadTooLarge, "the body is larger than %d bytes", limit)
}

func isJSON(contentType []string) bool {
	if len(contentType) == 1 && contentType[0] == relayapi.MediaJSON {
		return true
	}
	// Join the values, so that a repeated header fails to parse.
	media, _, err := mime.ParseMediaType(strings.Join(contentType, ","))
	return err == nil && media == relayapi.MediaJSON
}

// errNoMemory refuses a body or a page when the memory limit is reached.
var errNoMemory = &fault.Error{Code: relayapi.RateLimited, Msg: "the relay is short of memory", RetryAfter: 1}

// fill reads the body until EOF or until it exceeds limit. It reserves memory as
// data arrives, regardless of Content-Length.
func (s *Server) fill(w http.ResponseWriter, r *request, limit int64) error {
	b := &r.body.buffer
	control, times := http.NewResponseController(w), &s.config.Timeouts
	reading := &deadline{set: control.SetReadDeadline}
	src := &pacedReader{src: r.Body, extend: func() {
		reading.extend(times.Body)
		_ = control.SetWriteDeadline(time.Now().Add(times.Body + times.Write)) // it runs from the header on
	}}
	done := func() {}
	defer func() { done() }()
	for size := 0; ; size++ {
		if !s.bodies.take(r.Context(), int64(sizes[size]), bodyMemoryWait) {
			return errNoMemory
		}
		s.bodies.grow(b, size)
		done()
		done = s.bodies.track(b.held(), func() {
			r.body.reclaimed = true
			reading.abort()
		})
		room := b.data[:min(int64(cap(b.data)), limit+1)]
		n, err := readUntil(src, room[len(b.data):])
		b.data = room[:len(b.data)+n]
		switch {
		case err == io.EOF || int64(len(b.data)) > limit:
			return nil
		case err != nil:
			return err
		}
	}
}

// readUntil reads until b is full or r returns an error, including io.EOF.
func readUntil(r io.Reader, b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var m int
		m, err = r.Read(b[n:])
		n += m
	}
	return n, err
}

// release frees the memory reserved for a request's body.
func (s *Server) release(r *request) {
	if r.body.kept {
		s.bodies.drop(&r.body.buffer)
		return
	}
	s.bodies.free(&r.body.buffer)
}

// setReadDeadline starts the timeout for the first paceBytes of the request body.
func (s *Server) setReadDeadline(w http.ResponseWriter) {
	// A handler under test may have no connection, and then no deadline.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(s.config.Timeouts.Body))
}

// abandon refuses a request with err without reading its body first. A client
// that waits for 100 Continue does not get it.
func (s *Server) abandon(w http.ResponseWriter, r *request, limit int64, err error) error {
	w.Header().Set("Connection", "close")
	if waitsToSend(r) || r.ProtoMajor > 1 { // HTTP/2 resets the stream
		return err
	}
	return &abandoned{err, limit}
}

// abandoned is the refusal of a request whose body is unread.
type abandoned struct {
	error
	rest int64 // bytes to discard after the response
}

// Unwrap returns the refusal.
func (a *abandoned) Unwrap() error { return a.error }

// discardBody flushes the response to an abandoned request and discards the rest
// of its body. A client that is still writing when the connection closes might
// never see the response.
func discardBody(w http.ResponseWriter, r *http.Request, err error) {
	var a *abandoned
	if !errors.As(err, &a) {
		return
	}
	if http.NewResponseController(w).Flush() == nil {
		_, _ = io.CopyN(io.Discard, r.Body, a.rest)
	}
}

// waitsToSend reports whether the client is waiting for 100 Continue, which
// net/http sends at the first read of the body.
func waitsToSend(r *request) bool {
	return r.ProtoAtLeast(1, 1) && strings.EqualFold(r.Header.Get("Expect"), "100-continue") && r.body.data == nil
}

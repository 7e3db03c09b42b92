package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/slownet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// mode is how a world's endpoints work, and over which lines.
type mode struct {
	name string
	// concurrent selects the default configuration, in which requests overlap. Otherwise an
	// endpoint does one thing at a time, and requests take no time.
	concurrent bool
	rate       int // of each host's line, in both directions
}

var modes = []mode{
	{name: "sequential"},
	{name: "concurrent", concurrent: true},
	{name: "concurrent at 128 kbit/s", concurrent: true, rate: 128 * slownet.Kbit},
}

// turnstile lets concurrent requests into the world one at a time. Each waits for an
// instant of its own. synctest reaches an instant only when all goroutines are blocked, so
// the checks see stores at rest. Time does not order memory accesses, so a goroutine also
// passes through mu whenever it enters or leaves the world. Holding mu for a whole turn
// would deadlock, because a turn can run a second process that makes requests.
type turnstile struct {
	mu       sync.Mutex
	turns    time.Duration
	inFlight int
}

// wait returns at the first free instant after d.
func (t *turnstile) wait(ctx context.Context, d time.Duration) error {
	t.mu.Lock()
	t.turns++
	at := time.Now().Add(d).Truncate(time.Millisecond).Add(time.Millisecond + t.turns%time.Millisecond)
	t.mu.Unlock()
	select {
	case <-time.After(time.Until(at)):
		t.handOver()
		return nil
	case <-ctx.Done():
		_ = t.wait(context.Background(), 0)
		return ctx.Err()
	}
}

// handOver orders the caller's memory accesses with those of earlier and later turns.
func (t *turnstile) handOver() { t.do(func() {}) }

// do runs f, a callback that uses the world's state outside a turn. f must not block.
func (t *turnstile) do(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

// add counts requests that are in flight, and returns their number.
func (t *turnstile) add(n int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inFlight += n
	return t.inFlight
}

// rest waits until every endpoint is idle, with no request in flight.
func (w *world) rest() {
	for synctest.Wait(); w.turnstile.add(0) > 0; synctest.Wait() {
		time.Sleep(100 * time.Millisecond)
	}
}

// overlap is [world.pass] for a concurrent world. The request and its response take time,
// so other requests overtake them.
func (w *world) overlap(c *call) (*http.Response, error) {
	delay := w.latency()
	if !w.calm && w.chance(w.plan.weather.network/8) {
		w.note("   %s: the relay hangs", c)
		w.count("relay hangs")
		delay = time.Hour
	}
	if err := w.travel(c, c.size(), delay); err != nil {
		w.note("   %s: cancelled", c)
		return nil, err
	}
	if c.from.disk.dead.Load() {
		return nil, errNetwork
	}
	res, err := w.pass(c)
	if err != nil || c.url.Path == "/v1/listen" {
		return res, err
	}
	if err := w.turnstile.wait(c.ctx, w.latency()); err != nil {
		w.note("   %s: cancelled before the answer", c)
		return nil, err
	}
	return res, nil
}

// latency returns the time for one direction. Some requests are slow enough for an
// endpoint to try the next relay, or to go on without them.
func (w *world) latency() time.Duration {
	if !w.calm && w.chance(0.05) {
		return time.Second + time.Duration(w.rand.Int64N(int64(2*time.Second)))
	}
	return time.Duration(w.rand.Int64N(int64(80 * time.Millisecond)))
}

// size returns about how many bytes a request has.
func (c *call) size() int {
	size := len(c.body)
	for _, values := range c.header {
		size += len(values[0])
	}
	return size
}

// travel takes a request over its host's line, and then waits for delay.
func (w *world) travel(c *call, size int, delay time.Duration) error {
	if w.plan.mode.rate != slownet.Unlimited {
		c.near, c.far = c.from.line.Connect()
		context.AfterFunc(c.ctx, func() { c.near.Close(); c.far.Close() })
		if trace := httptrace.ContextClientTrace(c.ctx); trace != nil && trace.GotConn != nil {
			trace.GotConn(httptrace.GotConnInfo{Conn: c.near})
		}
		go c.near.Write(make([]byte, size))
		w.turnstile.handOver()
		_, _ = io.CopyN(io.Discard, c.far, int64(size)) // fails only if the request is cancelled
	}
	if err := w.turnstile.wait(c.ctx, delay); err != nil {
		return err
	}
	return c.ctx.Err()
}

// download makes an inbox page arrive at the pace of its host's line, and may cut it.
func (w *world) download(c *call, res *http.Response) {
	page, err := io.ReadAll(res.Body)
	w.must(err)
	var rest io.Reader = bytes.NewReader(nil)
	if len(page) > 100 && !w.calm && w.chance(w.plan.weather.network) {
		page, rest = page[:w.rand.IntN(len(page))], brokenReader{}
		w.note("   %s: cut after %d bytes", c, len(page))
		w.count("page cut")
	}
	var arrived io.Reader = bytes.NewReader(page)
	if c.near != nil {
		if len(page) > w.plan.mode.rate {
			w.count("slow page")
		}
		go c.far.Write(page)
		arrived = io.LimitReader(lineReader{c.near}, int64(len(page)))
	}
	w.turnstile.add(1)
	res.Body = &pageBody{io.MultiReader(arrived, rest), sync.OnceFunc(func() { w.turnstile.add(-1) })}
}

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, errNetwork }

// lineReader reports the end of a connection as a failure, as HTTP does within a body.
type lineReader struct{ conn net.Conn }

func (r lineReader) Read(p []byte) (int, error) {
	n, err := r.conn.Read(p)
	if err != nil {
		err = errNetwork
	}
	return n, err
}

type pageBody struct {
	io.Reader
	closed func()
}

func (b *pageBody) Close() error {
	b.closed()
	return nil
}

// concurrentActions are added to the plans of concurrent worlds.
var concurrentActions = []action{
	{"send to all", 100, false, func(w *world, h, _ *host) { h.queueAndSend(1+w.rand.IntN(4), w.hosts...) }},
	{"backlog", 1, false, func(w *world, h, peer *host) { w.backlog(h, peer) }},
}

// TestBacklog plays the backlog that few plans draw, without faults.
func TestBacklog(t *testing.T) {
	p := plan{seed: 1, mode: modes[testsize.Pick(1, 2)], steps: []step{{action: &concurrentActions[1], peer: 1, seed: 1 << 40}}} // the stages use small seeds, whose IDs would repeat
	w := play(t, newStages(t), p)
	if w.broken != nil || w.counted["full page"] == 0 || w.counted["ended delivered"] <= wire.MaxInboxPage {
		t.Errorf("broke %v\n%s", w.broken, tally(w.counted))
	}
}

// queueAndSend queues n messages for each peer, and then lets one pass send them all.
func (h *host) queueAndSend(n int, peers ...*host) {
	for _, peer := range slices.Repeat(peers, n) {
		if peer != h {
			body := profile.TextBody(fmt.Sprintf("message %d", len(h.w.sent.list)))
			_, err := h.queue(core.OutMessage{To: peer.id.ACEID(), Type: profile.TextType, Body: body})
			h.expect("enqueue", err, ofSend...)
		}
	}
	h.expect("retry", h.retry())
}

// backlog fills more than a page of a peer's inbox, so that its pull fetches ahead.
func (w *world) backlog(h, peer *host) {
	if peer.shape.capacity > 0 {
		return // the peer would need hundreds of rounds
	}
	h.queueAndSend(wire.MaxInboxPage+3, peer)
	h.settleStep()
	w.nestedPull(peer)
	w.nestedPull(h)
}

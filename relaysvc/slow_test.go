package relaysvc_test

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// The tests in this file run hundreds of slow clients. Each checks that another
// client is still served.

var manyStreams = flag.Int("streams", 500, "listen streams that TestManyStreams opens")

// bystander is a well-behaved client that runs during a flood.
type bystander struct {
	*agent
	packets int
}

func (r *relay) bystander() *bystander { return &bystander{agent: r.published()} }

// isServed sends itself a packet, reads it and acknowledges it.
func (b *bystander) isServed(t *testing.T) {
	t.Helper()
	b.packets++
	from := strangerID()
	p := b.packet(from)
	b.relay.send(p, b.permit(from)).expect(t, "ok")
	entries := b.messages()
	same(t, texts(entries), []string{string(p)})
	b.ack(entries[0].StreamID).expect(t, "ok")
}

// TestOneByteAtATime sends a 2 MB body one byte at a time. The relay must time
// out, send an error and close the connection.
func TestOneByteAtATime(t *testing.T) {
	r := start(t, func(c *relaysvc.Config) { c.Timeouts.Body = 300 * time.Millisecond })
	r.lenient.Store(true)
	other := r.bystander()
	w := r.tap(t)
	w.write("POST /v1/send HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 2000000\r\n\r\n")
	stop := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
				w.write(" ")
			}
		}
	})
	other.isServed(t)
	got, ok := w.answer()
	close(stop)
	writer.Wait()
	if !ok {
		t.Fatal("no answer")
	}
	got.expect(t, "invalid_argument")
	if got.header.Get("Connection") != "close" {
		t.Fatal("the connection stays open")
	}
	other.isServed(t)
}

// TestHalfOpenBodies starts many bodies and never finishes them. They must stay
// within the body memory limit and not starve other clients.
func TestHalfOpenBodies(t *testing.T) {
	t.Parallel()
	const memory = 8 << 20
	r := start(t, func(c *relaysvc.Config) {
		c.Limits.BodyMemory = memory
		c.Timeouts.Body = 4 * time.Second
	})
	r.lenient.Store(true)
	other := r.bystander()
	taps := make([]*wireTap, 100)
	for i := range taps {
		taps[i] = r.tap(t)
		// Without the limit, these would hold 100 MB.
		taps[i].write("POST /v1/send HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 2000000\r\n\r\n")
	}
	var writers sync.WaitGroup
	for _, w := range taps {
		writers.Go(func() { w.write(strings.Repeat(" ", 1<<20)) })
	}
	for range 3 {
		other.isServed(t)
	}
	outcomes := map[string]int{}
	for _, w := range taps {
		if got, ok := w.answer(); ok {
			outcomes[got.outcome(t)]++
		}
		w.conn.Close()
	}
	writers.Wait()
	if n := outcomes["rate_limited"] + outcomes["invalid_argument"]; n == 0 || len(outcomes) > 2 {
		t.Fatalf("the answers: %v", outcomes)
	}
	// The memory has been released.
	big := opaque(strangerID(), other.aceID(), epoch, wire.MaxPlaintextBytes)
	r.expect("ok", r.send(big, nil))
}

// TestSilentConnections opens more silent connections than the limit allows.
// They must time out so that other clients get in.
func TestSilentConnections(t *testing.T) {
	t.Parallel()
	const places = 20
	r := start(t, func(c *relaysvc.Config) {
		c.Limits.Connections = places
		c.Timeouts.Header, c.Timeouts.Idle = time.Second, time.Second
	})
	r.lenient.Store(true)
	// An idle connection could time out just as a request is written to it.
	r.client.Transport.(*http.Transport).DisableKeepAlives = true
	other := r.bystander()
	for range 2 * places {
		r.tap(t)
	}
	other.isServed(t)
}

// TestUnreadPages requests large pages and never reads them. The relay must
// time them out and serve other clients meanwhile.
func TestUnreadPages(t *testing.T) {
	testsize.Long(t)
	write := 4 * time.Second // long enough to serve the other client
	if testing.Short() {     // the race detector's runs are short mode, and slower
		write = 10 * time.Second
	}
	r := start(t, func(c *relaysvc.Config) { c.Timeouts.Body, c.Timeouts.Write = time.Second, write })
	r.lenient.Store(true)
	a, other := r.registered(), r.bystander()
	from := strangerID()
	for range 5 {
		r.expect("ok", r.send(opaque(from, a.aceID(), epoch, wire.MaxPlaintextBytes), a.permit(from)))
	}
	taps := make([]*wireTap, 20)
	for i := range taps {
		taps[i] = r.tap(t)
		taps[i].write("GET /v1/inbox HTTP/1.1\r\nHost: x\r\n")
		for name, values := range a.signed(kel.ActionInbox, relayapi.InboxPayload("-", 100)) {
			taps[i].write(name + ": " + values[0] + "\r\n")
		}
		taps[i].write("\r\n")
	}
	other.isServed(t)
	other.isServed(t)
	// Wait until only the polling connection is left. Reading a page before its
	// timeout would deliver all of it.
	for deadline := time.Now().Add(write + waitLimit); r.connections() > 1; time.Sleep(20 * time.Millisecond) {
		r.client.CloseIdleConnections()
		if time.Now().After(deadline) {
			t.Fatal("the relay waits for clients that do not read")
		}
	}
	for _, w := range taps {
		if rest, _ := io.ReadAll(w.in); len(rest) > 7_000_000 {
			t.Fatalf("%d bytes of a page that was not read in time", len(rest))
		}
	}
	other.isServed(t)
}

var openConnections = regexp.MustCompile(`(?m)^ace_relay_connections (\d+)$`)

// connections returns how many are open, as the relay counts them.
func (r *relay) connections() int {
	r.t.Helper()
	got := r.do(call{method: "GET", path: "/metrics"})
	m := openConnections.FindSubmatch(got.body)
	if m == nil {
		r.t.Fatalf("no count of connections in %.500s", got.body)
	}
	n, err := strconv.Atoi(string(m[1]))
	must(r.t, err)
	return n
}

// TestManyStreams opens many mostly idle streams and wakes each of them.
// -streams=10000 is the relay's default limit, and needs twice as many file
// descriptors.
func TestManyStreams(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const perIdentity = 16
	n := *manyStreams
	r := start(t, func(c *relaysvc.Config) {
		c.Limits.Streams, c.Limits.Connections = n, 2*n+100
		c.Limits.Publications = 100_000
		c.Timeouts.Heartbeat = time.Hour // no heartbeats between the events
	})
	other := r.bystander()
	var agents []*agent
	bodies := make([]io.ReadCloser, n)
	for i := range bodies {
		if i%perIdentity == 0 {
			agents = append(agents, r.registered())
		}
		bodies[i] = agents[len(agents)-1].openStream(t)
		defer bodies[i].Close()
	}
	other.isServed(t)
	refused := r.do(call{method: "GET", path: "/v1/listen", header: other.signed(kel.ActionListen, relayapi.ListenPayload("-"))})
	refused.expect(t, "rate_limited")
	for _, a := range agents {
		from := strangerID()
		r.expect("ok", r.send(a.packet(from), a.permit(from)))
	}
	for i, body := range bodies {
		events := make(chan event, 10)
		go func() { // ends with the body
			defer close(events)
			read(body, events)
		}()
		l := &listening{t: t, events: events}
		l.want("connected", "")
		if e, ok := l.next(); !ok || e.name != "message" {
			t.Fatalf("stream %d got %.100v", i, e)
		}
		body.Close()
		for range events {
		}
	}
	r.wantPlace(other.agent)
}

func (a *agent) openStream(t *testing.T) io.ReadCloser {
	t.Helper()
	req, err := http.NewRequest("GET", a.url+"/v1/listen", nil)
	must(t, err)
	req.Header = a.signed(kel.ActionListen, relayapi.ListenPayload("-"))
	resp, err := a.client.Do(req)
	must(t, err)
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		t.Fatal(fmt.Sprint(resp.StatusCode, " ", string(body)))
	}
	return resp.Body
}

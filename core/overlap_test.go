package core_test

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// stalledRelay is the way to a relay that takes requests and does not answer before it
// is told to.
type stalledRelay struct {
	host    string
	asked   chan string   // hosts to which something was sent, in order
	waiting chan struct{} // is told of each request that waits
	speak   chan struct{} // closed once it answers
}

func (m *stalledRelay) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.URL.Path == "/v1/send" {
		m.asked <- q.URL.Host
	}
	if q.URL.Host == m.host {
		m.waiting <- struct{}{}
		select {
		case <-m.speak:
		case <-q.Context().Done():
			return nil, q.Context().Err()
		}
	}
	return loopbackTransport.RoundTrip(q)
}

// next is the host that is asked next.
func (m *stalledRelay) next(t *testing.T) string {
	t.Helper()
	select {
	case host := <-m.asked:
		return host
	case <-time.After(30 * time.Second):
		t.Fatal("nothing is sent")
		return ""
	}
}

// kept is an agent that runs Keep.
type kept struct {
	*agent
	asked *atomic.Int64 // how often a pass of upkeep could have begun
}

// keepWithStalledRelay runs Keep for bob, with or without upkeep, sending to two peers
// at once. One peer uses his relay and three use an unresponsive one.
func keepWithStalledRelay(t *testing.T, upkeep bool) (bob kept, quick *agent, behind []*agent, way *stalledRelay) {
	t.Helper()
	agent, quick, behind, silent := withSilentRelay(t)
	way = &stalledRelay{host: silent.host, asked: make(chan string, 100), waiting: make(chan struct{}, 100), speak: make(chan struct{})}
	silent.clock.stood.Store(0) // the clock follows virtual time
	agent.reopen(func(c *core.Config) { c.Transport, c.PeersAtOnce = way, 2 })
	if upkeep {
		agent.delegate(silent.clock)
	}
	for _, peer := range behind {
		agent.mustEnqueue(peer, "0")
	}
	bob = kept{agent, &atomic.Int64{}}
	putOff := func() bool { bob.asked.Add(1); return false }
	ctx, stop := context.WithCancel(t.Context())
	var keeping sync.WaitGroup
	keeping.Go(func() { bob.Keep(ctx, core.KeepOptions{NoUpkeep: !upkeep, PutOff: putOff}) })
	t.Cleanup(func() {
		stop()
		keeping.Wait()
	})
	return bob, quick, behind, way
}

// pullTexts is how many messages have come.
func (a *agent) pullTexts() (n int) {
	a.t.Helper()
	if _, err := a.Pull(a.t.Context(), 0, func(e core.Event) {
		if e.Message != nil {
			n++
		}
	}); err != nil {
		a.t.Fatal(err)
	}
	return n
}

func (a *agent) mustEnqueue(to *agent, text string) {
	a.t.Helper()
	if _, err := a.Enqueue(a.t.Context(), core.OutMessage{To: to.ACEID(), Body: profile.TextBody(text)}); err != nil {
		a.t.Fatal(err)
	}
}

// While a pass waits for an unresponsive relay, the next pass sends the messages that
// became due meanwhile, without waiting for that relay. No message is sent twice, and
// all are sent once the relay responds (agentlink: different recipients never wait for
// each other).
func TestPassesOverlap(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, behind, way := keepWithStalledRelay(t, false)
		for range behind { // the third runs concurrently with the slow ones
			if host := way.next(t); host != way.host {
				t.Fatalf("first %s is asked", host)
			}
		}
		bob.mustEnqueue(quick, "x")
		if host := way.next(t); host == way.host {
			t.Fatal("another pass waits for the relay that says nothing")
		}
		quick.mustPull()
		close(way.speak)
		for left := len(behind); left > 0; {
			time.Sleep(time.Second)
			for _, peer := range behind {
				left -= peer.pullTexts()
			}
		}
		if n := len(way.asked); n != 0 {
			t.Errorf("%d more sends than there are messages", n)
		}
	})
}

// Due messages do not wait for upkeep while its permit refreshes wait for an
// unresponsive relay.
func TestUpkeepDoesNotBlockOtherPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, _, way := keepWithStalledRelay(t, true)
		<-way.waiting
		<-way.waiting
		time.Sleep(5 * time.Second) // upkeep has served the quick peer
		for len(way.asked) > 0 {
			<-way.asked
		}
		bob.mustEnqueue(quick, "x")
		if way.next(t) == way.host {
			t.Fatal("a pass beside upkeep waits for the relay that says nothing")
		}
		if n := bob.asked.Load(); n != 1 {
			t.Errorf("upkeep could have begun %d times", n)
		}
	})
}

// A pass of upkeep that leaves permit refreshes to a later one, for another pass is at
// those peers, has not done all: the next one comes soon (05#delivery-permits, Upkeep).
func TestUpkeepLeavesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, _, behind, way := withSilentRelay(t)
		bob.delegate(way.clock)
		stalled := &stalledRelay{host: way.host, asked: make(chan string, 100), waiting: make(chan struct{}, 100)}
		bob.reopen(func(c *core.Config) { c.Transport, c.PeersAtOnce = stalled, 0 })
		bob.publish(false)
		for _, peer := range behind {
			bob.mustEnqueue(peer, "x")
		}
		ctx, stop := context.WithCancel(t.Context())
		var other sync.WaitGroup
		other.Go(func() { bob.RetryDue(ctx) })
		synctest.Wait()
		if report := bob.upkeep(); report.Permits != 1 || len(report.Failures) > 0 || !report.TestOnlySoon() {
			t.Errorf("beside another pass: %+v", report)
		}
		stop()
		other.Wait()
		bob.reopen(func(c *core.Config) { c.Transport = way })
		if report := bob.upkeep(); report.Permits != len(behind) || report.TestOnlySoon() {
			t.Errorf("alone: %+v", report)
		}
	})
}

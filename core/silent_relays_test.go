package core_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// silentRelays is the way to relays of which all but one say nothing until they are told
// to.
type silentRelays struct {
	home  string
	asked chan string   // hosts to which something was sent, in order
	speak chan struct{} // closed once they answer
}

func (m *silentRelays) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.URL.Path == "/v1/send" {
		m.asked <- q.URL.Host
	}
	if q.URL.Host != m.home {
		select {
		case <-m.speak:
		case <-q.Context().Done():
			return nil, q.Context().Err()
		}
	}
	return loopbackTransport.RoundTrip(q)
}

// withSilentRelays creates bob with one queued message for each of many peers, each on
// its own unresponsive relay. His last message is for quick, who uses bob's relay.
func withSilentRelays(t *testing.T, many, atOnce int) (bob, quick *agent, behind []*agent, way *silentRelays, near *relay) {
	t.Helper()
	near = newPipeRelay(t)
	bob, quick = newAgent(t, near, closed()), newAgent(t, near, open())
	befriend(bob, quick)
	for range many {
		far := newPipeRelay(t)
		peer := newAgent(t, far, open())
		peer.publish(false)
		if _, err := bob.ImportAgent(t.Context(), []byte(far.get(t, "/v1/descriptor/"+peer.ACEID()))); err != nil {
			t.Fatal(err)
		}
		befriend(bob, peer)
		bob.mustEnqueue(peer, "x")
		behind = append(behind, peer)
	}
	bob.mustEnqueue(quick, "x")
	way = &silentRelays{strings.TrimPrefix(near.url, "http://"), make(chan string, 100), make(chan struct{})}
	bob.reopen(func(c *core.Config) { c.Transport, c.PeersAtOnce = way, atOnce })
	return bob, quick, behind, way, near
}

// waitFor returns when something is sent to the relay that answers.
func (m *silentRelays) waitFor(t *testing.T) {
	t.Helper()
	for {
		select {
		case host := <-m.asked:
			if host == m.home {
				return
			}
		case <-time.After(20 * time.Second):
			t.Error("nothing is sent")
			return
		}
	}
}

// mustPull pulls until a message has come.
func (a *agent) mustPull() {
	a.t.Helper()
	for end := time.Now().Add(20 * time.Second); a.pullTexts() == 0; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			a.t.Error("nothing has come")
			return
		}
	}
}

// A pass sends to two peers at once, and more than two relays are unresponsive. The
// message to another peer is still sent in the same pass (agentlink: different
// recipients never wait for each other).
func TestSilentRelaysFreeTheirWorkerSlots(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, behind, way, _ := withSilentRelays(t, 3, 2)
		var pass sync.WaitGroup
		pass.Go(func() {
			if n, err := bob.RetryDue(t.Context()); err != nil || n != len(behind)+1 {
				t.Errorf("%d relayed: %v", n, err)
			}
		})
		way.waitFor(t)
		quick.mustPull()
		close(way.speak)
		pass.Wait()
		for _, peer := range behind {
			if n := peer.pullTexts(); n != 1 {
				t.Errorf("%d messages have come", n)
			}
		}
	})
}

// An immediate retry of all messages does not wait for silent relays either.
func TestSilentRelaysDoNotBlockImmediateRetries(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, behind, way, _ := withSilentRelays(t, 3, 2)
		list, told := bob.outbox(), make(chan string, 100)
		var pass sync.WaitGroup
		pass.Go(func() {
			err := bob.SideBySide(t.Context(), list, func(ctx context.Context, o core.Outgoing) error {
				_, err := bob.Attempt(ctx, o.MessageID)
				told <- o.To
				return err
			})
			if err != nil || len(told) != len(behind) {
				t.Errorf("reported %d others: %v", len(told), err)
			}
		})
		if first := <-told; first != quick.ACEID() {
			t.Error("the other attempt finished first")
		}
		close(way.speak)
		pass.Wait()
	})
}

// The messages of a pass of upkeep do not wait for permit refreshes that such relays
// do not take either, but those behind such a refresh (05#delivery-permits, Upkeep).
func TestSilentRelaysDelayOnlyTheirOwnPermits(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, behind, way, near := withSilentRelays(t, 3, 2)
		bob.delegate(near)
		var pass sync.WaitGroup
		pass.Go(func() {
			if report := bob.upkeep(); report.Permits != len(behind)+1 || report.Relayed != len(behind)+1 || len(report.Failures) > 0 {
				t.Errorf("%+v", report)
			}
		})
		quick.mustPull()
		close(way.speak)
		pass.Wait()
	})
}

// Regression: if a permit refresh took just long enough to free its worker slot, the
// message after it waited for all other peers' refreshes.
func TestMessageFollowsItsLatePermit(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, _, way, near := withSilentRelays(t, 1, 2)
		bob.delegate(near)
		var delayed atomic.Bool
		bob.reopen(func(c *core.Config) {
			c.Trace = func(e relayclient.Exchange) {
				if e.Path == "/v1/send" && !delayed.Swap(true) {
					time.Sleep(1500 * time.Millisecond)
				}
			}
		})
		var pass sync.WaitGroup
		pass.Go(func() {
			if report := bob.healthy(); report.Permits != 2 || report.Relayed != 2 {
				t.Errorf("%+v", report)
			}
		})
		quick.mustPull()
		close(way.speak)
		pass.Wait()
	})
}

// TestStoppedPassResumesWithOtherPeers: a process that ends before it has served all leaves no
// attempt, and the next one begins with the others.
func TestStoppedPassResumesWithOtherPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, _, _, way, _ := withSilentRelays(t, 1, 1)
		ctx, stop := context.WithCancel(t.Context())
		var pass sync.WaitGroup
		pass.Go(func() { bob.RetryDue(ctx) }) // what it ends with is not asked
		if host := <-way.asked; host == way.home {
			t.Fatal("the message that was queued last is sent first")
		}
		stop()
		pass.Wait()
		list, err := bob.Outbox(t.Context())
		if err != nil || list[0].Attempts != 0 {
			t.Fatalf("%d attempts: %v", list[0].Attempts, err)
		}
		bob.reopen(func(c *core.Config) { c.Transport, c.PeersAtOnce = way, 1 })
		pass.Go(func() { bob.RetryDue(t.Context()) })
		if host := <-way.asked; host != way.home {
			t.Error("the next process begins with the relay that says nothing")
		}
		close(way.speak)
		pass.Wait()
	})
}

// Of many peers on one unresponsive relay, only one is served before other peers.
func TestOnePeerPerRouteIsServedFirst(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, quick, behind, silent := withSilentRelay(t)
		for _, peer := range behind {
			bob.mustEnqueue(peer, "x")
		}
		bob.mustEnqueue(quick, "x")
		silent.set(false)
		if n, err := bob.RetryDue(t.Context()); err != nil || n != len(behind)+1 {
			t.Fatalf("%d relayed: %v", n, err)
		}
		if silent.asked[1] == silent.host {
			t.Errorf("hosts in request order: %v", silent.asked)
		}
	})
}

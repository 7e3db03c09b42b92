package delivery_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// slowNet is a network in which what is meant for some peers, and lookups of them,
// takes a while.
type slowNet struct {
	endpointNet
	mu   sync.Mutex
	take map[string]time.Duration // guarded by mu
	fail bool                     // what took long fails
}

func (n *slowNet) set(peer string, take time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.take[peer] = take
}

func (n *slowNet) wait(ctx context.Context, peer string) error {
	n.mu.Lock()
	take, fail := n.take[peer], n.fail
	n.mu.Unlock()
	if take == 0 {
		return nil
	}
	select {
	case <-time.After(take):
	case <-ctx.Done():
		return ctx.Err()
	}
	if fail {
		return fault.New(fault.RelayUnavailable, "no answer in time")
	}
	return nil
}

func (n *slowNet) Post(ctx context.Context, relay string, raw, permit []byte) error {
	p, err := packet.Decode(raw)
	if err != nil {
		return err
	}
	if err := n.wait(ctx, p.To); err != nil {
		return err
	}
	return n.endpointNet.Post(ctx, relay, raw, permit)
}

func (n *slowNet) Lookup(ctx context.Context, relay, id string) (wire.Value, error) {
	if err := n.wait(ctx, id); err != nil {
		return wire.Value{}, err
	}
	return n.endpointNet.Lookup(ctx, relay, id)
}

// slowWorld has alice with bob, who is reached slowly, and carol, and begins alice's
// reading.
type slowWorld struct {
	*testing.T
	*world
	alice, bob, carol *endpoint
	net               *slowNet
	late              *atomic.Int64 // seconds by which the clock of the reading is ahead
	reading
}

func newSlowWorld(t *testing.T) *slowWorld {
	w, alice, bob := friends(t)
	carol := w.newEndpoint(t, "", nil)
	befriend(carol, alice)
	net := &slowNet{endpointNet: endpointNet{w, alice.id.ACEID()}, take: map[string]time.Duration{}}
	alice.replaceNet(net)
	late := new(atomic.Int64)
	r := reading{alice.node.StartReading(t.Context(), func() int64 { return w.now + late.Load() }), alice}
	t.Cleanup(r.Stop)
	return &slowWorld{t, w, alice, bob, carol, net, late, r}
}

// took returns how long it takes to take all that waits.
func (w *slowWorld) took(entries []delivery.Entry, want ...string) (page delivery.Page, took time.Duration) {
	w.Helper()
	began := time.Now()
	page, told := w.take(entries...)
	wantOutcomes(w.T, told, want...)
	return page, time.Since(began)
}

// A slow relay delays later entries once, for one second. The receipt is still sent,
// and its entry is finished when it is fetched again.
func TestSlowRelayDoesNotBlockOtherPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		w.net.set(w.bob.id.ACEID(), 20*time.Second)
		w.bob.send(w.alice, "slow")
		w.bob.send(w.alice, "slow too")
		w.carol.send(w.alice, "quick")
		entries := w.takeQueue(w.alice)
		page, took := w.took(entries, "retry message", "retry message", "delivered message")
		if took != time.Second || page.Through != "" || page.Ended || !page.Unreceipted {
			t.Errorf("page %+v after %s", page, took)
		}
		if got := len(w.queues[w.carol.id.ACEID()]); got != 1 {
			t.Errorf("%d receipts for the other one", got)
		}
		w.carol.send(w.alice, "quick again")
		more := w.takeQueue(w.alice)
		if _, took := w.took(more, "delivered message"); took != 0 {
			t.Errorf("another waits for %s", took)
		}

		// Not yet: they are passed over.
		w.Restart()
		if page, took = w.took(entries); took != 0 || page.Through != "" {
			t.Errorf("page %+v after %s", page, took)
		}
		if !w.Finish(t.Context()) {
			t.Error("nothing came of it")
		}
		if got := len(w.queues[w.bob.id.ACEID()]); got != 2 {
			t.Errorf("%d receipts for the slow one", got)
		}
		w.Restart()
		w.net.set(w.bob.id.ACEID(), 0)
		page, _ = w.took(append(entries, more...))
		if page.Through != more[0].StreamID || !page.Last.Final() {
			t.Errorf("page %+v", page)
		}
		if texts := w.alice.inbox(); len(texts) != 4 {
			t.Errorf("inbox %q", texts)
		}
		w.alice.view(func(tx *store.Tx) error {
			counts, err := tx.Retries()
			if len(counts) != 0 {
				t.Errorf("counts %v", counts)
			}
			return err
		})
	})
}

// A lookup that takes long goes on by itself: the packet that needs it is
// authenticated when it is fetched again (06#receive-pipeline step 3).
func TestSlowLookupDoesNotBlockOtherPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		delegated(w.world, w.bob)
		w.net.set(w.bob.id.ACEID(), 20*time.Second)
		w.bob.send(w.alice, "under another key")
		w.carol.send(w.alice, "quick")
		entries := w.takeQueue(w.alice)
		page, took := w.took(entries, "retry", "delivered message")
		if took != time.Second || page.Ended || page.Unreceipted {
			t.Errorf("page %+v after %s", page, took)
		}
		if !w.Finish(t.Context()) {
			t.Error("nothing came of it")
		}
		asked := w.asked
		w.net.set(w.bob.id.ACEID(), 0)
		w.Restart()
		if page, _ = w.took(entries, "delivered message"); page.Through != entries[1].StreamID || w.asked != asked {
			t.Errorf("page %+v after %d more lookups", page, w.asked-asked)
		}
	})
}

// A slow reply to an accepted contact request continues in the background. It is pending
// until a relay accepts it.
func TestSlowReplyDoesNotBlockOtherPeers(t *testing.T) {
	t.Parallel()
	for name, fails := range map[string]bool{"leaves": false, "fails": true} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newSlowWorld(t)
				w.net.set(w.bob.id.ACEID(), 20*time.Second)
				w.net.fail = fails
				if _, err := w.bob.node.SendRequest(t.Context(), delivery.ContactRequest{To: w.alice.id.ACEID()}, w.now); err != nil {
					t.Fatal(err)
				}
				w.carol.send(w.alice, "quick")
				entries := w.takeQueue(w.alice)
				page, took := w.took(entries, "delivered", "delivered message")
				if took != time.Second || page.Through != entries[1].StreamID {
					t.Errorf("page %+v after %s", page, took)
				}
				wantPending := func(want bool) {
					t.Helper()
					due, err := w.alice.node.RefreshDue(t.Context(), w.bob.id.ACEID(), w.now)
					if held := w.alice.held(w.bob); err != nil || due != want || held {
						t.Errorf("reply pending %t, request held %t: %v", due, held, err)
					}
				}
				wantPending(true)
				if came := w.Finish(t.Context()); came == fails {
					t.Errorf("came to a good end: %t", came)
				}
				wantPending(fails)
				if got := len(w.queues[w.bob.id.ACEID()]); (got == 1) == fails {
					t.Errorf("%d replies", got)
				}
			})
		})
	}
}

// Background jobs stop soon after their reader does, and transient failures are retried
// after a while.
func TestBackgroundJobsStopWithTheReader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		w.net.set(w.bob.id.ACEID(), 2*time.Second)
		w.net.fail = true
		w.bob.send(w.alice, "x")
		entries := w.takeQueue(w.alice)
		w.took(entries, "retry message")
		if w.Finish(t.Context()) {
			t.Error("a failure came to a good end")
		}
		w.net.set(w.bob.id.ACEID(), 0)
		w.took(entries, "retry") // one like it has failed right now
		time.Sleep(5 * time.Second)
		w.took(entries, "duplicate")

		w.net.set(w.bob.id.ACEID(), time.Hour)
		w.bob.send(w.alice, "y")
		w.took(w.takeQueue(w.alice), "retry message")
		began := time.Now()
		if w.Stop(); time.Since(began) != 2*time.Second {
			t.Errorf("stopped after %s", time.Since(began))
		}
	})
}

// Who shows one message and ends has its receipt sent, if that takes a moment.
func TestReceiptLeavesBehindTheEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		w.net.set(w.bob.id.ACEID(), 2*time.Second)
		w.bob.send(w.alice, "x")
		w.took(w.takeQueue(w.alice), "retry message")
		w.Stop()
		if got := len(w.queues[w.bob.id.ACEID()]); got != 1 {
			t.Errorf("%d receipts", got)
		}
	})
}

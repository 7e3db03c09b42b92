package delivery_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
)

// burst has bob, to whom each receipt takes a while, write so many messages.
func (w *slowWorld) burst(messages int, each time.Duration) []delivery.Entry {
	w.net.set(w.bob.id.ACEID(), each)
	for range messages {
		w.bob.send(w.alice, "x")
	}
	return w.takeQueue(w.alice)
}

func (w *slowWorld) wantReceipts(want int) []delivery.Entry {
	w.Helper()
	w.Finish(w.Context())
	receipts := w.takeQueue(w.bob)
	if len(receipts) != want {
		w.Fatalf("%d receipts, want %d", len(receipts), want)
	}
	return receipts
}

func times(n int, outcome string) []string { return slices.Repeat([]string{outcome}, n) }

// Behind a relay that took two seconds, three messages of a burst got their receipts,
// and the others were given up untried.
func TestReceiptsWaitInLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		entries := w.burst(10, 2*time.Second)
		w.took(entries, times(10, "retry message")...)
		for range wire.MaxFetchAttempts {
			w.Restart()
			if page, _ := w.took(entries); page.Through != "" || !page.Owed || !page.Unreceipted {
				t.Errorf("page %+v", page)
			}
		}
		w.late.Store(100)
		time.Sleep(4 * time.Second)
		if through, err := w.Settled(t.Context()); through != entries[8].StreamID || err != nil {
			t.Errorf("settled through %q, want %s: %v", through, entries[8].StreamID, err)
		}
		last, err := packet.DecodeValue(w.wantReceipts(10)[9].Packet)
		if err != nil || last.Timestamp != w.now+100 {
			t.Errorf("the last receipt is not dated as of its turn: %v", err)
		}
		w.Restart()
		if page, _ := w.took(entries); page.Through != entries[9].StreamID || !page.Last.Final() {
			t.Errorf("page %+v", page)
		}
	})
}

// What has left the line without a receipt is processed again, and that counts
// (06#receive-pipeline: "never permanently unconsumable").
func TestLineEnds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fails    bool
		receipts int // of a round
	}{"by a failure": {true, 0}, "after its time": {false, 9}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newSlowWorld(t)
				w.net.fail = c.fails
				entries := w.burst(20, time.Minute)
				for round, outcome := range []string{"retry message", "retry", "quarantined"} {
					w.Restart()
					w.took(entries[max(0, round-1)*c.receipts:], times(20-round*c.receipts, outcome)...)
					w.wantReceipts(min(c.receipts, 20-round*c.receipts))
				}
				// Nothing is kept of what was given up.
				w.took(entries[19:], "retry")
			})
		})
	}
}

func TestLineOfABlockedPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		w.took(w.burst(3, 2*time.Second), times(3, "retry message")...)
		if _, err := w.alice.node.Block(t.Context(), w.bob.id.ACEID(), w.now); err != nil {
			t.Fatal(err)
		}
		w.wantReceipts(1)
	})
}

// Each receipt of a burst took just less than is waited for one, and everybody else
// waited for them all.
func TestNearlySlowRelayHoldsUpNobody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		for range 6 { // one now and then is waited for
			w.took(w.burst(1, 800*time.Millisecond), "delivered message")
			time.Sleep(3 * time.Second)
		}
		entries := w.burst(20, 800*time.Millisecond)
		w.net.set(w.carol.id.ACEID(), 800*time.Millisecond)
		w.carol.send(w.alice, "has the whole second")
		want := slices.Concat(times(5, "delivered message"), times(15, "retry message"), times(1, "delivered message"))
		w.took(append(entries, w.takeQueue(w.alice)...), want...)
		w.wantReceipts(26)
	})
}

// What came once the pin was there overtook what had waited for the pin.
func TestSlowLookupKeepsTheOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		delegated(w.world, w.bob)
		first := w.burst(1, 2*time.Second)
		w.took(first, "retry")
		w.Finish(t.Context())
		second := w.burst(1, 0)
		if page, _ := w.took(second, "retry"); !page.Ready {
			t.Errorf("page %+v", page)
		}
		w.Restart()
		if page, _ := w.took(append(first, second...), times(2, "delivered message")...); page.Ready {
			t.Errorf("page %+v", page)
		}
	})
}

// A packet that names a key which nobody can look up keeps none of its supposed sender
// waiting.
func TestUnknownKeyKeepsNoPlace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		genuine := w.burst(1, 0)
		delegated(w.world, w.bob)
		w.took(w.burst(1, time.Hour), "retry")
		w.net.set(w.bob.id.ACEID(), 0)
		w.took(genuine, "delivered message")
	})
}

// Two new keys of one peer used up the fetches of another, whose relay was away for a
// moment.
func TestEarlyFetchesCountForNobody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		delegated(w.world, w.carol)
		w.net.set(w.carol.id.ACEID(), time.Hour)
		w.carol.send(w.alice, "x")
		waiting := w.takeQueue(w.alice)
		w.took(waiting, "retry")
		// One in three minutes does count, or she would wait for as long as he likes.
		for _, outcome := range append(times(5, "retry"), "quarantined") {
			w.now += wire.PinRefreshIntervalSeconds
			delegated(w.world, w.bob)
			w.took(w.burst(1, 2*time.Second), "retry")
			time.Sleep(100 * time.Second)
			synctest.Wait()
			w.took(w.burst(1, 0), "retry")
			w.Restart()
			w.took(waiting, outcome)
		}
	})
}

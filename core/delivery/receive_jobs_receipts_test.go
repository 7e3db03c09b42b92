package delivery_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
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
	bubble.Test(t, func(t *testing.T) {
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
		if page, _ := w.took(entries[9:]); page.Through != entries[9].StreamID || !page.Last.Final() {
			t.Errorf("page %+v", page)
		}
	})
}

// What has left the line without a receipt is processed again, and that counts
// (06#receive-pipeline: "never permanently unconsumable").
func TestLineEnds(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	for name, c := range map[string]struct {
		fails    bool
		receipts int // of a round
	}{"by a failure": {true, 0}, "after its time": {false, 9}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newSlowWorld(t)
				w.net.fail = c.fails
				entries := w.burst(20, time.Minute)
				for round, outcome := range []string{"retry message", "retry", "quarantined"} {
					w.Restart()
					w.took(entries[round*c.receipts:], times(20-round*c.receipts, outcome)...)
					w.wantReceipts(min(c.receipts, 20-round*c.receipts))
					if _, err := w.Settled(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				// Nothing is kept of what was given up.
				w.took(entries[19:], "retry")
			})
		})
	}
}

func TestLineOfABlockedPeer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		w.took(w.burst(3, 2*time.Second), times(3, "retry message")...)
		if _, err := w.alice.node.Block(t.Context(), w.bob.id.ACEID(), w.now); err != nil {
			t.Fatal(err)
		}
		w.wantReceipts(1)
	})
}

// A relay that takes just under the timeout for each receipt delays a page by the timeout,
// not by the sum of its receipts.
func TestNearlySlowRelayDoesNotBlockOtherPeers(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	for _, burst := range []int{maxOrdered - 1, 20} {
		bubble.Test(t, func(t *testing.T) {
			w := newSlowWorld(t)
			for range 6 {
				w.took(w.burst(1, 800*time.Millisecond), "delivered message")
			}
			entries := w.burst(burst, 800*time.Millisecond)
			w.net.set(w.carol.id.ACEID(), 100*time.Millisecond)
			w.carol.send(w.alice, "quick")
			want := slices.Concat(times(1, "delivered message"), times(burst-1, "retry message"), times(1, "delivered message"))
			if _, took := w.took(append(entries, w.takeQueue(w.alice)...), want...); took > 1100*time.Millisecond {
				t.Errorf("a page with %d slow receipts took %s", burst, took)
			}
			if _, took := w.took(w.burst(1, 800*time.Millisecond), "retry message"); took != 0 {
				t.Errorf("the reader waited %s behind an overdue receipt", took)
			}
			w.wantReceipts(6 + burst + 1)
		})
	}
}

const maxOrdered = delivery.TestOnlyMaxOrderedReceipts

// A late receipt finishes its entry without a refetch, and the outcome that the pending
// receipt hid is reported then.
func TestLateReceiptAdvancesTheWindow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		entries := w.burst(1, 2*time.Second)
		entries = append(entries, delivery.Entry{StreamID: "99-1", Packet: entries[0].Packet})
		if page, _ := w.took(entries, "retry message", "retry"); !page.Pending || page.Through != "" {
			t.Errorf("page %+v", page)
		}
		w.wantReceipts(2)
		var told []delivery.Result
		page, err := w.Advance(t.Context(), func(r delivery.Result) { told = append(told, r) })
		wantOutcomes(t, told, "duplicate")
		if err != nil || page.Through != "99-1" || !page.Last.Final() {
			t.Errorf("page %+v: %v", page, err)
		}
	})
}

// What came once the pin was there overtook what had waited for the pin.
func TestSlowLookupKeepsTheOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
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

// A packet that names an unknown key does not delay other packets from its claimed
// sender.
func TestUnknownKeyKeepsNoPlace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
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
func TestEarlyFetchesAreNotCounted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		delegated(w.world, w.carol)
		w.net.set(w.carol.id.ACEID(), time.Hour)
		w.carol.send(w.alice, "x")
		waiting := w.takeQueue(w.alice)
		w.took(waiting, "retry")
		// One fetch in three minutes does count, or bob could keep the entry in the inbox forever.
		for _, outcome := range [][]string{nil, {"retry"}, nil, {"quarantined"}} {
			w.now += wire.PinRefreshIntervalSeconds
			delegated(w.world, w.bob)
			w.took(w.burst(1, 2*time.Second), "retry")
			time.Sleep(100 * time.Second)
			synctest.Wait()
			w.took(w.burst(1, 0), "retry")
			w.Restart()
			w.took(waiting, outcome...)
		}
	})
}

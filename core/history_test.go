package core_test

import (
	"context"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// The sender has not fetched the receipt and retries after the seen store has evicted
// the message.
func TestDeletedMessageDoesNotReturnWithARetry(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, remove := range map[string]func(bob, alice *agent){
		"delete": func(bob, _ *agent) { check(bob.DeleteMessages(t.Context(), []int64{1})) },
		"erase":  func(bob, alice *agent) { check(bob.EraseContact(t.Context(), alice.ACEID())) },
	} {
		r := newRelay(t)
		alice, bob := newAgent(t, r, open()), newAgent(t, r, open())
		befriend(alice, bob)
		out := alice.send(bob, "secret")
		bob.pull()
		remove(bob, alice)
		if err := bob.Store().Update(t.Context(), func(tx *store.Tx) error { return tx.DeleteSeen(math.MaxInt64) }); err != nil {
			t.Fatal(err)
		}
		r.ahead.Add(day)
		bob.upkeep()
		check(alice.Attempt(t.Context(), out.MessageID))
		if report := check(bob.Pull(t.Context(), 0, nil)); report.Duplicates != 1 || report.Delivered != 0 {
			t.Errorf("%s: the retry gives %+v", name, report)
		}
		if report := check(alice.Pull(t.Context(), 0, nil)); report.Fetched != 2 {
			t.Errorf("%s: the retry got no receipt: %+v", name, report)
		}
	}
}

// Without its entry, the receipt of an rfq could not open the thread on this side.
func TestDeleteKeepsAThreadMessageUntilItsReceipt(t *testing.T) {
	t.Parallel()
	_, alice, bob := traders(t)
	out := check(alice.Enqueue(t.Context(), core.OutMessage{To: bob.ACEID(), Type: "ace:commerce:rfq:1", ThreadID: "t", Body: wire.NewObject(wire.M("need", wire.NewString("a logo")))}))
	check(alice.Attempt(t.Context(), out.MessageID))
	for _, want := range []delivery.Deletion{{Kept: 1}, {Deleted: 1}} {
		if got := check(alice.DeleteMessages(t.Context(), []int64{1})); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		bob.pull()
		alice.pull()
	}
	if _, history, err := alice.Thread(t.Context(), bob.ACEID(), "t"); err != nil || len(history) != 1 {
		t.Errorf("the thread has %d entries: %v", len(history), err)
	}
	check(alice.EraseContact(t.Context(), bob.ACEID()))
	if _, _, err := alice.Thread(t.Context(), bob.ACEID(), "t"); err == nil {
		t.Error("the thread outlives its contact")
	}
}

// Two identities that exchange nothing stay in contact through Keep alone.
func TestKeepHoldsAContactForAYear(t *testing.T) {
	testsize.Long(t)
	if testing.Short() {
		t.Skip("shorter tests run the same code under the race detector")
	}
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
		befriend(bob, alice)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		for _, a := range []*agent{alice, bob} {
			running.Go(func() {
				a.Keep(ctx, core.KeepOptions{OnUpkeep: func(u core.UpkeepReport) {
					if len(u.Failures) > 0 {
						t.Errorf("day %d: %+v", r.ahead.Load()/day, u.Failures)
					}
				}})
			})
			running.Go(func() {
				if err := a.Listen(ctx, func(core.Event) {}); ctx.Err() == nil {
					t.Errorf("day %d: Listen returned %v", r.ahead.Load()/day, err)
				}
			})
		}
		for range 360 / 5 { // the test keys expire after a year
			r.ahead.Add(5 * day)
			time.Sleep(time.Minute)
		}
		for from, to := range map[*agent]*agent{alice: bob, bob: alice} {
			out := from.send(to, "still there?")
			time.Sleep(time.Minute)
			if e := from.stored(out.MessageID); e.State != store.Delivered {
				t.Errorf("the message is %s: %s", e.State, e.LastError)
			}
		}
	})
}

package core_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// wrongClock returns by how many seconds the clock of an agent is ahead of the relay's.
func (a *agent) wrongClock(r *relay) *atomic.Int64 {
	a.t.Helper()
	var ahead atomic.Int64
	a.reopen(func(c *core.Config) { c.Clock = func() int64 { return r.clock() + ahead.Load() } })
	return &ahead
}

// stored returns an entry of the Outbox as it is on disk.
func (a *agent) stored(messageID string) (entry store.OutboxEntry) {
	a.t.Helper()
	a.change(func(tx *store.Tx) (err error) {
		entry, _, err = tx.Outbox(messageID)
		return err
	})
	return entry
}

// A clock that is far ahead ends no message while its owner looks at the list, approves
// what is held, or asks for an attempt: also where it is behind the end of the signing
// key, or the relay is away, so that it cannot be asked.
func TestClockAheadEndsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		by   int64
		away bool
		code fault.Code
	}{
		"days":                    {8 * day, false, fault.IdentityUnavailable},
		"years":                   {800 * day, false, fault.IdentityUnavailable},
		"days, without a relay":   {8 * day, true, fault.RelayUnavailable},
		"months, and nobody says": {100 * day, true, fault.RelayUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRelay(t)
			alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
			befriend(bob, alice)
			sent := bob.send(alice, "x")
			ahead := bob.wrongClock(r)
			bob.reopen(func(c *core.Config) {
				c.Policy = policy.Policy{Rules: []policy.Rule{{Direction: policy.Out, Do: policy.Ask}}, ApprovalTTL: 3600}
			})
			held, err := bob.Enqueue(t.Context(), core.OutMessage{To: alice.ACEID(), Body: profile.TextBody("y")})
			if err != nil {
				t.Fatal(err)
			}
			ahead.Store(c.by)
			if c.away {
				r.stop()
			}
			for what, do := range map[string]func() error{
				"an approval": func() error { _, err := bob.Approve(t.Context(), held.MessageID); return err },
				"a retry":     func() error { _, err := bob.Attempt(t.Context(), sent.MessageID); return err },
			} {
				if err := do(); fault.CodeOf(err) != c.code {
					t.Errorf("%s: %v", what, err)
				}
			}
			bob.outbox()
			bob.trace(sent.MessageID)
			if _, err := bob.OutboxEntry(t.Context(), held.MessageID); err != nil {
				t.Error(err)
			}
			if _, err := bob.AttemptDue(t.Context(), sent.MessageID); err != nil {
				t.Error(err)
			}
			if _, err := bob.RetryDue(t.Context()); err != nil {
				t.Error(err)
			}
			bob.upkeep()
			for what, prune := range map[string]func() (int64, error){
				"outbox": func() (int64, error) { return bob.PruneOutbox(t.Context(), wire.OfflineWindowSeconds) },
				"inbox":  func() (int64, error) { return bob.PruneInbox(t.Context(), core.MinInboxAge) },
			} {
				if _, err := prune(); !c.away && !errors.Is(err, fault.IdentityUnavailable) {
					t.Errorf("%s pruned: %v", what, err)
				}
			}
			if a, b := bob.stored(sent.MessageID), bob.stored(held.MessageID); a.State != store.Pending || b.State != store.PendingApproval {
				t.Errorf("ended: %s, %s", a.State, b.State)
			}
			ahead.Store(0)
			if out, err := bob.Approve(t.Context(), held.MessageID); err != nil || out.State != core.StateQueued {
				t.Errorf("with the clock right: %+v, %v", out, err)
			}
		})
	}
}

// What is over by a clock that is right is shown as it is, and written down by whatever
// has asked the relay.
func TestEndedIsShownBeforeItIsStored(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
	befriend(bob, alice)
	sent := bob.send(alice, "x")
	r.ahead.Add(wire.OfflineWindowSeconds)
	one, err := bob.OutboxEntry(t.Context(), sent.MessageID)
	if list := bob.outbox(); err != nil || one.State != core.StateExpired || one.SettledAt == 0 || list[0].State != core.StateExpired || bob.trace(sent.MessageID).State != core.StateExpired {
		t.Errorf("%+v, %v", one, err)
	}
	if e := bob.stored(sent.MessageID); e.State != store.Pending {
		t.Errorf("to look has ended it: %+v", e)
	}
	if _, err := bob.RetryDue(t.Context()); err != nil || bob.stored(sent.MessageID).State != store.Expired {
		t.Errorf("%+v, %v", bob.stored(sent.MessageID), err)
	}
}

// An attempt that the relay refuses for a clock behind its time does not begin the seven
// days of the message, and one for a clock ahead puts it off by minutes. Those behind it
// wait with it: each would be refused.
func TestRefusedForTheClock(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, by := range map[string]int64{"behind": -8 * day, "ahead": 5 * day} {
		t.Run(name, func(t *testing.T) {
			r := newRelay(t)
			alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
			befriend(bob, alice)
			r.ahead.Add(12 * day) // so that what bob holds was valid then
			alice.publish(true)
			alice.pull()
			ahead := bob.wrongClock(r)
			posts := &counting{path: "/v1/send"}
			bob.reopen(func(c *core.Config) { c.Transport = posts })
			if _, err := bob.Lookup(t.Context(), alice.ACEID()); err != nil {
				t.Fatal(err)
			}
			ahead.Store(by)
			for _, text := range []string{"x", "y"} {
				if _, err := bob.Enqueue(t.Context(), core.OutMessage{To: alice.ACEID(), Body: profile.TextBody(text)}); err != nil {
					t.Fatal(err)
				}
			}
			if n, err := bob.RetryDue(t.Context()); n != 0 || err != nil || posts.requests != 1 {
				t.Errorf("%d taken, %v, %d posts", n, err, posts.requests)
			}
			first, second := bob.outbox()[0], bob.outbox()[1]
			if first.State != core.StateQueued || first.Attempts != 0 || first.LastError != string(fault.RelayRejected) || first.Reason != delivery.ReasonClock || second.LastError != "" {
				t.Errorf("%+v, %+v", first, second)
			}
			ahead.Store(0)
			for _, out := range bob.outbox() {
				if out.State != core.StateQueued || out.NextAttemptAt > r.clock() {
					t.Errorf("with the clock right: %+v", out)
				}
			}
			if n, err := bob.RetryDue(t.Context()); n != 2 || err != nil {
				t.Errorf("%d taken, %v: %+v", n, err, bob.outbox())
			}
		})
	}
}

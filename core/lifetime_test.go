package core_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

func (a *agent) enqueueFor(to *agent, lifetime int64) core.Outgoing {
	return check(a.Enqueue(a.t.Context(), core.OutMessage{To: to.ACEID(), Body: profile.TextBody("soon"), Lifetime: lifetime}))
}

func TestLifetimeStopsTheRetries(t *testing.T) {
	t.Parallel()
	r, alice, bob := traders(t)
	r.stand()
	out := alice.enqueueFor(bob, 100)
	for _, step := range []struct {
		ahead    int64
		attempts int
		state    string
	}{{0, 1, store.Pending}, {99, 2, store.Pending}, {100, 2, store.Expired}, {4000, 2, store.Expired}} {
		r.ahead.Store(step.ahead)
		check(alice.RetryDue(t.Context()))
		if e := alice.stored(out.MessageID); e.Attempts != step.attempts || e.State != step.state {
			t.Fatalf("after %d s: %s with %d attempts", step.ahead, e.State, e.Attempts)
		}
	}
	bob.pull()
	alice.pull()
	if e := alice.stored(out.MessageID); e.State != store.Delivered {
		t.Errorf("after a late receipt the message is %s", e.State)
	}
}

// A message that expires in the queue is never posted, and does not delay later ones.
func TestLifetimeEndsBeforeTheFirstAttempt(t *testing.T) {
	t.Parallel()
	for name, attempt := range map[string]func(*agent, []core.Outgoing){
		"one": func(a *agent, list []core.Outgoing) { check(a.AttemptDue(t.Context(), list[3].MessageID)) },
		"all": func(a *agent, list []core.Outgoing) { check(a.AttemptAll(t.Context(), list)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, alice, bob := traders(t)
			list := []core.Outgoing{alice.enqueueFor(bob, 0), alice.enqueueFor(bob, 10), alice.enqueueFor(bob, 10), alice.enqueueFor(bob, 0)}
			r.ahead.Store(10)
			attempt(alice, list)
			wantKinds(t, bob.pull(), core.EventMessage, core.EventMessage)
			if out := check(alice.OutboxEntry(t.Context(), list[2].MessageID)); out.State != core.StateExpired || out.Attempts != 0 {
				t.Errorf("%s with %d attempts", out.State, out.Attempts)
			}
		})
	}
}

func TestLifetimeFreesTheThread(t *testing.T) {
	t.Parallel()
	r, alice, bob := traders(t)
	r.stand()
	m := core.OutMessage{To: bob.ACEID(), Type: commerce.RFQ, ThreadID: "t", Body: wire.NewObject(wire.M("need", wire.NewString("x"))), Lifetime: 10}
	check(alice.Enqueue(t.Context(), m))
	if _, err := alice.Enqueue(t.Context(), m); !errors.Is(err, fault.ThreadBusy) {
		t.Fatalf("before the expiry: %v", err)
	}
	r.ahead.Store(10)
	if list := check(alice.Threads(t.Context(), "")); len(list) != 0 {
		t.Errorf("threads %+v", list)
	}
	if _, err := alice.Enqueue(t.Context(), m); err != nil {
		t.Errorf("after the expiry: %v", err)
	}
}

func TestLifetimeBoundsTheApproval(t *testing.T) {
	t.Parallel()
	r, alice, bob := traders(t)
	alice.reopen(func(c *core.Config) { c.Policy = policy.Policy{Rules: []policy.Rule{{Do: policy.Ask}}} })
	held := alice.enqueueFor(bob, 10)
	r.ahead.Store(10)
	if _, err := alice.Approve(t.Context(), held.MessageID); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("approving an expired message: %v", err)
	}
	for _, lifetime := range []int64{-1, core.MaxLifetime + 1} {
		_, err := alice.Enqueue(t.Context(), core.OutMessage{To: bob.ACEID(), Body: profile.TextBody("x"), Lifetime: lifetime})
		if !errors.Is(err, fault.InvalidArgument) {
			t.Errorf("lifetime %d: %v", lifetime, err)
		}
	}
}

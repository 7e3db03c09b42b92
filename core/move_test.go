package core_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// moveTo publishes at another relay, without upkeep.
func (a *agent) moveTo(r *relay) {
	a.t.Helper()
	a.reopen(func(c *core.Config) { c.Relay = r.url })
	a.publish(false)
}

func (a *agent) moveStatus() core.Status {
	a.t.Helper()
	s, err := a.Status(a.t.Context(), core.StatusOptions{Offline: true})
	if err != nil {
		a.t.Fatal(err)
	}
	return s
}

// announce runs upkeep and checks how many contacts it told.
func (a *agent) announce(want int) {
	a.t.Helper()
	if u, err := a.Upkeep(a.t.Context()); err != nil || u.Permits != want || len(u.Failures) > 0 {
		a.t.Fatalf("want %d requests: %+v, %v", want, u, err)
	}
}

func TestUpkeepNotifiesContactsOfAMove(t *testing.T) {
	t.Parallel()
	old, next := newRelay(t), newRelay(t)
	a, b := newAgent(t, old, closed()), newAgent(t, old, open())
	befriend(a, b)
	b.moveTo(next)
	expectUnnotified := func(want int) {
		t.Helper()
		y, err := b.Why(t.Context(), a.ACEID(), core.WhyOptions{Offline: true})
		named := slices.ContainsFunc(y.Receive, func(r core.Reason) bool { return r.Code == core.WhyMoveUntold })
		if s := b.moveStatus(); err != nil || s.Untold != want || len(s.Warnings) != want || named != (want > 0) || y.CanReceive == named {
			t.Errorf("want %d expectUnnotified: %+v, %+v, %v", want, s, y, err)
		}
	}
	expectUnnotified(1)
	b.announce(1)
	expectUnnotified(0)
	b.announce(0)

	a.pull()
	if out := a.send(b, "hello"); out.Relay != next.url {
		t.Errorf("posted to %s", out.Relay)
	}
}

func TestPacketsAtTheFormerRelayArrive(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	untilMessage := func(t *testing.T, receive func(context.Context, func(core.Event)) error) (n int) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		err := receive(ctx, func(e core.Event) {
			if e.Message != nil {
				n++
			}
			if e.Backlog != nil { // the home relay is read last
				stop()
			}
		})
		if err != nil {
			t.Error(err)
		}
		return n
	}
	for name, receive := range map[string]func(context.Context, *agent, func(core.Event)) error{
		"pull": func(ctx context.Context, b *agent, on func(core.Event)) error {
			_, err := b.Pull(ctx, 1, on)
			return err
		},
		"listen": func(ctx context.Context, b *agent, on func(core.Event)) error { return b.Listen(ctx, on) },
		"poll":   func(ctx context.Context, b *agent, on func(core.Event)) error { return b.Poll(ctx, 1, on) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, next := newRelay(t), newRelay(t)
			a, b := newAgent(t, old, closed()), newAgent(t, old, open())
			befriend(a, b)
			b.moveTo(next)
			out := a.send(b, "to the old relay")
			n := untilMessage(t, func(ctx context.Context, on func(core.Event)) error { return receive(ctx, b, on) })
			a.pull()
			if entry, err := a.OutboxEntry(t.Context(), out.MessageID); n != 1 || out.Relay != old.url || entry.State != core.StateDelivered {
				t.Errorf("%d messages, %+v, %v", n, entry, err)
			}
		})
	}
}

func TestListenerKeepsCheckingTheFormerRelay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		old, next := newPipeRelay(t), newPipeRelay(t)
		a, b := newAgent(t, old, closed()), newAgent(t, old, open())
		befriend(a, b)
		b.moveTo(next)
		ctx, stop := context.WithTimeout(t.Context(), 11*time.Minute)
		defer stop()
		received := false
		err := b.Listen(ctx, func(e core.Event) {
			switch {
			case e.Connection != nil && e.Connection.State == "connected":
				a.send(b, "to the old relay")
			case e.Message != nil:
				received = true
				stop()
			}
		})
		if err != nil || !received {
			t.Errorf("received %v, %v", received, err)
		}
	})
}

func TestUnreachableFormerRelay(t *testing.T) {
	t.Parallel()
	old, next := newRelay(t), newRelay(t)
	a, b := newAgent(t, next, closed()), newAgent(t, old, open())
	b.publish(false)
	b.moveTo(next)
	befriend(a, b)
	old.stop()

	a.send(b, "hello")
	wantKinds(t, b.pull(), core.EventMessage)
	if s := b.moveStatus(); !slices.Equal(s.Undrained, []string{old.url}) {
		t.Errorf("status %+v", s)
	}
	if _, err := b.PullFormer(t.Context(), nil); fault.CodeOf(err) != fault.RelayUnavailable {
		t.Errorf("an explicit fetch: %v", err)
	}
	old.ahead.Store(wire.MaxDescriptorLifetime + wire.OfflineWindowSeconds + 1) // the clock of b
	if _, err := b.PullFormer(t.Context(), nil); err != nil || b.moveStatus().Undrained != nil {
		t.Errorf("the relay is still used after its packets have expired: %v", err)
	}
}

// A peer that was never told finds the new relay through the card record at the old one.
func TestLookupFollowsAMove(t *testing.T) {
	t.Parallel()
	old, next := newRelay(t), newRelay(t)
	a, b := newAgent(t, old, closed()), newAgent(t, old, open())
	b.publish(false)
	b.publish(true) // within one second, this dates the documents ahead
	b.moveTo(next)
	b.pull()
	peer, err := a.Lookup(t.Context(), b.ACEID())
	if err != nil || !slices.Equal(peer.Descriptor.Relays, []string{next.url}) || peer.PinOutcome != "adopted" {
		t.Errorf("%+v, %v", peer, err)
	}
}

// A peer that accepts a request from before the move answers at the old relay.
func TestPendingPeerIsNotifiedOfAMove(t *testing.T) {
	t.Parallel()
	old, next := newRelay(t), newRelay(t)
	a, b := newAgent(t, old, closed()), newAgent(t, old, open())
	b.publish(false)
	if _, err := a.Connect(t.Context(), b.ACEID(), profile.TextID, ""); err != nil {
		t.Fatal(err)
	}
	a.moveTo(next)
	b.pull()
	if _, err := b.Accept(t.Context(), a.ACEID()); err != nil {
		t.Fatal(err)
	}
	a.pull()
	a.announce(1)
	b.pull()
	if out := b.send(a, "hello"); out.Relay != next.url {
		t.Errorf("posted to %s", out.Relay)
	}
}

func TestMoveBack(t *testing.T) {
	t.Parallel()
	old, next := newRelay(t), newRelay(t)
	a, b := newAgent(t, old, closed()), newAgent(t, old, open())
	befriend(a, b)
	for _, r := range []*relay{next, old} {
		b.moveTo(r)
		b.announce(1)
		a.pull()
		if out := a.send(b, "hello"); out.Relay != r.url || !slices.Contains(b.pull(), core.EventMessage) {
			t.Errorf("posted to %s, want %s", out.Relay, r.url)
		}
	}
	if plan, err := b.PlanMove(t.Context()); err != nil || plan != (core.MovePlan{From: next.url}) {
		t.Errorf("%+v, %v", plan, err)
	}
}

package delivery_test

import (
	"context"
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

const days = int64(86400)

// staleTimestamp is what a relay answers to a packet that is signed by a wrong clock.
func staleTimestamp() error {
	err := fault.New(fault.RelayRejected, "no")
	err.Status, err.Remote = 400, string(fault.StaleTimestamp)
	return err
}

// TestRefusedClockIsNoAttempt: an attempt that was refused for the clock begins none
// of the seven days. The message had expired as soon as the clock was right again.
func TestRefusedClockIsNoAttempt(t *testing.T) {
	t.Parallel()
	for name, earlier := range map[string]int{"first": 0, "later": 1} {
		t.Run(name, func(t *testing.T) {
			w, alice, bob := friends(t)
			w.now = start + 10*days
			alice.publish("open")
			bob.send(alice, "so that its descriptor is held")
			sent := bob.enqueue(alice, "x")
			for range earlier {
				w.refuse = fault.New(fault.RelayUnavailable, "down")
				bob.node.Attempt(t.Context(), sent.MessageID, w.now)
			}
			before := bob.entry(sent.MessageID)
			w.now, w.refuse, w.clockRefused = w.now-8*days, staleTimestamp(), true
			for range 3 {
				e, err := bob.node.Attempt(t.Context(), sent.MessageID, w.now)
				if fault.CodeOf(err) != fault.RelayRejected || e.LastError != string(fault.RelayRejected) || e.Reason != delivery.ReasonClock {
					t.Errorf("%+v, %v", e, err)
				}
				if e.State != store.Pending || e.Attempts != earlier || e.FirstAttemptAt != before.FirstAttemptAt || e.NextAttemptAt-w.now != 600 {
					t.Errorf("counted: %+v", e)
				}
			}
			w.now, w.refuse, w.clockRefused = start+10*days, nil, false
			if err := bob.node.ExpireDue(t.Context(), w.now); err != nil {
				t.Fatal(err)
			}
			e, taken, err := bob.node.AttemptDue(t.Context(), sent.MessageID, w.now)
			if err != nil || !taken || e.Attempts != earlier+1 || e.FirstAttemptAt != w.now || e.Reason != "" {
				t.Errorf("%+v, %t, %v", e, taken, err)
			}
			bob.view(func(tx *store.Tx) error {
				attempts, err := tx.Attempts(sent.MessageID)
				if len(attempts) != earlier+1 || attempts[earlier].Code != "" {
					t.Errorf("kept of the attempts: %+v", attempts)
				}
				return err
			})
		})
	}
}

// If only the peer's relay refuses the clock, the attempt counts, so the message does
// not stay queued forever.
func TestPeersRelayRefusesTheClock(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	sent := bob.enqueue(alice, "x")
	w.refuse = staleTimestamp()
	e, err := bob.node.Attempt(t.Context(), sent.MessageID, w.now)
	if fault.CodeOf(err) != fault.RelayRejected || e.Attempts != 1 || e.FirstAttemptAt != w.now || e.NextAttemptAt != w.now+60 || e.Reason != "" {
		t.Errorf("%+v, %v", e, err)
	}
}

// twoRelays refuses what comes to the first for the clock, and what comes to the second
// for another reason.
type twoRelays struct{ endpointNet }

func (n *twoRelays) Post(_ context.Context, to string, _, _ []byte) error {
	if to == relay {
		return staleTimestamp()
	}
	return fault.New(fault.NotRegistered, "no")
}

// A relay that refuses for another reason has found the clock right: the attempt counts.
func TestOneRelayRefusesTheClock(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	agent, err := descriptor.Build(alice.id, descriptor.Fields{
		ExpiresAt: w.now + 60, Relays: []string{relay, "https://second.example"}, Prekey: newPrekey(),
	}, w.now+1, -1, descriptor.Options{})
	if err != nil {
		t.Fatal(err)
	}
	w.agents[alice.id.ACEID()] = agent.Value()
	if _, err := bob.node.Lookup(t.Context(), alice.id.ACEID(), w.now+1); err != nil {
		t.Fatal(err)
	}
	w.clockRefused = true
	bob.replaceNet(&twoRelays{endpointNet{w, bob.id.ACEID()}})
	sent := bob.enqueue(alice, "x")
	e, err := bob.node.Attempt(t.Context(), sent.MessageID, w.now+1)
	if fault.CodeOf(err) != fault.NotRegistered || e.Attempts != 1 || e.Reason != "" {
		t.Errorf("%+v, %v", e, err)
	}
}

// An attempt that a clock far behind made while no relay could be reached does not end
// the message either: none was made before it was queued.
func TestAttemptFromBeforeTheMessage(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	queued := start + 10*days
	w.now = queued
	alice.publish("open")
	sent := bob.enqueue(alice, "x")
	w.now, w.refuse = start+days, fault.New(fault.RelayUnavailable, "down")
	bob.node.Attempt(t.Context(), sent.MessageID, w.now)
	for now, want := range map[int64]string{queued + wire.OfflineWindowSeconds - 1: store.Pending, queued + wire.OfflineWindowSeconds: store.Expired} {
		if e := delivery.AsOf(bob.entry(sent.MessageID), now); e.State != want {
			t.Errorf("after %d s: %+v", now-queued, e)
		}
	}
}

// A clock that is far ahead puts nothing off until its own time: what no delay of the
// retry rules explains is due.
func TestPutOffByAClockAhead(t *testing.T) {
	t.Parallel()
	for name, retryAfter := range map[string]int64{"unreachable": 0, "asked to wait": 3 * days} {
		t.Run(name, func(t *testing.T) {
			w, alice, bob := friends(t)
			ahead := bob.enqueue(alice, "by the wrong clock")
			down := fault.New(fault.RelayUnavailable, "down")
			down.RetryAfter = retryAfter
			w.refuse = down
			w.now = start + 5*days
			bob.node.Attempt(t.Context(), ahead.MessageID, w.now)
			queued := bob.enqueue(alice, "and not tried") // as when the process ends then
			w.now = start + 6*3600
			if err := bob.node.ExpireDue(t.Context(), w.now); err != nil {
				t.Fatal(err)
			}
			for _, m := range []store.OutboxEntry{ahead, queued} {
				if at := bob.entry(m.MessageID).NextAttemptAt; at > w.now {
					t.Errorf("put off by %d s", at-w.now)
				}
			}
			bob.node.Attempt(t.Context(), ahead.MessageID, w.now) // by the right one
			asked := bob.entry(ahead.MessageID).NextAttemptAt
			if err := bob.node.ExpireDue(t.Context(), w.now); err != nil {
				t.Fatal(err)
			}
			if at := bob.entry(ahead.MessageID).NextAttemptAt; at != asked || at < w.now+retryAfter {
				t.Errorf("what a relay asked for is forgotten: due in %d s, not in %d", at-w.now, asked-w.now)
			}
		})
	}
}

// Nor does one of a message that was queued by that clock as well: the own descriptor
// shows how late it has been already.
func TestAttemptFromBeforeTheDescriptor(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	published := start + 10*days
	w.now = published
	bob.publish("")
	w.now, w.refuse = start+days, fault.New(fault.RelayUnavailable, "down")
	sent := bob.enqueue(alice, "x")
	bob.node.Attempt(t.Context(), sent.MessageID, w.now)
	if got := delivery.ExpiresAt(bob.entry(sent.MessageID)); got != published+wire.OfflineWindowSeconds {
		t.Errorf("it ends %d s after the descriptor was published", got-published)
	}
}

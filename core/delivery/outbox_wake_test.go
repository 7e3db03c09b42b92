package delivery_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
)

// attemptRefused makes an attempt that the relay fails with refusal.
func (e *endpoint) attemptRefused(messageID string, refusal error) {
	e.t.Helper()
	e.world.refuse = refusal
	if _, err := e.node.Attempt(e.t.Context(), messageID, e.world.now); err == nil {
		e.t.Fatal("the attempt succeeded")
	}
	e.world.refuse = nil
}

func (e *endpoint) wantDueIn(messageID string, want int64) {
	e.t.Helper()
	if got := e.entry(messageID).NextAttemptAt - e.world.now; got != want {
		e.t.Errorf("the message is due in %d s, want %d", got, want)
	}
}

func renewKey(sender, peer *endpoint) {
	delegated(peer.world, peer)
	peer.connect(sender)
	sender.pull()
}

func relayAnswers(url string) func(sender, peer *endpoint) {
	return func(sender, _ *endpoint) {
		if err := sender.node.WakeForRelay(sender.t.Context(), url, sender.world.now); err != nil {
			sender.t.Fatal(err)
		}
	}
}

func TestNewsWakesOnlyMessagesWithItsCause(t *testing.T) {
	t.Parallel()
	const otherRelay = "https://other.example"
	refused := fault.New(fault.NotPermitted, "refused")
	down := fault.New(fault.RelayUnavailable, "down")
	busy := &fault.Error{Code: fault.RelayUnavailable, Status: 503, RetryAfter: 30}
	full := &fault.Error{Code: fault.RelayUnavailable, Status: 429, Remote: "recipient_inbox_full"}

	republish := func(sender, peer *endpoint) { peer.moveTo(sender, relay) }
	move := func(sender, peer *endpoint) { peer.moveTo(sender, otherRelay) }
	sendAnother := func(sender, peer *endpoint) { sender.send(peer, "another") }
	lookUp := func(sender, peer *endpoint) {
		if _, err := sender.node.Lookup(t.Context(), peer.id.ACEID(), sender.world.now); err != nil {
			sender.t.Fatal(err)
		}
	}
	keyWithoutPermit := func(sender, peer *endpoint) {
		delegated(peer.world, peer)
		lookUp(sender, peer)
	}

	for _, c := range []struct {
		name    string
		failure error
		news    func(sender, peer *endpoint) // 10 s after the failure
		dueIn   int64
	}{
		{"refused, new permit", refused, renewKey, 0},
		{"refused, new key without a permit", refused, keyWithoutPermit, 50},
		{"refused, new descriptor", refused, republish, 0},
		{"refused, same descriptor", refused, lookUp, 50},
		{"refused, later message accepted", refused, sendAnother, 0},
		{"down, relay answers", down, relayAnswers(relay), 0},
		{"down, another relay answers", down, relayAnswers(otherRelay), 50},
		{"down, later message accepted", down, sendAnother, 0},
		{"down, peer moves", down, move, 0},
		{"down, new permit", down, renewKey, 50},
		{"Retry-After, relay answers", busy, relayAnswers(relay), 20},
		{"full queue, relay answers", full, relayAnswers(relay), 50},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, alice, bob := friends(t)
			id := alice.enqueue(bob, "hello").MessageID
			alice.attemptRefused(id, c.failure)

			w.now += 10
			c.news(alice, bob)
			alice.wantDueIn(id, c.dueIn)
		})
	}
}

func TestRelayThatAcceptsNoPacketsGetsOneEarlyAttempt(t *testing.T) {
	t.Parallel()
	_, alice, bob := friends(t)
	id := alice.enqueue(bob, "hello").MessageID

	for _, dueIn := range []int64{0, 120} {
		alice.attemptRefused(id, fault.New(fault.RelayUnavailable, "down"))
		relayAnswers(relay)(alice, bob)
		alice.wantDueIn(id, dueIn)
	}
}

func TestPermitThatArrivesDuringAnAttemptWakesItsMessage(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	id := alice.enqueue(bob, "hello").MessageID
	w.now += 10

	listener := *alice
	net := &deciding{endpointNet{w, alice.id.ACEID()}, func() { renewKey(&listener, bob) }}
	alice.replaceNet(net)
	alice.attemptRefused(id, nil)
	alice.wantDueIn(id, 0)

	net.meanwhile = func() {}
	alice.attemptRefused(id, nil)
	alice.wantDueIn(id, 120)
}

func TestOwnNewKeyWakesMessages(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	alice.delegateUntil(alice.id.State(), w.now+100)
	alice.open()
	id := alice.enqueue(bob, "hello").MessageID
	w.now += 1000
	alice.attemptRefused(id, nil)

	for _, dueIn := range []int64{60, 0} {
		if err := alice.node.WakeForOwnKey(t.Context(), w.now); err != nil {
			t.Fatal(err)
		}
		alice.wantDueIn(id, dueIn)
		delegated(w, alice)
	}
}

func TestSecondKeyChangeIsFollowedAtOnce(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)

	for change := range 2 {
		w.now++
		delegated(w, bob)
		result := alice.take(sealTo(alice, bob.id, profile.TextType, textBody("hello"), w.now))
		if result.Outcome != delivery.Delivered {
			t.Errorf("after change %d: %+v", change+1, result)
		}
	}
}

func TestRetryAfterOfALookupHolds(t *testing.T) {
	t.Parallel()
	w, alice, bob := friends(t)
	id := alice.enqueue(bob, "hello").MessageID

	w.now += 8 * 86400 // the attempt needs a new descriptor
	w.lookup = &fault.Error{Code: fault.RelayUnavailable, Status: 429, RetryAfter: 30}
	alice.attemptRefused(id, nil)

	w.lookup = nil
	bob.moveTo(alice, "https://other.example")
	alice.wantDueIn(id, 30)
}

func TestKeyChangeWakesMessagesInFlightOnce(t *testing.T) {
	t.Parallel()
	for _, side := range []string{"sender", "recipient"} {
		t.Run(side, func(t *testing.T) {
			w, alice, bob := friends(t)
			changing, other := alice, bob
			if side == "recipient" {
				changing, other = bob, alice
			}
			announce := func() {
				w.now++
				changing.connect(other)
				alice.pull()
			}

			old := alice.send(bob, "old").MessageID
			alice.attempt(old)
			w.now += 70
			recent := alice.send(bob, "recent").MessageID

			delegated(w, changing)
			announce()
			alice.wantDueIn(old, 49)
			alice.wantDueIn(recent, 0)

			alice.attempt(recent)
			announce()
			alice.wantDueIn(recent, 119)
		})
	}
}

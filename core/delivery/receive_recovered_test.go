package delivery_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
)

// theft is a world in which Alice has recovered, while Bob's pin still has the stolen key.
type theft struct {
	*world
	alice, bob *endpoint
	stolen     *kel.Identity
}

func newTheft(t *testing.T, renewals int) *theft {
	w := newWorld()
	alice, next := w.newIdentity(t), newKey()
	log, err := kel.Incept(alice.root, kel.Commitment(wire.SchemeMLDSA65, next.PublicKey()), w.now)
	if err != nil {
		t.Fatal(err)
	}
	alice.delegate(log)
	for range renewals {
		alice.delegate(alice.id.State())
	}
	alice.open()
	alice.publish("open")
	x := &theft{world: w, alice: alice, bob: w.newEndpoint(t, "", nil), stolen: alice.id}
	befriend(x.bob, alice)

	w.now++
	log, err = alice.id.State().Recover(next, kel.Commitment(wire.SchemeMLDSA65, newKey().PublicKey()), w.now)
	if err != nil {
		t.Fatal(err)
	}
	alice.root = next
	alice.delegate(log)
	alice.open()
	alice.publish("open")
	return x
}

// notice returns a contact request that carries Alice's new log.
func (x *theft) notice(t *testing.T, signer *kel.Identity) *packet.Packet {
	source, err := descriptor.DecodeStored(x.agents[x.alice.id.ACEID()].Canonical())
	if err != nil {
		t.Fatal(err)
	}
	permit := newPermit(t, x.alice.id, x.bob.id.ACEID(), x.now)
	return sealTo(x.bob, signer, profile.ContactType, admission.Body(admission.Request, profile.TextID, "", source, permit), x.now)
}

func (x *theft) text(signer *kel.Identity) *packet.Packet {
	return sealTo(x.bob, signer, profile.TextType, textBody("hello"), x.now)
}

func (x *theft) followed() bool {
	return bytes.Equal(x.bob.storedPin(x.alice).KEL, x.alice.id.State().Raw())
}

func TestRecoveryNoticeNeedsNoRelay(t *testing.T) {
	t.Parallel()
	for renewals := range 3 { // the notice's seq is greater than the pin's, equal, or less
		t.Run(fmt.Sprint(renewals, " renewals"), func(t *testing.T) {
			x := newTheft(t, renewals)
			x.lookup = fault.New(fault.RelayUnavailable, "down")
			x.redeliver(x.notice(t, x.alice.id))
			x.redeliver(x.text(x.stolen))
			x.redeliver(x.text(x.alice.id))

			got := x.bob.pull()
			if len(got) != 3 || got[0].Outcome != delivery.Delivered || got[1].Message != nil || got[2].Message == nil {
				t.Errorf("the notice, the thief's text and the owner's text: %+v", got)
			}
		})
	}
}

func TestCarriedLogOfARecovery(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		packet   func(*testing.T, *theft) *packet.Packet
		outcome  delivery.Outcome
		followed bool
	}{
		{"in a retried message", func(_ *testing.T, x *theft) *packet.Packet {
			entry := x.alice.send(x.bob, "hello")
			x.now += 60
			x.alice.attempt(entry.MessageID)
			return x.last()
		}, delivery.Delivered, true},
		{"with an expired descriptor", func(t *testing.T, x *theft) *packet.Packet {
			notice := x.notice(t, x.alice.id)
			x.now += 2 * 86400
			return notice
		}, delivery.Dropped, true},
		{"in a packet that it does not verify", func(t *testing.T, x *theft) *packet.Packet {
			forger := *x.alice
			log, err := kel.Verify(wire.NewArray(x.alice.id.State().Value().Items()[:2]...), x.now)
			if err != nil {
				t.Fatal(err)
			}
			forger.delegate(log)
			return x.notice(t, forger.id)
		}, delivery.Dropped, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			x := newTheft(t, 2)
			p := c.packet(t, x)
			x.lookup = fault.New(fault.RelayUnavailable, "down")
			if got := x.bob.take(p); got.Outcome != c.outcome || x.followed() != c.followed {
				t.Errorf("%+v; followed the recovery: %t", got, x.followed())
			}
		})
	}
}

func TestThiefsCardDoesNotOutrankTheOwners(t *testing.T) {
	t.Parallel()
	x := newTheft(t, 1)
	thief := *x.alice
	thief.id = x.stolen
	adopt := func(signer *endpoint, issuedAt int64) error {
		_, err := x.bob.node.AdoptCard(t.Context(), x.alice.id.ACEID(), signer.card(descriptor.CardRecord{}, issuedAt), x.now)
		return err
	}

	if err := adopt(&thief, x.now+100); err != nil {
		t.Fatal(err)
	}
	x.bob.take(x.notice(t, x.alice.id))
	if err := adopt(x.alice, x.now+1); err != nil {
		t.Errorf("the owner's card: %v", err)
	}
	if err := adopt(x.alice, x.now); !errors.Is(err, fault.StaleDescriptor) {
		t.Errorf("an older card of the owner: %v, want stale_descriptor", err)
	}
	if err := adopt(&thief, x.now+200); !errors.Is(err, fault.KELConflict) {
		t.Errorf("the thief's next card: %v, want kel_conflict", err)
	}
}

func TestFailedPacketsShareOneSearch(t *testing.T) {
	t.Parallel()
	x := newTheft(t, 1)
	x.lookup = fault.New(fault.RelayUnavailable, "down")
	x.asked = 0
	for range 5 {
		if got := x.bob.take(x.text(x.alice.id)); got.Outcome != delivery.Dropped || got.Code != fault.InvalidSignature {
			t.Fatalf("%+v", got)
		}
	}
	if x.asked != 1 {
		t.Errorf("%d lookups, want 1", x.asked)
	}

	x.lookup = nil
	x.now += wire.PinRefreshIntervalSeconds
	x.bob.take(x.text(x.alice.id))
	if !x.followed() {
		t.Error("the next search did not find the recovery")
	}
}

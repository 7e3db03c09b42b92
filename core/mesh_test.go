package core_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
)

// offers gives an agent a mesh and returns the packets offered to it.
func (a *agent) offers() chan delivery.Unposted {
	offered := make(chan delivery.Unposted, 8)
	a.reopen(func(c *core.Config) {
		c.Mesh.Offer = func(_ context.Context, u delivery.Unposted) { offered <- u }
	})
	return offered
}

func onlyOffer(t *testing.T, offered chan delivery.Unposted) delivery.Unposted {
	t.Helper()
	if len(offered) != 1 {
		t.Fatalf("%d packets were offered, want 1", len(offered))
	}
	return <-offered
}

// sendUnrelayed makes an attempt that must fail with the given code.
func (a *agent) sendUnrelayed(to *agent, want fault.Code) core.Outgoing {
	a.t.Helper()
	out, err := a.Enqueue(a.t.Context(), core.OutMessage{To: to.ACEID(), Body: profile.TextBody("hi")})
	if err == nil {
		out, err = a.Attempt(a.t.Context(), out.MessageID)
	}
	if !errors.Is(err, want) {
		a.t.Fatalf("attempt: %v, want %s", err, want)
	}
	return out
}

// receiveDirect receives and answers a packet, and returns the kinds of its events.
func (a *agent) receiveDirect(p *packet.Packet) (kinds []string) {
	a.t.Helper()
	final, answer, err := a.ReceiveDirect(a.t.Context(), p, func(e core.Event) { kinds = append(kinds, e.Kind) })
	if err != nil || !final {
		a.t.Fatalf("final %t: %v", final, err)
	}
	answer(a.t.Context())
	return kinds
}

func TestMessageAndReceiptTravelWithoutRelay(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	fromAlice, fromBob := alice.offers(), bob.offers()
	r.stop()

	out := alice.sendUnrelayed(bob, fault.RelayUnavailable)
	message := onlyOffer(t, fromAlice)
	if out.State != core.StateQueued || out.Attempts != 1 {
		t.Fatalf("after the offer: %+v", out)
	}
	if message.Receipt || message.Type != profile.TextType || message.Governed || message.PeerPrekey || message.BodyBytes != len(`{"message":"hi"}`) || message.DescriptorIssuedAt == 0 {
		t.Fatalf("offered %+v", message)
	}
	wantKinds(t, bob.receiveDirect(message.Packet), core.EventMessage)
	onlyOffer(t, fromBob) // this receipt is lost
	wantKinds(t, bob.receiveDirect(message.Packet))
	receipt := onlyOffer(t, fromBob)
	if !receipt.Receipt {
		t.Fatal("the answer is not marked as a receipt")
	}
	wantKinds(t, alice.receiveDirect(receipt.Packet), core.EventReceipt)
	if state := alice.stored(out.MessageID).State; state != store.Delivered {
		t.Fatalf("state %s", state)
	}

	alice.sendUnrelayed(bob, fault.RelayUnavailable)
	if !onlyOffer(t, fromAlice).PeerPrekey {
		t.Fatal("the first attempt after a receipt does not report the peer prekey")
	}
}

func TestNothingIsOfferedWhenARelayAnswers(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	offered := alice.offers()
	alice.send(bob, "accepted")
	if _, err := bob.Block(t.Context(), alice.ACEID()); err != nil {
		t.Fatal(err)
	}
	alice.sendUnrelayed(bob, fault.NotPermitted)
	if len(offered) != 0 {
		t.Fatalf("%d packets were offered", len(offered))
	}
}

func TestDirectPacketIsForgottenAtCapacity(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	bob.reopen(func(c *core.Config) { c.Capacity = 1 })
	alice.send(bob, "fills the inbox")
	bob.pull()
	fromAlice, fromBob := alice.offers(), bob.offers()
	r.stop()
	alice.sendUnrelayed(bob, fault.RelayUnavailable)

	final, answer, err := bob.ReceiveDirect(t.Context(), onlyOffer(t, fromAlice).Packet, func(e core.Event) { t.Errorf("event %s", e.Kind) })
	if err != nil || final {
		t.Fatalf("final %t: %v", final, err)
	}
	if answer(t.Context()); len(fromBob) != 0 {
		t.Fatal("a packet that was not stored got a receipt")
	}
}

func TestLocalAgentIsRenewedOfflineAndPublishedLater(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice := newAgent(t, r, open())
	published := alice.publish(false)
	r.stop()
	alice.reopen(func(c *core.Config) { c.Profiles = nil }) // settings that differ from the published ones
	same, err := alice.LocalAgent(t.Context())
	if err != nil || same.ExpiresAt != published.DescriptorExpires {
		t.Fatalf("a current descriptor was replaced: %v", err)
	}
	r.ahead.Store(8 * day)
	renewed, err := alice.LocalAgent(t.Context())
	if err != nil || !renewed.Usable(r.clock(), alice.config.Identity.State()) {
		t.Fatalf("no usable descriptor after expiry: %v", err)
	}
	r.serve(t, strings.TrimPrefix(r.url, "http://"))
	if p := alice.publish(false); !p.Descriptor || p.DescriptorExpires != renewed.ExpiresAt {
		t.Fatalf("published %+v, want the descriptor that expires at %d", p, renewed.ExpiresAt)
	}
}

func TestMeshConfirmsTheClockForExpiry(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	out := alice.send(bob, "never fetched")
	var confirmed atomic.Bool
	alice.reopen(func(c *core.Config) { c.Mesh.ConfirmsClock = confirmed.Load })
	r.stop()
	r.ahead.Store(8 * day)
	for _, want := range []string{store.Pending, store.Expired} {
		if _, err := alice.RetryDue(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := alice.stored(out.MessageID).State; got != want {
			t.Fatalf("confirmed %t: state %s, want %s", confirmed.Load(), got, want)
		}
		confirmed.Store(true)
	}
}

// queuedOffers returns what OfferQueued offers of all messages except one.
func (a *agent) queuedOffers(except string) (offered []delivery.Unposted) {
	a.t.Helper()
	err := a.OfferQueued(a.t.Context(), func(id string) bool { return id != except }, func(u delivery.Unposted) { offered = append(offered, u) })
	if err != nil {
		a.t.Fatal(err)
	}
	return offered
}

func TestQueuedMessagesAreOfferedWithoutAnAttempt(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	bob.send(alice, "brings a peer prekey")
	alice.pull()
	alice.send(bob, "accepted by the relay")
	r.stop()
	first, second := alice.sendUnrelayed(bob, fault.RelayUnavailable), alice.sendUnrelayed(bob, fault.RelayUnavailable)
	unwanted, abandoned := alice.sendUnrelayed(bob, fault.RelayUnavailable), alice.sendUnrelayed(bob, fault.RelayUnavailable)
	if _, err := alice.Abandon(t.Context(), abandoned.MessageID); err != nil {
		t.Fatal(err)
	}
	if _, err := alice.Enqueue(t.Context(), core.OutMessage{To: bob.ACEID(), Body: profile.TextBody("not attempted")}); err != nil {
		t.Fatal(err)
	}

	before := alice.stored(first.MessageID)
	offered := alice.queuedOffers(unwanted.MessageID)
	if len(offered) != 2 || offered[0].Packet.MessageID != first.MessageID || offered[1].Packet.MessageID != second.MessageID {
		t.Fatalf("offered %d packets, want the first two that failed, in order", len(offered))
	}
	if !before.PrekeyIsPeer || offered[0].PeerPrekey {
		t.Error("only the first attempt may use the peer prekey")
	}
	if after := alice.stored(first.MessageID); !reflect.DeepEqual(after, before) {
		t.Errorf("the entry changed:\n%+v\n%+v", before, after)
	}
	fromBob := bob.offers()
	wantKinds(t, bob.receiveDirect(offered[0].Packet), core.EventMessage)
	wantKinds(t, alice.receiveDirect(onlyOffer(t, fromBob).Packet), core.EventReceipt)
	if n := len(alice.queuedOffers(unwanted.MessageID)); n != 1 {
		t.Errorf("offered %d packets after a receipt, want 1", n)
	}
}

func TestQueuedMessagesThatMustNotBeOffered(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob, carol := newAgent(t, r, closed()), newAgent(t, r, open()), newAgent(t, r, open())
	befriend(alice, bob)
	befriend(alice, carol)
	if _, err := bob.Block(t.Context(), alice.ACEID()); err != nil {
		t.Fatal(err)
	}
	alice.sendUnrelayed(bob, fault.NotPermitted)
	r.stop()
	want := func(when string, n int) {
		t.Helper()
		if got := len(alice.queuedOffers("")); got != n {
			t.Errorf("%s: offered %d packets, want %d", when, got, n)
		}
	}
	want("refused by the relay", 0)

	r.ahead.Store(8 * day)
	alice.sendUnrelayed(carol, fault.RelayUnavailable)
	want("expired descriptor", 0)
	agent, err := carol.LocalAgent(t.Context())
	if err == nil {
		_, err = alice.ImportAgent(t.Context(), agent.Raw())
	}
	if err != nil {
		t.Fatal(err)
	}
	want("descriptor renewed by a link", 1)
	if d, err := alice.Block(t.Context(), carol.ACEID()); !d.Blocked {
		t.Fatal(err)
	}
	want("blocked recipient", 0)
}

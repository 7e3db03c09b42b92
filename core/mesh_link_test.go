package core_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// linkTo gives an agent a direct link that passes each packet to deliver.
func (a *agent) linkTo(peer *agent, deliver func(*packet.Packet)) {
	published, err := peer.LocalAgent(a.t.Context())
	if err != nil {
		a.t.Fatal(err)
	}
	a.reopen(func(c *core.Config) {
		c.Mesh.Links = delivery.Links{
			Neighbour: func(context.Context, string) []byte { return published.Raw() },
			Send:      func(_ context.Context, p *packet.Packet) bool { deliver(p); return true },
		}
	})
}

// receiveAll cancels the background requests instead of waiting for them.
func (a *agent) receiveAll(packets ...*packet.Packet) []delivery.DirectResult {
	results, wait := a.ReceiveDirectAll(a.t.Context(), packets, nil)
	cancelled, cancel := context.WithCancel(a.t.Context())
	cancel()
	wait(cancelled)
	return results
}

// silence replaces a relay by a socket that never answers.
func (r *relay) silence(t *testing.T) {
	r.stop()
	listener, err := net.Listen("tcp", strings.TrimPrefix(r.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
}

func TestDirectLinkIsUsedBeforeAWorkingRelay(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	alice.linkTo(bob, func(p *packet.Packet) { bob.receiveAll(p) })
	bob.linkTo(alice, func(p *packet.Packet) { alice.receiveAll(p) })
	if out := alice.send(bob, "hi"); out.State != core.StateDelivered || out.Relay != "" || out.Attempts != 1 {
		t.Fatalf("after the attempt: %+v", out)
	}
	if report, err := bob.Pull(t.Context(), 0, nil); err != nil || report.Delivered+report.Duplicates != 0 {
		t.Fatalf("the relay had a copy: %+v, %v", report, err)
	}
}

func TestDeadLinkDoesNotKeepPacketsFromTheRelay(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	alice.linkTo(bob, func(*packet.Packet) {})
	if out := alice.send(bob, "hi"); out.State != core.StateRelayed {
		t.Fatalf("after the attempt: %+v", out)
	}
	wantKinds(t, bob.pull(), core.EventMessage)
}

func TestSilentRelayDoesNotDelayPacketsFromTheMesh(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	fromAlice, fromBob := alice.offers(), bob.offers()
	r.silence(t)
	out, err := alice.Enqueue(t.Context(), core.OutMessage{To: bob.ACEID(), Body: profile.TextBody("hi")})
	if err != nil {
		t.Fatal(err)
	}
	attempted := make(chan error)
	go func() {
		out, err = alice.Attempt(t.Context(), out.MessageID)
		attempted <- err
	}()
	bob.receiveAll((<-fromAlice).Packet)
	alice.receiveAll(onlyOffer(t, fromBob).Packet)
	// The receipt ends the post, which would otherwise time out.
	if err := <-attempted; err != nil || out.State != core.StateDelivered {
		t.Fatalf("%+v, %v", out, err)
	}
}

func TestOnlyLackOfRoomKeepsADirectPacket(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	bob.reopen(func(c *core.Config) { c.Capacity = 1 })
	fromAlice := alice.offers()
	r.stop()
	var packets []*packet.Packet
	for range 2 {
		alice.sendUnrelayed(bob, fault.RelayUnavailable)
		packets = append(packets, onlyOffer(t, fromAlice).Packet)
	}
	if got := bob.receiveAll(packets...); got[0].Outcome != delivery.Delivered || got[0].NoRoom || !got[1].NoRoom {
		t.Fatalf("with room for one: %+v", got)
	}
	bob.handle()
	if got := bob.receiveAll(packets[1]); got[0].Outcome != delivery.Delivered {
		t.Fatalf("with new room: %+v", got)
	}
	// Keeping the packets of a damaged peer would fill the node's queue permanently.
	bob.sql("UPDATE pin SET kel = x'00'")
	if got := bob.receiveAll(packets[1]); got[0].Outcome != delivery.Retry || got[0].NoRoom {
		t.Fatalf("with a damaged pin: %+v", got)
	}
}

func TestCustodiansAreBoundedAndSettleNothing(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	id := alice.send(bob, "hi").MessageID
	before := fmt.Sprint(alice.stored(id))
	for i := range 11 {
		for _, message := range []string{id, "unknown"} {
			if err := alice.NoteCustodian(t.Context(), message, wire.ACEID(fmt.Sprintf("%064x", i%10)), int64(i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	list, err := alice.Custodians(t.Context(), id)
	renewed := false
	for _, c := range list {
		renewed = renewed || c.ExpiresAt == 10
	}
	if err != nil || len(list) != 8 || !renewed {
		t.Fatalf("custodians %+v, %v", list, err)
	}
	if after := fmt.Sprint(alice.stored(id)); after != before {
		t.Fatalf("the entry changed:\n%s\n%s", before, after)
	}
}

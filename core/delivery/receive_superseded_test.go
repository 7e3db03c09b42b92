package delivery_test

import (
	"errors"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// A receipt that is queued while its recipient's pin changes uses neither the permit nor
// the prekey of the superseded key (04#caching).
func TestQueuedReceiptFollowsThePin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newSlowWorld(t)
		entries := w.burst(2, 300*time.Millisecond)
		w.now++
		w.bob.delegate(w.bob.id.State())
		w.bob.open()
		w.bob.publish("")

		// The lookup returns during the post of the first receipt.
		looked := make(chan error)
		go func() {
			_, err := w.alice.node.Lookup(t.Context(), w.bob.id.ACEID(), w.now)
			looked <- err
		}()
		time.Sleep(100 * time.Millisecond)
		w.took(entries, times(2, "delivered message")...)
		if err := <-looked; err != nil {
			t.Fatal(err)
		}
		w.wantReceipts(2)
		if w.permit[len(w.permit)-1] != nil {
			t.Error("the second receipt presents a permit of the superseded key")
		}
		if w.last().Prekey != w.bob.published() {
			t.Error("the second receipt is encrypted to a prekey of the superseded key")
		}
	})
}

// If the descriptor in a request has expired, accepting reports why the lookup of a
// current one failed (04#caching). The request can be accepted later.
func TestAcceptAfterTheDescriptorExpired(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		permitLifetime, age int64
		lookup, want        fault.Code
	}{
		{10 * 86400, 120, fault.RelayUnavailable, fault.RelayUnavailable},
		{10 * 86400, 120, fault.UnknownPeer, fault.UnknownPeer},
		{86400 - 60, 60, fault.RelayUnavailable, fault.InvalidAuthorization}, // only the permit has expired
	} {
		w := newWorld()
		alice, bob := w.newEndpoint(t, "open", nil), w.newEndpoint(t, "", nil)
		w.redeliver(bob.request(alice, profile.TextID, c.permitLifetime))
		w.now += 86400 - 120 // the descriptor lasts a day
		alice.pullOne(delivery.Delivered, "")
		w.now += c.age
		w.lookup = fault.New(c.lookup, "no descriptor")
		if _, err := alice.node.AcceptRequest(t.Context(), bob.id.ACEID(), w.now); fault.CodeOf(err) != c.want || errors.Is(err, delivery.ErrNoReply) {
			t.Errorf("%+v: %v (%s)", c, err, fault.CodeOf(err))
		}
		alice.wantState(bob, "")
		if c.want == fault.InvalidAuthorization {
			continue
		}
		w.lookup = nil
		alice.publish("")
		bob.publish("")
		if _, err := alice.node.AcceptRequest(t.Context(), bob.id.ACEID(), w.now); err != nil {
			t.Errorf("%+v: after the requester has published: %v", c, err)
		}
		alice.wantState(bob, "admitted")
	}
}

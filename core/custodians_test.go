package core_test

import (
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
)

func TestDepositOrderIsStoredForEachNeighbour(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	r.stop()

	var ids []string
	for range 3 {
		ids = append(ids, alice.sendUnrelayed(bob, fault.RelayUnavailable).MessageID)
	}
	for _, id := range []string{ids[0], ids[1], ids[0], "not in the outbox"} {
		if err := alice.NoteDeposit(t.Context(), id, "carol"); err != nil {
			t.Fatal(err)
		}
	}
	alice.reopen(func(*core.Config) {})

	for neighbour, want := range map[string][]string{"carol": {ids[2], ids[1], ids[0]}, "dave": ids, bob.ACEID(): nil} {
		got, err := alice.DepositOrder(t.Context(), neighbour)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("order for %s: %v, %v; want %v", neighbour, got, err, want)
		}
	}
}

func TestCopyFitsCustodyDespiteALongLog(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	for range 12 {
		alice.delegate(r)
	}
	alice.publish(true)
	befriend(alice, bob)
	offers := alice.offers()
	r.stop()

	out := alice.sendUnrelayed(bob, fault.RelayUnavailable)
	onlyOffer(t, offers)
	if _, err := alice.Attempt(t.Context(), out.MessageID); err == nil {
		t.Fatal("the stopped relay accepted the retry")
	}

	copies := append(alice.queuedOffers(""), onlyOffer(t, offers))
	if len(copies) != 2 {
		t.Fatalf("%d copies, want a resealed one and that of the retry", len(copies))
	}
	for _, c := range copies {
		if size := len(c.Packet.Raw()); size > 127<<10 {
			t.Errorf("a copy has %d bytes", size)
		}
	}
	wantKinds(t, bob.receiveDirect(copies[1].Packet), core.EventMessage)
}

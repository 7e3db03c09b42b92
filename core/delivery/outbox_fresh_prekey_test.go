package delivery_test

import (
	"context"
	"testing"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// batchingNet is a relay that accepts batches.
type batchingNet struct{ endpointNet }

func (*batchingNet) BatchLimit(string) relayapi.BatchLimit {
	return relayapi.BatchLimit{Entries: relayapi.MaxBatchEntries, Bytes: relayapi.MaxBatchBytes}
}

func (n *batchingNet) PostBatch(ctx context.Context, relay string, entries []relayapi.SendEntry) (errs []error) {
	for _, e := range entries {
		errs = append(errs, n.Post(ctx, relay, e.Packet, e.Permit))
	}
	return errs
}

// A peer with an old prekey needs a lookup, so it does not join another peer's round.
func TestOnlyPeerWithYoungPrekeySharesRound(t *testing.T) {
	t.Parallel()
	for age, shares := range map[int64]bool{0: true, 2 * 86400: false} {
		w, alice, bob := friends(t)
		w.extraDays = 6
		carol := w.newEndpoint(t, "open", nil)
		befriend(bob, carol)
		w.now += age
		alice.publish("open")
		bob.replaceNet(&batchingNet{endpointNet{w, bob.id.ACEID()}})
		var messages []store.Due
		for _, to := range []*endpoint{alice, carol} {
			messages = append(messages, store.Due{MessageID: bob.enqueue(to, "x").MessageID, Peer: to.id.ACEID()})
		}
		r := bob.node.AttemptRound(t.Context(), messages, w.now)
		if !r[0].Accepted || r[1].Accepted != shares || r[1].Done != shares {
			t.Errorf("after %d s: accepted %t and %t, done %t: %v", age, r[0].Accepted, r[1].Accepted, r[1].Done, r[0].Err)
		}
	}
}

package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// observeReceipts records, for a diagnosis, how the relays have answered the last receipt for each
// peer. Receiving does not depend on that record, so errors of the store are ignored.
func (n *Node) observeReceipts(ctx context.Context, receipts []*outgoingReceipt) {
	last := map[string]*outgoingReceipt{}
	for _, r := range receipts {
		if r.Done && r.Packet != nil {
			last[r.to.ID] = r
		}
	}

	for peer, r := range last {
		if r.Err == nil {
			_ = n.clearRefusedReceipt(ctx, peer)
		} else {
			_ = n.recordRefusedReceipt(ctx, r)
		}
	}
}

// recordRefusedReceipt stores the failures of a receipt if any relay has answered.
func (n *Node) recordRefusedReceipt(ctx context.Context, r *outgoingReceipt) error {
	refused := store.RefusedReceipt{Peer: r.to.ID, At: r.now}
	for _, f := range r.Failures {
		failure := storedFailure(f.Relay, f.Err)
		failure.Note = string(noteOf(f.Err))
		if failure.Status != 0 {
			refused.Failures = append(refused.Failures, failure)
		}
	}

	if len(refused.Failures) == 0 {
		return nil
	}
	return n.store.Update(ctx, func(tx *store.Tx) error { return tx.Observations().SetRefusedReceipt(refused) })
}

// clearRefusedReceipt takes the write lock only if there is a refusal to remove.
func (n *Node) clearRefusedReceipt(ctx context.Context, peer string) error {
	var found bool
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		found, err = tx.Observations().HasRefusedReceipt(peer)
		return err
	})
	if err != nil || !found {
		return err
	}
	return n.store.Update(ctx, func(tx *store.Tx) error { return tx.Observations().ClearRefusedReceipt(peer) })
}

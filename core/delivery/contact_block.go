package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// Block blocks a peer, so that its packets are dropped (05#blocks). It discards the
// peer's contact request and held prekey (04#peer-prekeys), and keeps the permits of
// both directions. It withdraws the offers of files to the peer. The caller
// registers the returned decision at the relay.
//
// Code: invalid_argument.
func (n *Node) Block(ctx context.Context, id string, now int64) (decision store.Block, err error) {
	if err := n.checkOther(id); err != nil {
		return store.Block{}, err
	}

	err = n.store.Update(ctx, func(tx *store.Tx) error {
		decision, err = n.decideBlock(tx, id, true, now)
		if err != nil {
			return err
		}

		if err := tx.DeleteRequest(id); err != nil {
			return err
		}
		if err := endPairings(tx, id); err != nil {
			return err
		}
		if err := tx.DropHeldPrekey(id); err != nil {
			return err
		}

		if err := tx.DropArrivingFiles(id); err != nil {
			return err
		}
		if err := withdrawOffersTo(tx, id); err != nil {
			return err
		}

		row := store.Contact{Peer: id, State: string(admission.Blocked), Since: now}
		if err := tx.SetContact(row); err != nil {
			return err
		}

		// Expired files are dropped last, so that no upload remains for the blocked peer.
		return tx.DropExpiredFiles(id)
	})
	return decision, err
}

// Unblock turns a blocked peer into a stranger (05#blocks). If the peer is not blocked
// locally, its row is unchanged. The caller registers the decision in that case too,
// because the relay may hold a block that this store has lost.
//
// Code: invalid_argument.
func (n *Node) Unblock(ctx context.Context, id string, now int64) (decision store.Block, err error) {
	if err := n.checkOther(id); err != nil {
		return store.Block{}, err
	}

	err = n.store.Update(ctx, func(tx *store.Tx) error {
		row, _, err := tx.Contact(id, now)
		if err != nil {
			return err
		}
		decision, err = n.decideBlock(tx, id, false, now)
		if err != nil {
			return err
		}

		if row.State != string(admission.Blocked) {
			return nil
		}
		return tx.DeleteContact(id)
	})
	return decision, err
}

// decideBlock records a block decision, which no relay has seen yet.
func (n *Node) decideBlock(tx *store.Tx, id string, blocked bool, now int64) (store.Block, error) {
	earlier, found, err := tx.Block(id)
	if err != nil {
		return store.Block{}, err
	}

	previous := int64(admission.NoRevision)
	if found {
		previous = earlier.Revision
	}
	revision, err := admission.NextRevision(previous, now)
	if err != nil {
		return store.Block{}, err
	}
	decision := store.Block{Peer: id, Blocked: blocked, Revision: revision}

	event := audit.ContactBlocked
	if !blocked {
		event = audit.ContactUnblocked
		if err := n.features.Changed(tx, id, feature.Unblocked, now); err != nil {
			return decision, err
		}
	}

	if err := note(tx, event, id, now); err != nil {
		return decision, err
	}
	return decision, tx.SetBlock(decision)
}

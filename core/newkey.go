package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/store"
)

// NewKeyEffects describes how replacing the signing key would affect peers.
type NewKeyEffects struct {
	// Permits is the number of unexpired permits that would become void
	// (05#delivery-permits).
	Permits int
	// Refreshes is the number of admitted peers that would be sent a new permit.
	Refreshes int
	// Closed lists the admitted peers that no packet could reach if they replaced
	// their signing keys at the same time (06#security-considerations), or in any
	// case (see ClosedPeer.Lost). It is empty if this identity's card is open,
	// because peers can then request contact again.
	Closed []ClosedPeer
}

// ClosedPeer is an admitted peer that is not known to accept requests from
// strangers.
type ClosedPeer struct {
	ACEID, Name string
	Known       bool // its card record is closed; false if no card record is stored
	// Lost is true if the endpoint holds no valid permit from the peer, for
	// example because it was invited and has not connected yet. Its permit would
	// become void, and a new one could not be sent.
	Lost bool
}

// NewKeyEffects predicts the effects of replacing the signing key now. It makes
// no network requests.
//
// Code: storage_failed.
func (e *Endpoint) NewKeyEffects(ctx context.Context) (f NewKeyEffects, err error) {
	now, err := e.now()
	if err != nil {
		return f, err
	}
	permitted, err := e.permittedBy(ctx, now)
	if err != nil {
		return f, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) (err error) {
		if d := e.config.Identity.State().Delegated(); d != nil {
			// Earlier delegations' permits are void already.
			if f.Permits, err = tx.CountPermits(store.PermitIssued, d.TS, now); err != nil {
				return err
			}
		}
		rows, err := tx.Contacts(now)
		if err != nil {
			return err
		}
		for _, row := range rows {
			if row.State == string(admission.Admitted) {
				f.Refreshes++
				err = f.addClosed(tx, row.Peer, e.config.Card.Contact, permitted[row.Peer])
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return f, err
}

// permittedBy returns the peers from which the endpoint holds a valid permit.
func (e *Endpoint) permittedBy(ctx context.Context, now int64) (map[string]bool, error) {
	kept, err := e.node.Permits(ctx, now)
	peers := map[string]bool{}
	for _, k := range kept {
		if k.Direction == store.PermitHeld && k.Valid {
			peers[k.Peer] = true
		}
	}
	return peers, err
}

// addClosed adds a peer that is not known to be open. One without a card record
// counts as closed (04#card-record).
func (f *NewKeyEffects) addClosed(tx *store.Tx, peer, own string, permitted bool) error {
	if own == descriptor.ContactOpen {
		return nil
	}
	kept, known, err := tx.Card(peer)
	if err != nil {
		return err
	}
	if known = known && kept.Raw != nil; known {
		card, err := descriptor.DecodeStoredCard(kept.Raw)
		if err != nil {
			return err
		}
		if card.Contact == descriptor.ContactOpen {
			return nil
		}
	}
	name, err := tx.Name(peer)
	f.Closed = append(f.Closed, ClosedPeer{ACEID: peer, Name: name, Known: known, Lost: !permitted})
	if !permitted {
		f.Refreshes--
	}
	return err
}

package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
)

// KeptPermit is a stored permit. Valid means that it verifies now under the issuer's
// current log.
type KeptPermit struct {
	store.PeerPermit
	Valid bool
}

// Permits returns the stored permits, ordered by peer. A permit issued to a forgotten
// contact is included only while it is valid.
func (n *Node) Permits(ctx context.Context, now int64) (list []KeptPermit, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		list = nil
		stored, err := tx.Permits()
		if err != nil {
			return err
		}

		for _, permit := range stored {
			valid, err := n.isValid(tx, permit, now)
			if err != nil {
				return err
			}

			forgotten := permit.Direction == store.PermitIssued && permit.Delegation == ""
			if valid || !forgotten {
				list = append(list, KeptPermit{PeerPermit: permit, Valid: valid})
			}
		}
		return nil
	})
	return list, err
}

// isValid reports whether a stored permit verifies under its issuer's current log.
func (n *Node) isValid(tx *store.Tx, stored store.PeerPermit, now int64) (bool, error) {
	if stored.Direction == store.PermitIssued {
		issued, err := n.peers.LoadPermit(tx, stored.Peer, store.PermitIssued)
		if err != nil {
			return false, err
		}
		verifyErr := issued.Verify(n.id.State(), n.id.ACEID(), stored.Peer, now)
		return verifyErr == nil, nil
	}

	pin, err := n.peers.LoadPin(tx, stored.Peer, now)
	if err != nil {
		return false, err
	}
	held, err := n.peers.HeldPermit(tx, peers.Peer{ID: stored.Peer, Pin: pin}, now)
	if err != nil {
		return false, err
	}
	return held != nil, nil
}

// Standing is the state of the contact with one peer.
type Standing struct {
	State     admission.State
	ExpiresAt int64 // when a pending row expires; otherwise 0
	Described bool  // a descriptor is cached
	PinUsable bool  // the peer has a valid signing key
	Usable    bool  // packets may be encrypted to the descriptor
	Held      PermitStanding
	Issued    PermitStanding
}

// PermitStanding describes the newest permit in one direction.
type PermitStanding struct {
	ExpiresAt int64 // 0 if there is no permit
	IssuedAt  int64
	Valid     bool // it verifies now
}

// Standing returns the state of the contact with a peer. Code: storage_failed.
func (n *Node) Standing(ctx context.Context, id string, now int64) (s Standing, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		peer, err := n.peers.Load(tx, id, now)
		if err != nil {
			return err
		}
		s = Standing{
			State:     peer.State(),
			ExpiresAt: peer.Contact.ExpiresAt,
			Described: peer.Agent != nil,
			PinUsable: peer.Pin != nil && peer.Pin.Usable(now),
			Usable:    peer.Usable(now),
		}

		s.Held, err = n.permitStanding(tx, id, store.PermitHeld, now)
		if err != nil {
			return err
		}
		s.Issued, err = n.permitStanding(tx, id, store.PermitIssued, now)
		return err
	})
	return s, err
}

func (n *Node) permitStanding(tx *store.Tx, id string, d store.PermitDirection, now int64) (PermitStanding, error) {
	permit, found, err := tx.Permit(id, d)
	if err != nil {
		return PermitStanding{}, err
	}
	if !found {
		return PermitStanding{}, nil
	}

	standing := PermitStanding{ExpiresAt: permit.ExpiresAt, IssuedAt: permit.IssuedAt}
	standing.Valid, err = n.isValid(tx, store.PeerPermit{Peer: id, Direction: d, Permit: permit}, now)
	return standing, err
}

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
		kept, err := tx.Permits()
		if err != nil {
			return err
		}
		for _, k := range kept {
			valid, err := n.isValid(tx, k, now)
			if err != nil {
				return err
			}
			if forgotten := k.Direction == store.PermitIssued && k.Delegation == ""; valid || !forgotten {
				list = append(list, KeptPermit{k, valid})
			}
		}
		return nil
	})
	return list, err
}

func (n *Node) isValid(tx *store.Tx, k store.PeerPermit, now int64) (bool, error) {
	if k.Direction == store.PermitIssued {
		permit, err := n.peers.LoadPermit(tx, k.Peer, store.PermitIssued)
		return err == nil && permit.Verify(n.id.State(), n.id.ACEID(), k.Peer, now) == nil, err
	}
	pin, err := n.peers.LoadPin(tx, k.Peer, now)
	if err != nil {
		return false, err
	}
	var held *admission.Permit
	held, err = n.peers.HeldPermit(tx, peers.Peer{ID: k.Peer, Pin: pin}, now)
	return held != nil, err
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
		p, err := n.peers.Load(tx, id, now)
		if err != nil {
			return err
		}
		s = Standing{
			State: p.State(), ExpiresAt: p.Contact.ExpiresAt, Described: p.Agent != nil,
			PinUsable: p.Pin != nil && p.Pin.Usable(now), Usable: p.Usable(now),
		}
		if s.Held, err = n.permitStanding(tx, id, store.PermitHeld, now); err != nil {
			return err
		}
		s.Issued, err = n.permitStanding(tx, id, store.PermitIssued, now)
		return err
	})
	return s, err
}

func (n *Node) permitStanding(tx *store.Tx, id string, d store.PermitDirection, now int64) (s PermitStanding, err error) {
	kept, ok, err := tx.Permit(id, d)
	if err != nil || !ok {
		return s, err
	}
	s.ExpiresAt, s.IssuedAt = kept.ExpiresAt, kept.IssuedAt
	s.Valid, err = n.isValid(tx, store.PeerPermit{Peer: id, Direction: d, Permit: kept}, now)
	return s, err
}

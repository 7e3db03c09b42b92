package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// This file collects the facts for [access.Decide] and enforces its decisions.

// Access is for ace's own front ends. It returns the decision for a text to or from a peer.
// Code: storage_failed.
func (n *Node) Access(tx *store.Tx, id string, stage access.Stage, now int64) (access.Decision, error) {
	p, err := n.peers.Load(tx, id, now)
	if err != nil {
		return access.Decision{}, err
	}
	f, _, err := n.accessFacts(tx, p, stage, feature.Message{Peer: id, Type: profile.TextType}, now)
	if err == nil && stage == access.Queue { // only advice depends on it, so sending does not read it
		f.Rejected, err = tx.LastRejectedWith(id, string(fault.NotPermitted))
	}
	return access.Decide(f), err
}

// accessFacts also returns the peer's permit, if that is valid. Every message passes through
// here, so it reads the details of a contact only if the contact is incomplete.
func (n *Node) accessFacts(tx *store.Tx, p peers.Peer, stage access.Stage, m feature.Message, now int64) (f access.Facts, permit *admission.Permit, err error) {
	f = access.Facts{Stage: stage, Peer: p.ID, State: p.State(), KeyEnded: !n.id.State().Usable(now), Held: access.PermitValid, Described: p.Agent != nil}
	if permit, err = n.peers.HeldPermit(tx, p, now); err != nil {
		return f, nil, err
	}
	complete := permit != nil && p.Agent != nil && f.State == admission.Admitted
	if !complete || stage == access.Expect {
		if err := n.readContactFacts(tx, p, &f, now); err != nil {
			return f, nil, err
		}
	}
	if stage == access.Attempt && permit != nil { // a feature refuses only new messages
		return f, permit, nil
	}
	if stage == access.Expect {
		complete = f.Issued == access.PermitValid && f.State == admission.Admitted
	}
	o, err := n.features.Obstacle(tx, feature.Passage{Message: m, Incoming: stage == access.Expect, Connected: complete}, now)
	f.Feature = access.Obstacle(o)
	return f, permit, err
}

func (n *Node) readContactFacts(tx *store.Tx, p peers.Peer, f *access.Facts, now int64) error {
	held, err := n.permitStanding(tx, p.ID, store.PermitHeld, now)
	if err != nil {
		return err
	}
	issued, err := n.permitStanding(tx, p.ID, store.PermitIssued, now)
	if err != nil {
		return err
	}
	f.Held, f.Issued = held.condition(now), issued.condition(now)
	// The permit in a request is recorded as issued only when a relay accepts it.
	f.RequestUnsent = f.State == admission.Pending && issued.IssuedAt < p.Contact.ExpiresAt-wire.OfflineWindowSeconds
	f.Reconnect, f.LogTooLong = n.reconnect, len(n.id.State().Events()) > wire.MaxStrangerKELEvents
	if _, f.Revoked, err = tx.Revocation(p.ID); err != nil {
		return err
	}
	if _, f.RequestWaiting, err = tx.Request(p.ID, now-wire.ContactRequestTTLSeconds); err != nil {
		return err
	}
	until, err := tx.ReconnectUntil(p.ID)
	if err != nil {
		return err
	}
	f.GivenUp = until != 0 && until <= now
	if f.Stage == access.Expect {
		setting, err := n.settingForStrangers(tx)
		if err != nil {
			return err
		}
		f.Open = setting == admission.Open
	}
	stored, _, err := tx.Card(p.ID)
	if err != nil || len(stored.Raw) == 0 {
		return err
	}
	card, err := descriptor.DecodeStoredCard(stored.Raw)
	if err != nil {
		return err
	}
	f.PeerOpen, f.PeerClosed = card.Contact == admission.Open, card.Contact != admission.Open
	return nil
}

func (s PermitStanding) condition(now int64) access.Permit {
	if s.Valid {
		return access.PermitValid
	}
	return access.InvalidPermit(s.IssuedAt, s.ExpiresAt, now)
}

// isAwaited reports whether a feature lets a message wait for the peer's permit.
func (n *Node) isAwaited(ctx context.Context, m feature.Message, now int64) bool {
	d, _, _, err := n.viewAccess(ctx, access.Queue, m, now)
	return err == nil && d.Feature.Waits // the caller reports its own error
}

// ErrClockBehind means that an operation failed because an object in the store or at a
// relay is dated ahead of the local clock.
var ErrClockBehind = access.ErrClockBehind

package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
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
	p, err := n.loadPeer(tx, id, now)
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
func (n *Node) accessFacts(tx *store.Tx, p peer, stage access.Stage, m feature.Message, now int64) (f access.Facts, permit *admission.Permit, err error) {
	f = access.Facts{Stage: stage, Peer: p.id, State: p.state(), KeyEnded: !n.id.State().Usable(now), Held: access.PermitValid, Described: p.agent != nil}
	if permit, err = n.heldPermit(tx, p, now); err != nil {
		return f, nil, err
	}
	complete := permit != nil && p.agent != nil && f.State == admission.Admitted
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

func (n *Node) readContactFacts(tx *store.Tx, p peer, f *access.Facts, now int64) error {
	held, err := n.permitStanding(tx, p.id, store.PermitHeld, now)
	if err != nil {
		return err
	}
	issued, err := n.permitStanding(tx, p.id, store.PermitIssued, now)
	if err != nil {
		return err
	}
	f.Held, f.Issued = held.condition(now), issued.condition(now)
	// The permit in a request is recorded as issued only when a relay accepts it.
	f.RequestUnsent = f.State == admission.Pending && issued.IssuedAt < p.row.ExpiresAt-wire.OfflineWindowSeconds
	f.Reconnect, f.LogTooLong = n.reconnect, len(n.id.State().Events()) > wire.MaxStrangerKELEvents
	if _, f.Revoked, err = tx.Revocation(p.id); err != nil {
		return err
	}
	if _, f.RequestWaiting, err = tx.Request(p.id, now-wire.ContactRequestTTLSeconds); err != nil {
		return err
	}
	until, err := tx.ReconnectUntil(p.id)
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
	stored, _, err := tx.Card(p.id)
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

// checkMayQueue fails unless the outbox accepts a new message.
func (n *Node) checkMayQueue(tx *store.Tx, m feature.Message, now int64) error {
	p, err := n.loadPeer(tx, m.Peer, now)
	if err != nil {
		return err
	}
	f, permit, err := n.accessFacts(tx, p, access.Queue, m, now)
	if err != nil {
		return err
	}
	if d := access.Decide(f); !d.Queues {
		return d.Err()
	}
	if permit == nil && n.reconnect { // the mark starts the attempts to reconnect
		_, err = n.checkLapse(tx, p, now)
	}
	return err
}

// isAwaited reports whether a feature lets a message wait for the peer's permit.
func (n *Node) isAwaited(ctx context.Context, m feature.Message, now int64) bool {
	d, _, _, err := n.viewAccess(ctx, access.Queue, m, now)
	return err == nil && d.Feature.Waits // the caller reports its own error
}

func (n *Node) viewAccess(ctx context.Context, stage access.Stage, m feature.Message, now int64) (d access.Decision, p peer, permit *admission.Permit, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		if p, err = n.loadPeer(tx, m.Peer, now); err != nil {
			return err
		}
		d.Facts, permit, err = n.accessFacts(tx, p, stage, m, now)
		return err
	})
	return access.Decide(d.Facts), p, permit, err
}

// findAccess finds the descriptor and the permit of an attempt (06#outbox-sender steps 1 and 3).
// There is no fallback to the stranger path. A message that may not go stays on its retry schedule.
func (n *Node) findAccess(ctx context.Context, a *attempt, findDescriptor func(context.Context, *attempt) error) error {
	m := featureEntry(a.entry, wire.Value{})
	d, p, permit, err := n.viewAccess(ctx, access.Attempt, m, a.now)
	if err != nil {
		return err
	}
	if d.Reason != access.OwnKeyEnded && d.Reason != access.Blocked {
		if err := findDescriptor(ctx, a); err != nil {
			return err
		}
		// A lookup can bring a sealed permit, or a new key that voids the held one.
		if !d.Passes || p.pin != a.peer.pin {
			if d, _, permit, err = n.viewAccess(ctx, access.Attempt, m, a.now); err != nil {
				return err
			}
		}
	}
	switch {
	case d.Passes:
		a.permit = permit
		return nil
	case d.Reason == access.OwnKeyEnded:
		a.reason = ReasonNoIdentity
	case d.Reason == access.Blocked:
		a.reason = ReasonBlocked
	default:
		a.reason = ReasonNoPermit
	}
	return d.Err()
}

// decideSender is the decision for a packet before its content is known (06#receive-pipeline step 2).
func (in *incoming) decideSender() access.Decision {
	return access.Decide(access.Facts{Stage: access.Receive, Peer: in.packet.From, State: in.sender.state()})
}

// checkAccess is the decision for an authenticated message or file, in step 10.
func (in *incoming) checkAccess(tx *store.Tx) error {
	m := feature.Message{ID: in.packet.MessageID, Peer: in.packet.From, Type: in.content.Type, ThreadID: in.content.ThreadID, Body: in.content.Body, SentAt: in.packet.Timestamp}
	o, err := in.n.features.Obstacle(tx, feature.Passage{Message: m, Incoming: true, Connected: true}, in.now)
	if err != nil {
		return err
	}
	f := access.Facts{Stage: access.Receive, Peer: m.Peer, State: in.sender.state(), Feature: access.Obstacle(o)}
	if in.recovery != nil { // it has just been admitted again
		f.State = admission.Admitted
	}
	if d := access.Decide(f); !d.Passes {
		return reject(d.Err())
	}
	return nil
}

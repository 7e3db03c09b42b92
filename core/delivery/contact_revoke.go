package delivery

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// Revoke ends the contact with a peer, or withdraws a request to it, and returns how
// many messages it abandoned. Unlike after [Node.Forget], the permits issued so far do
// not readmit the peer (05#admission-recovery), and no accept rule does. A block and
// the petname stay. Revoking again is no error. Code: invalid_argument if there has
// been no contact.
func (n *Node) Revoke(ctx context.Context, id string, now int64) (abandoned int, err error) {
	if err := n.checkOther(id); err != nil {
		return 0, err
	}
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		r, err := n.revocation(tx, id, now)
		if err != nil {
			return err
		}
		if abandoned, err = endContact(tx, id, audit.ContactRevoked, ReasonRevoked, now); err != nil {
			return err
		}
		return n.saveRevocation(tx, id, r, now)
	})
	return abandoned, err
}

func (n *Node) saveRevocation(tx *store.Tx, id string, r store.Revocation, now int64) error {
	// Without a record of an issued permit, no receipt renews it.
	if err := tx.DeletePermits(id); err != nil {
		return err
	}
	if err := n.features.Changed(tx, id, feature.Revoked, now); err != nil {
		return err
	}
	return tx.SetRevocation(id, r)
}

// revocation returns what to record when the contact with a peer is revoked at now.
func (n *Node) revocation(tx *store.Tx, id string, now int64) (store.Revocation, error) {
	r, before, err := tx.Revocation(id)
	if err != nil {
		return r, err
	}
	issued, hasIssued, err := tx.Permit(id, store.PermitIssued)
	if err != nil {
		return r, err
	}
	held, hasHeld, err := tx.Permit(id, store.PermitHeld)
	if err != nil {
		return r, err
	}
	if !before && !hasIssued {
		if err := checkForget(tx, id, now); err != nil && !errors.Is(err, fault.NotPermitted) { // a blocked peer can be revoked
			return r, err
		}
	}
	// A permit may be dated ahead of the clock (01#operational-signatures).
	r.IssuedUntil = max(r.IssuedUntil, issued.IssuedAt, n.id.SigningTime(now))
	r.Automatic = false
	if hasHeld {
		r.Permit = held.Raw
	}
	return r, nil
}

// endContact makes a peer a stranger, unless it is blocked, and abandons the
// unfinished messages to it.
func endContact(tx *store.Tx, id string, event audit.Event, reason string, now int64) (abandoned int, err error) {
	row, _, err := tx.Contact(id, now)
	if err != nil {
		return 0, err
	}
	if err := endPairings(tx, id); err != nil {
		return 0, err
	}
	dropArriving := tx.DropArrivingFiles
	if reason == ReasonRevokedByPeer { // a file that was offered before the notice arrives, like a text
		dropArriving = tx.Uploads().DropUnlessDownloading
	}
	steps := []func(string) error{dropArriving, tx.DropExpiredFiles, tx.DeleteRequest, tx.DropHeldPrekey}
	if row.State != string(admission.Blocked) {
		steps = append(steps, tx.DeleteContact)
	}
	for _, remove := range steps {
		if err := remove(id); err != nil {
			return 0, err
		}
	}
	if abandoned, err = abandonFor(tx, id, reason, now); err != nil {
		return 0, err
	}
	return abandoned, tx.AddAudit(store.Audit{At: now, Event: event, Peer: id, Count: int64(abandoned)})
}

// abandonFor abandons the queued and held messages to a peer, with a reason.
func abandonFor(tx *store.Tx, id, reason string, now int64) (abandoned int, err error) {
	pending, err := tx.OutboxPending(math.MaxInt64)
	if err != nil {
		return 0, err
	}
	held, err := tx.OutboxHeld(math.MaxInt64)
	if err != nil {
		return 0, err
	}
	for _, e := range slices.Concat(pending, held) {
		if e.Peer != id || AsOf(e, now).State != e.State { // an overdue entry has already expired
			continue
		}
		e.State, e.SettledAt, e.Abandoned, e.Reason = store.Expired, now, true, reason
		if err := tx.SaveOutbox(e); err != nil {
			return 0, err
		}
		abandoned++
	}
	return abandoned, nil
}

// NotifyRevoked sends a revoked peer the first message of a profile, with an empty
// body, and reports whether a relay accepted it. It sends nothing if the peer was
// notified before, is blocked, has issued no valid permit or does not list the
// profile. The notice bypasses the outbox, because the receipt of a stranger is
// dropped. After an error it can be sent again. Codes: those of lookups and relays.
func (n *Node) NotifyRevoked(ctx context.Context, id string, notice *profile.Manifest, now int64) (sent bool, err error) {
	var r store.Revocation
	var p peers.Peer
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		if r, _, err = tx.Revocation(id); err == nil {
			p, err = n.peers.Load(tx, id, now)
		}
		return err
	})
	if err != nil || len(r.Permit) == 0 || p.State() != admission.Stranger {
		return false, err
	}
	permit, err := peers.DecodePermit(r.Permit)
	if err != nil {
		return false, fault.Wrapf(fault.StorageFailed, err, "permit of %s", id)
	}
	if p, err = n.peers.Refresh(ctx, p, now); err != nil {
		return false, err
	}
	listed := slices.Contains(p.Agent.Profiles, descriptor.Profile{ID: notice.ID, Digest: notice.Digest})
	if sent = listed && permit.Verify(p.Pin, id, n.id.ACEID(), now) == nil; sent {
		if err := n.postNotice(ctx, p, permit, notice.Messages[0], now); err != nil {
			return false, err
		}
	}
	return sent, n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		latest, _, err := tx.Revocation(id)
		if err != nil {
			return err
		}
		latest.Permit = nil
		return tx.SetRevocation(id, latest)
	})
}

func (n *Node) postNotice(ctx context.Context, p peers.Peer, permit *admission.Permit, m *profile.Message, now int64) error {
	content := packet.Content{Type: m.Type, SchemaDigest: m.Digest, Body: wire.NewObject()}
	return n.postCore(ctx, p, p.Agent.Relays, content, permit, now)
}

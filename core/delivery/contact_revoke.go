package delivery

import (
	"context"
	"errors"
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
		revocation, err := n.revocation(tx, id, now)
		if err != nil {
			return err
		}

		abandoned, err = endContact(tx, id, audit.ContactRevoked, ReasonRevoked, now)
		if err != nil {
			return err
		}
		return n.saveRevocation(tx, id, revocation, now)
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
	r, revokedBefore, err := tx.Revocation(id)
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

	if !revokedBefore && !hasIssued {
		// There must be some other trace of a contact. A block counts as one.
		err := checkForget(tx, id, now)
		blocked := errors.Is(err, fault.NotPermitted)
		if err != nil && !blocked {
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
	if reason == ReasonRevokedByPeer {
		// A file that the peer offered before its notice is still delivered, as a text would be.
		dropArriving = tx.Uploads().DropUnlessDownloading
	}
	removals := []func(peer string) error{dropArriving, tx.DropExpiredFiles, tx.DeleteRequest, tx.DropHeldPrekey}
	if row.State != string(admission.Blocked) {
		removals = append(removals, tx.DeleteContact)
	}
	for _, remove := range removals {
		if err := remove(id); err != nil {
			return 0, err
		}
	}

	abandoned, err = abandonFor(tx, id, reason, now)
	if err != nil {
		return 0, err
	}
	return abandoned, tx.AddAudit(store.Audit{At: now, Event: event, Peer: id, Count: int64(abandoned)})
}

// abandonFor abandons the queued and held messages to a peer, with a reason.
func abandonFor(tx *store.Tx, id, reason string, now int64) (abandoned int, err error) {
	entries, err := unsettledEntriesTo(tx, id, now)
	if err != nil {
		return 0, err
	}

	for _, entry := range entries {
		hasEnded := AsOf(entry, now).State != entry.State && CheckApprovable(entry, now) != nil
		if hasEnded {
			continue
		}

		entry.State = store.Expired
		entry.SettledAt = now
		entry.Abandoned = true
		entry.Reason = reason
		if err := tx.SaveOutbox(entry); err != nil {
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
func (n *Node) NotifyRevoked(
	ctx context.Context, id string, notice *profile.Manifest, now int64,
) (sent bool, err error) {
	var revocation store.Revocation
	var peer peers.Peer
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		revocation, _, err = tx.Revocation(id)
		if err != nil {
			return err
		}
		peer, err = n.peers.Load(tx, id, now)
		return err
	})
	if err != nil {
		return false, err
	}
	if len(revocation.Permit) == 0 || peer.State() != admission.Stranger {
		return false, nil
	}

	permit, err := peers.DecodePermit(revocation.Permit)
	if err != nil {
		return false, fault.Wrapf(fault.StorageFailed, err, "permit of %s", id)
	}
	peer, err = n.peers.Refresh(ctx, peer, now)
	if err != nil {
		return false, err
	}

	listsProfile := slices.Contains(peer.Agent.Profiles, descriptor.Profile{ID: notice.ID, Digest: notice.Digest})
	canNotify := listsProfile && permit.Verify(peer.Pin, id, n.id.ACEID(), now) == nil
	if canNotify {
		if err := n.postNotice(ctx, peer, permit, notice.Messages[0], now); err != nil {
			return false, err
		}
	}

	// The permit was kept only for the notice. Deleting it prevents a second one.
	err = n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		latest, _, err := tx.Revocation(id)
		if err != nil {
			return err
		}
		latest.Permit = nil
		return tx.SetRevocation(id, latest)
	})
	return canNotify, err
}

func (n *Node) postNotice(
	ctx context.Context, p peers.Peer, permit *admission.Permit, m *profile.Message, now int64,
) error {
	content := packet.Content{Type: m.Type, SchemaDigest: m.Digest, Body: wire.NewObject()}
	return n.postCore(ctx, p, p.Agent.Relays, content, permit, now)
}

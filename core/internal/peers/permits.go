package peers

import (
	"bytes"
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// HeldPermit returns the permit held from a peer, or nil unless it verifies under the
// peer's current pin. A permit signed by a superseded key is never presented
// (04#caching).
func (d *Directory) HeldPermit(tx *store.Tx, p Peer, now int64) (*admission.Permit, error) {
	permit, err := d.LoadPermit(tx, p.ID, store.PermitHeld)
	if err != nil || permit == nil || p.Pin == nil {
		return nil, err
	}
	if d.checked.Verify(permit.Raw(), p.Pin, p.ID, d.id.ACEID(), now) != nil {
		return nil, nil
	}
	return permit, nil
}

// HoldPermit stores a permit that was verified under pin, unless a newer valid one is held.
func (d *Directory) HoldPermit(tx *store.Tx, id string, pin *kel.State, permit *admission.Permit, now int64) error {
	valid, err := d.HeldPermit(tx, Peer{ID: id, Pin: pin}, now)
	if err != nil {
		return err
	}
	if valid != nil && valid.IssuedAt > permit.IssuedAt {
		return nil
	}

	stored, err := d.LoadPermit(tx, id, store.PermitHeld)
	if err != nil {
		return err
	}
	if err := noteHeld(tx, id, stored, permit, now); err != nil {
		return err
	}

	if valid == nil || !bytes.Equal(valid.Raw(), permit.Raw()) {
		news := NewPermit{Peer: id, First: stored == nil, Renews: valid != nil}
		if err := d.onNewPermit(tx, news, now); err != nil {
			return err
		}
	}
	return tx.SetPermit(id, store.PermitHeld, permitRow(permit))
}

// noteHeld logs a permit received from a peer. before is the permit that it replaces,
// or nil. An identical permit is not logged, because each of the peer's retries carries
// it again.
func noteHeld(tx *store.Tx, id string, before, permit *admission.Permit, now int64) error {
	if before != nil && bytes.Equal(before.Raw(), permit.Raw()) {
		return nil
	}
	return tx.AddAudit(store.Audit{At: now, Event: audit.PermitReceived, Peer: id, ExpiresAt: permit.ExpiresAt})
}

// IssuedPermit returns the newest permit issued to a peer and whether a renewal is due.
// It is due if less than PERMIT_RENEWAL_SECONDS remain or the permit does not verify
// under the current log (05#delivery-permits, Renewal).
func (d *Directory) IssuedPermit(tx *store.Tx, id string, now int64) (permit *admission.Permit, due bool, err error) {
	permit, err = d.LoadPermit(tx, id, store.PermitIssued)
	if err != nil || permit == nil {
		return nil, true, err
	}

	valid := d.checked.Verify(permit.Raw(), d.id.State(), d.id.ACEID(), id, now) == nil
	return permit, PermitDue(permit.ExpiresAt-now, valid), nil
}

// PermitDue reports whether an issued permit with the given remaining seconds needs renewal.
func PermitDue(remaining int64, valid bool) bool {
	return !valid || remaining < wire.PermitRenewalSeconds
}

// IssuePermit signs a permit for a peer. The caller calls [Directory.RecordIssued] after
// sending the packet that carries it.
func (d *Directory) IssuePermit(id string, now int64) (*admission.Permit, error) {
	return admission.IssuePermit(d.id, id, now, wire.MaxPermitLifetime)
}

// CommitIssued is [Directory.RecordIssued] in a transaction of its own. It ignores a nil permit.
func (d *Directory) CommitIssued(ctx context.Context, id string, permit *admission.Permit, now int64) error {
	if permit == nil {
		return nil
	}
	return d.store.Update(ctx, func(tx *store.Tx) error { return d.RecordIssued(tx, id, permit, now) })
}

// RecordIssued logs and saves a newly signed permit.
func (d *Directory) RecordIssued(tx *store.Tx, id string, permit *admission.Permit, now int64) error {
	earlier, _, err := tx.Permit(id, store.PermitIssued)
	if err != nil {
		return err
	}
	if err := noteIssued(tx, id, permit, now); err != nil {
		return err
	}

	keyIsNew := earlier.Delegation != "" && earlier.Delegation != d.Delegation()
	if keyIsNew {
		if err := d.onKeyAnnounced(tx, id, now); err != nil {
			return err
		}
	}
	return d.SaveIssued(tx, id, permit)
}

// noteIssued logs a permit issued to a peer. Call it before saving the permit.
func noteIssued(tx *store.Tx, id string, permit *admission.Permit, now int64) error {
	earlier, _, err := tx.Permit(id, store.PermitIssued)
	if err != nil {
		return err
	}

	event := audit.PermitIssued
	if earlier.Delegation != "" { // empty if there is no earlier permit or the contact was forgotten
		event = audit.PermitRenewed
	}
	return tx.AddAudit(store.Audit{At: now, Event: event, Peer: id, ExpiresAt: permit.ExpiresAt})
}

// SaveIssued records a permit signed under the current delegation as the newest
// one issued to a peer.
func (d *Directory) SaveIssued(tx *store.Tx, id string, permit *admission.Permit) error {
	kept := permitRow(permit)
	kept.Delegation = d.Delegation()
	return tx.SetPermit(id, store.PermitIssued, kept)
}

// Delegation returns the event hash of the identity's current delegation, or "". The
// seq would be ambiguous, because a recovery reuses it for another event
// (01#rotation-and-recovery).
func (d *Directory) Delegation() string {
	state := d.id.State()
	delegated := state.Delegated()
	if delegated == nil {
		return ""
	}
	return state.Events()[delegated.Seq].Hash
}

func permitRow(p *admission.Permit) store.Permit {
	return store.Permit{Raw: p.Raw(), IssuedAt: p.IssuedAt, ExpiresAt: p.ExpiresAt}
}

// LoadPermit returns a stored permit without verifying it, or nil.
func (d *Directory) LoadPermit(tx *store.Tx, id string, direction store.PermitDirection) (*admission.Permit, error) {
	kept, ok, err := tx.Permit(id, direction)
	if err != nil || !ok {
		return nil, err
	}

	permit, err := d.permits.read(string(direction)+" "+id, kept.Raw, DecodePermit)
	if err != nil {
		return nil, fault.Wrapf(fault.StorageFailed, err, "%s permit of %s", direction, id)
	}
	return permit, nil
}

// DecodePermit decodes the JSON text of a permit without verifying it.
func DecodePermit(raw []byte) (*admission.Permit, error) {
	v, err := parseJSON(raw)
	if err != nil {
		return nil, err
	}
	return admission.DecodePermit(v)
}

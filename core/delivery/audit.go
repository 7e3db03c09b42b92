package delivery

import (
	"bytes"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
)

// note adds an event about a peer to the audit log. tx is the transaction that makes
// the change.
func note(tx *store.Tx, event audit.Event, peer string, now int64) error {
	return tx.AddAudit(store.Audit{At: now, Event: event, Peer: peer})
}

// noteMessage is like note, for an event about a message.
func noteMessage(tx *store.Tx, event audit.Event, peer, messageID string, now int64) error {
	return tx.AddAudit(store.Audit{At: now, Event: event, Peer: peer, MessageID: messageID})
}

// refusals maps the outcomes of undelivered packets to audit events. A delivered packet
// has no audit row.
var refusals = map[Outcome]audit.Event{
	Dropped:     audit.MessageDropped,
	Rejected:    audit.MessageRejected,
	Duplicate:   audit.MessageDuplicate,
	Retry:       audit.MessageRetried,
	Quarantined: audit.MessageQuarantined,
}

// noteResult logs the outcome of a packet.
func noteResult(tx *store.Tx, r Result, now int64) error {
	return tx.AddAudit(store.Audit{At: now, Event: refusals[r.Outcome], Code: string(r.Code), Peer: r.From, MessageID: r.MessageID})
}

// pinEvents maps the changes of a pin to audit events.
var pinEvents = map[kel.Outcome]audit.Event{
	kel.Adopted:   audit.PinAdopted,
	kel.Extended:  audit.PinExtended,
	kel.Recovered: audit.PinRecovered,
}

// noteAdopted logs how a PublishedAgent changed a peer's pin, and whether the change
// voids the permit held from that peer.
func (n *Node) noteAdopted(tx *store.Tx, id string, before *kel.State, a adopted, now int64) error {
	event, changed := pinEvents[a.outcome]
	if !changed {
		return nil
	}
	if err := tx.AddAudit(store.Audit{At: now, Event: event, Peer: id, KELSeq: a.pin.Seq()}); err != nil {
		return err
	}
	held, err := n.heldPermit(tx, peer{id: id, pin: before}, now)
	if err != nil || held == nil || held.Verify(a.pin, id, n.id.ACEID(), now) == nil {
		return err
	}
	return tx.AddAudit(store.Audit{At: now, Event: audit.PermitVoided, Peer: id, ExpiresAt: held.ExpiresAt})
}

// noteConflict logs failure if it is a kel_conflict, and returns it. It uses a new
// transaction, because the one that failed was rolled back.
func (n *Node) noteConflict(ctx context.Context, id string, failure error, now int64) error {
	if !errors.Is(failure, fault.KELConflict) {
		return failure
	}
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		return tx.AddAudit(store.Audit{At: now, Event: audit.PinConflict, Code: string(fault.KELConflict), Peer: id})
	})
	if err != nil {
		return errors.Join(failure, err)
	}
	return failure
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

// noteUnsent logs that the receipt for a message failed permanently. A transient
// failure is not logged here, because the packet is fetched again.
func noteUnsent(tx *store.Tx, to, messageID string, failure error, now int64) error {
	return tx.AddAudit(store.Audit{At: now, Event: audit.ReceiptUnsent, Code: string(fault.CodeOf(failure)), Peer: to, MessageID: messageID})
}

// unsent records the failure of a receipt if it is permanent or a rate limit, and
// returns the failure.
func (n *Node) unsent(ctx context.Context, to, messageID string, failure error, now int64) error {
	if failure == nil || ctx.Err() != nil || isTransient(failure) && !IsRateLimit(failure) {
		return failure
	}
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		if IsRateLimit(failure) {
			return tx.SetRateLimited(to, now) // the next fetch may be made by another process
		}
		return noteUnsent(tx, to, messageID, failure, now)
	})
	if err != nil {
		return errors.Join(failure, err)
	}
	return failure
}

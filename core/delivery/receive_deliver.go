package delivery

import (
	"errors"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
)

// deliver runs steps 9 and 10 in tx. If it returns a stop, tx contains only changes
// that apply to every outcome: the prekey rules, the permit from the recovery data, and the
// end of the sender's absence.
func (in *incoming) deliver(tx *store.Tx) error {
	if err := in.holdAdmission(tx); err != nil {
		return err
	}
	if err := in.deduplicate(tx); err != nil { // 9
		return err
	}
	if err := in.n.noteReturn(tx, in.packet.From, in.now); err != nil {
		return err
	}
	if err := in.processContent(tx); err != nil { // 10
		return err
	}
	return in.cache.seen.commit(in.seen(), in.now)
}

// holdAdmission is 05#admission-recovery step 4. A valid permit in an authenticated
// sender's recovery data is stored like a renewal.
func (in *incoming) holdAdmission(tx *store.Tx) error {
	if in.candidate || in.recovery != nil || in.content.Admission == nil {
		return nil
	}
	permit, err := admission.VerifyPermit(in.content.Admission.Permit, in.state, in.packet.From, in.n.id.ACEID(), in.now)
	if err != nil {
		return nil
	}
	return in.n.peers.HoldPermit(tx, in.packet.From, in.state, permit, in.now)
}

// deduplicate is step 9.
func (in *incoming) deduplicate(tx *store.Tx) error {
	verdict, err := in.cache.seen.judge(in.seen())
	switch {
	case err != nil:
		return err
	case verdict == VerdictBeyondHorizon:
		return drop(fault.New(fault.ReplayHorizon, "packet.timestamp: at or below the horizon of the seen store"))
	case verdict == VerdictDuplicate:
		if in.accept, err = in.acceptedBefore(tx); err != nil {
			return err
		}
		return &stop{Duplicate, errSeen}
	case isCore(in.content.Type):
		return nil
	}
	// The seen store may have evicted a message that the owner has deleted.
	deleted, err := tx.WasDeleted(in.packet.From, in.packet.MessageID)
	if deleted {
		return &stop{Duplicate, errSeen}
	}
	return err
}

// acceptedBefore reports whether a duplicate is a contact request that was accepted but
// never answered: its sender is admitted and has not been issued a permit. That happens
// after a crash between the commit and the reply, and only the duplicate can then
// trigger the reply. An answered request is not answered again.
func (in *incoming) acceptedBefore(tx *store.Tx) (bool, error) {
	if in.content.Type != profile.ContactType || in.contact.Kind != admission.Request {
		return false, nil
	}
	return tx.ContactDueAPermit(in.packet.From, in.n.peers.Delegation())
}

// errSeen has no code, because a duplicate is not a failure.
var errSeen = errors.New("seen before")

// processContent is step 10.
func (in *incoming) processContent(tx *store.Tx) error {
	switch in.content.Type {
	case profile.ReceiptType:
		return in.processReceipt(tx)
	case profile.ContactType:
		return in.processContact(tx)
	case file.ID, fileoffer.ID, filepart.PartType, filepart.SyncType, filepart.CancelType:
		return in.processTransfer(tx)
	}
	if err := in.checkAccess(tx); err != nil {
		return err
	}
	return in.processMessage(tx)
}

// processMessage stores the delivery record. That also hands the message over, because
// the application reads the stored inbox. The profile rule commits in the same
// transaction, so a crash leaves nothing to complete.
func (in *incoming) processMessage(tx *store.Tx) error {
	if err := in.checkRepeated(tx); err != nil {
		return err
	}
	if err := in.checkRule(tx); err != nil {
		return err
	}
	m := store.Message{
		MessageID: in.packet.MessageID, Peer: in.packet.From, Type: in.content.Type, ThreadID: in.content.ThreadID,
		Body: in.content.Body.Canonical(), SentAt: in.packet.Timestamp, ReceivedAt: in.now,
	}
	if in.n.features.IsControl(m.Type) {
		return in.processControl(tx, m)
	}
	if err := in.checkDiscarded(tx, m); err != nil {
		return err
	}
	withheld, code, err := in.withholdsType(tx, in.content.Type)
	switch {
	case err != nil:
		return err
	case withheld:
		err = in.withhold(tx, m, code)
	default:
		err = in.handOver(tx, m)
	}
	if err != nil {
		return err
	}
	return in.commitRule(tx)
}

// checkRepeated recognises a stored text that is retried for longer than the seen store
// remembers it. A retry never encrypts to a peer prekey.
func (in *incoming) checkRepeated(tx *store.Tx) error {
	if in.peerKey || in.content.Type != profile.TextType {
		return nil
	}
	stored, err := in.isStored(tx)
	if stored {
		return &stop{Duplicate, errSeen}
	}
	return err
}

// isStored reports whether the message is in the inbox or in quarantine.
func (in *incoming) isStored(tx *store.Tx) (bool, error) {
	if has, err := tx.HasMessage(in.packet.From, in.packet.MessageID); err != nil || has {
		return has, err
	}
	return tx.HasWithheld(in.packet.From, in.packet.MessageID)
}

// handOver adds a message to the inbox, or returns a hold if the inbox is full.
func (in *incoming) handOver(tx *store.Tx, m store.Message) error {
	if err := in.reserveRoom(tx); err != nil {
		return err
	}
	if err := in.n.addMessage(tx, m, in.content.Body, in.now); err != nil {
		return in.refuseMessage(tx, m, err)
	}
	in.result.Message = &m
	return nil
}

// receiptTarget returns the outbox entry that a receipt answers, or a zero entry. It
// also reports whether the same receipt was already applied.
func (in *incoming) receiptTarget(tx *store.Tx) (e store.OutboxEntry, applied bool, err error) {
	e, ok, err := tx.Outbox(in.receipt.MessageID)
	if err != nil || !ok || e.Peer != in.packet.From {
		return store.OutboxEntry{}, false, err
	}
	applied, err = tx.ReceiptApplied(e.MessageID, in.receipt.Outcome, in.receipt.Prekey)
	return e, applied, err
}

// processReceipt stores a renewed permit and applies the receipt to its message
// (06#outbox-sender). A receipt for an unknown message is ignored.
func (in *incoming) processReceipt(tx *store.Tx) error {
	if in.permit != nil {
		if err := in.n.peers.HoldPermit(tx, in.packet.From, in.state, in.permit, in.now); err != nil {
			return err
		}
	}
	e, applied, err := in.receiptTarget(tx)
	switch {
	case err != nil || applied:
		return err
	case e.MessageID == "":
		return in.processFlightReceipt(tx)
	case isIncomplete(e, in.receipt):
		return in.processIncomplete(tx, e)
	case isOfferAnswer(tx, e, in.receipt):
		return in.processOfferAnswer(tx, e)
	}
	effect := applyReceipt(&e, in.receipt, in.current, in.now)
	if !effect.applied {
		return in.noteContradiction(tx, e)
	}
	if effect.dropHeld {
		if _, err := peers.DropHeldPrekey(tx, e.Peer, in.receipt.Prekey); err != nil {
			return err
		}
	}
	if e.State == store.Pending {
		missed := store.Audit{At: in.now, Event: audit.ReceiptUnknownPrekey, Code: in.receipt.Code, Peer: e.Peer, MessageID: e.MessageID}
		if err := tx.AddAudit(missed); err != nil {
			return err
		}
	} else if e.Control {
		in.n.features.WantTurn()
	} else {
		in.result.Receipt = &ReceiptEvent{From: in.packet.From, Body: in.receipt, At: in.now, Entry: e}
	}
	if err := tx.SetReceiptApplied(e.MessageID, in.receipt.Outcome, in.receipt.Prekey); err != nil {
		return err
	}
	if effect.commit {
		if err := in.n.commitSent(tx, e, in.now); err != nil {
			return err
		}
		in.n.markIfLate(&e, in.packet.Timestamp)
	}
	if err := tx.SaveOutbox(e); err != nil {
		return err
	}
	if err := in.noteUndecrypted(tx, e); err != nil {
		return err
	}
	return in.n.retractLate(tx, e, in.now)
}

// noteContradiction logs a "delivered" receipt for a message that the peer had
// rejected. The peer does not remember rejections (06#receive-pipeline step 10), so it
// may accept a retry that was in flight. The first receipt stands here
// (06#outbox-sender). The two sides of a thread then disagree, and only their owners
// can fix that.
func (in *incoming) noteContradiction(tx *store.Tx, e store.OutboxEntry) error {
	if e.State != store.Rejected || e.RemoteCode == "" || in.receipt.Outcome != OutcomeDelivered {
		return nil
	}
	return noteMessage(tx, audit.MessageContradicted, e.Peer, e.MessageID, in.now)
}

// noteUndecrypted records a message that a receipt has just settled, if it is to be sent again.
func (in *incoming) noteUndecrypted(tx *store.Tx, e store.OutboxEntry) error {
	if !in.n.mayResend(e) {
		return nil
	}
	p, err := in.n.peers.Load(tx, e.Peer, in.now)
	if err != nil || p.Agent == nil {
		return err
	}
	in.n.resendChecks.Add(e.Peer, in.now) // the receipt has caused a lookup
	return tx.AddUndecrypted(e.MessageID, p.Agent.IssuedAt, maxResends)
}

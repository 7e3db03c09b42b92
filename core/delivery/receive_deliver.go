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
	if err := in.deduplicate(tx); err != nil { // step 9
		return err
	}

	if err := in.n.noteReturn(tx, in.packet.From, in.now); err != nil {
		return err
	}
	if err := in.processContent(tx); err != nil { // step 10
		return err
	}
	return in.cache.seen.commit(in.seen(), in.now)
}

// holdAdmission is 05#admission-recovery step 4. A valid permit in an authenticated
// sender's recovery data is stored like a renewal.
func (in *incoming) holdAdmission(tx *store.Tx) error {
	authenticatedByPin := !in.candidate && in.recovery == nil
	if !authenticatedByPin || in.content.Admission == nil {
		return nil
	}

	from := in.packet.From
	permit, err := admission.VerifyPermit(in.content.Admission.Permit, in.state, from, in.n.id.ACEID(), in.now)
	if err != nil {
		return nil // an invalid permit does not affect the message
	}
	return in.n.peers.HoldPermit(tx, from, in.state, permit, in.now)
}

// deduplicate is step 9. It stops a packet that was seen before, or is too old to tell.
func (in *incoming) deduplicate(tx *store.Tx) error {
	verdict, err := in.cache.seen.judge(in.seen())
	if err != nil {
		return err
	}

	switch verdict {
	case VerdictBeyondHorizon:
		return drop(fault.New(fault.ReplayHorizon, "packet.timestamp: at or below the horizon of the seen store"))
	case VerdictDuplicate:
		in.accept, err = in.acceptedBefore(tx)
		if err != nil {
			return err
		}
		return &stop{Duplicate, errSeen}
	}
	if isCore(in.content.Type) {
		return nil
	}

	// The seen store may have evicted a message that the owner has deleted.
	deleted, err := tx.WasDeleted(in.packet.From, in.packet.MessageID)
	if err != nil {
		return err
	}
	if deleted {
		return &stop{Duplicate, errSeen}
	}
	return nil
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

// processContent is step 10. It applies the content according to its type.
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
	if err := in.checkDeadline(tx); err != nil {
		return err
	}
	if err := in.checkRule(tx); err != nil {
		return err
	}

	message := store.Message{
		MessageID:  in.packet.MessageID,
		Peer:       in.packet.From,
		Type:       in.content.Type,
		ThreadID:   in.content.ThreadID,
		Body:       in.content.Body.Canonical(),
		SentAt:     in.packet.Timestamp,
		ReceivedAt: in.now,
		WrittenAt:  in.times.WrittenAt,
		ValidUntil: in.times.ValidUntil,
	}
	if in.n.features.IsControl(message.Type) {
		return in.processControl(tx, message)
	}

	if err := in.checkDiscarded(tx, message); err != nil {
		return err
	}
	if err := in.storeMessage(tx, message); err != nil {
		return err
	}
	return in.commitRule(tx)
}

// storeMessage puts a message into the inbox, or into quarantine if the policy denies it.
func (in *incoming) storeMessage(tx *store.Tx, message store.Message) error {
	withheld, code, err := in.withholdsType(tx, message.Type)
	if err != nil {
		return err
	}

	if withheld {
		return in.withhold(tx, message, code)
	}
	return in.handOver(tx, message)
}

// checkRepeated recognises a stored text that is retried for longer than the seen store
// remembers it. A retry never encrypts to a peer prekey.
func (in *incoming) checkRepeated(tx *store.Tx) error {
	if in.peerKey || in.content.Type != profile.TextType {
		return nil
	}

	stored, err := in.isStored(tx)
	if err != nil {
		return err
	}
	if stored {
		return &stop{Duplicate, errSeen}
	}
	return nil
}

// isStored reports whether the message is in the inbox or in quarantine.
func (in *incoming) isStored(tx *store.Tx) (bool, error) {
	inInbox, err := tx.HasMessage(in.packet.From, in.packet.MessageID)
	if err != nil {
		return false, err
	}
	if inInbox {
		return true, nil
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
func (in *incoming) receiptTarget(tx *store.Tx) (entry store.OutboxEntry, applied bool, err error) {
	entry, found, err := tx.Outbox(in.receipt.MessageID)
	if err != nil {
		return store.OutboxEntry{}, false, err
	}
	if !found || entry.Peer != in.packet.From {
		return store.OutboxEntry{}, false, nil
	}

	applied, err = tx.ReceiptApplied(entry.MessageID, in.receipt.Outcome, in.receipt.Prekey)
	return entry, applied, err
}

// processReceipt stores a renewed permit and applies the receipt to its message
// (06#outbox-sender). A receipt for an unknown message is ignored.
func (in *incoming) processReceipt(tx *store.Tx) error {
	if in.permit != nil {
		if err := in.n.peers.HoldPermit(tx, in.packet.From, in.state, in.permit, in.now); err != nil {
			return err
		}
	}

	entry, applied, err := in.receiptTarget(tx)
	if err != nil || applied {
		return err
	}

	switch {
	case entry.MessageID == "": // the receipt may answer a part of a file
		return in.processFlightReceipt(tx)
	case isIncomplete(entry, in.receipt):
		return in.processIncomplete(tx, entry)
	case isOfferAnswer(tx, entry, in.receipt):
		return in.processOfferAnswer(tx, entry)
	}
	return in.processMessageReceipt(tx, entry)
}

// processMessageReceipt applies a receipt to its outbox entry, and stores the effects.
func (in *incoming) processMessageReceipt(tx *store.Tx, entry store.OutboxEntry) error {
	effect := applyReceipt(&entry, in.receipt, in.current, in.now)
	if !effect.applied {
		return in.noteContradiction(tx, entry)
	}
	if effect.dropHeld {
		if _, err := peers.DropHeldPrekey(tx, entry.Peer, in.receipt.Prekey); err != nil {
			return err
		}
	}

	if err := in.reportReceipt(tx, entry); err != nil {
		return err
	}
	if err := tx.SetReceiptApplied(entry.MessageID, in.receipt.Outcome, in.receipt.Prekey); err != nil {
		return err
	}

	if effect.commit {
		if err := in.n.commitSent(tx, entry, in.now); err != nil {
			return err
		}
		in.n.markIfLate(&entry, in.packet.Timestamp)
	}
	if err := tx.SaveOutbox(entry); err != nil {
		return err
	}

	if err := in.noteUndecrypted(tx, entry); err != nil {
		return err
	}
	return in.n.retractLate(tx, entry, in.now)
}

// reportReceipt reports an applied receipt to the audit log, the features or the caller.
func (in *incoming) reportReceipt(tx *store.Tx, entry store.OutboxEntry) error {
	switch {
	case entry.State == store.Pending: // the peer lacked the prekey, so the message will be retried
		return tx.AddAudit(store.Audit{
			At:        in.now,
			Event:     audit.ReceiptUnknownPrekey,
			Code:      in.receipt.Code,
			Peer:      entry.Peer,
			MessageID: entry.MessageID,
		})
	case entry.Control:
		in.n.features.WantTurn()
	default:
		in.result.Receipt = &ReceiptEvent{From: in.packet.From, Body: in.receipt, At: in.now, Entry: entry}
	}
	return nil
}

// noteContradiction logs a "delivered" receipt for a message that the peer had
// rejected. The peer does not remember rejections (06#receive-pipeline step 10), so it
// may accept a retry that was in flight. The first receipt stands here
// (06#outbox-sender). The two sides of a thread then disagree, and only their owners
// can fix that.
func (in *incoming) noteContradiction(tx *store.Tx, entry store.OutboxEntry) error {
	rejectedByPeer := entry.State == store.Rejected && entry.RemoteCode != ""
	if !rejectedByPeer || in.receipt.Outcome != OutcomeDelivered {
		return nil
	}
	return noteMessage(tx, audit.MessageContradicted, entry.Peer, entry.MessageID, in.now)
}

// noteUndecrypted records a message that the peer could not decrypt, if it may be sent again.
func (in *incoming) noteUndecrypted(tx *store.Tx, entry store.OutboxEntry) error {
	if !in.n.mayResend(entry) {
		return nil
	}

	peer, err := in.n.peers.Load(tx, entry.Peer, in.now)
	if err != nil {
		return err
	}
	if peer.Agent == nil {
		return nil
	}

	in.n.resendChecks.Add(entry.Peer, in.now) // the receipt has caused a lookup
	return tx.AddUndecrypted(entry.MessageID, peer.Agent.IssuedAt, maxResends)
}

package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
)

// ReceiptEvent reports a receipt that settled a message.
type ReceiptEvent struct {
	From string
	Body *ReceiptBody
	At   int64
	// Entry is the message's entry after the receipt was applied.
	Entry store.OutboxEntry
}

// receiptEffect describes the effect of a receipt on an outbox entry.
type receiptEffect struct {
	applied  bool // false if the receipt is ignored
	commit   bool // the message was delivered, so its profile rule must commit
	dropHeld bool // the held peer prekey that the receipt names must be dropped
}

// asksForDescriptor reports whether applying a receipt requires the peer's current
// published prekey. It does for an unknown_prekey rejection of the latest attempt, if
// that attempt used a published prekey (06#outbox-sender).
func asksForDescriptor(e store.OutboxEntry, b *ReceiptBody) bool {
	return isPrekeyMiss(b) && isForLatestAttempt(e, b) && !e.PrekeyIsPeer
}

func isPrekeyMiss(b *ReceiptBody) bool { return b.Code == string(fault.UnknownPrekey) }

// isForLatestAttempt reports whether an unknown_prekey receipt answers the latest
// attempt of a pending message. Any other such receipt is late or replayed.
func isForLatestAttempt(e store.OutboxEntry, b *ReceiptBody) bool {
	return e.State == store.Pending && e.Prekey != "" && b.Prekey == e.Prekey
}

// applyReceipt applies a new receipt to the entry it answers (06#outbox-sender).
// currentPrekey is the ID of the peer's published prekey after a refresh, or "" if the
// refresh failed or was not needed.
func applyReceipt(entry *store.OutboxEntry, receipt *ReceiptBody, currentPrekey string, now int64) receiptEffect {
	expire(entry, now)
	awaitsReceipt := entry.State == store.Pending || entry.State == store.Expired
	if !awaitsReceipt {
		return receiptEffect{}
	}

	// A rejection with unknown_prekey is final only if no other prekey is left to try.
	if isPrekeyMiss(receipt) {
		switch {
		case !isForLatestAttempt(*entry, receipt):
			return receiptEffect{}
		case entry.PrekeyIsPeer:
			retryNow(entry, now)
			return receiptEffect{applied: true, dropHeld: true}
		case currentPrekey == "":
			// The refresh failed. An early retry would use the same prekey.
			return receiptEffect{applied: true}
		case currentPrekey != receipt.Prekey:
			retryNow(entry, now)
			return receiptEffect{applied: true}
		case entry.Type == file.ID:
			// An old installation of the peer may have answered; see outbox_resend.go. A rejected
			// file would lose its content, so it stays on the retry schedule until it expires.
			return receiptEffect{applied: true}
		}
	}

	entry.State = receipt.Outcome
	entry.SettledAt = now
	entry.RemoteCode = receipt.Code
	if entry.Reason == ReasonRelayFull { // an earlier attempt has arrived
		entry.Reason = ""
	}
	return receiptEffect{applied: true, commit: receipt.Outcome == OutcomeDelivered}
}

// retryNow makes a message due because its next attempt will use another prekey.
// If the latest attempt failed, its delay stays: it may be a relay's Retry-After.
func retryNow(e *store.OutboxEntry, now int64) {
	if e.LastError == "" {
		e.NextAttemptAt = min(e.NextAttemptAt, now)
	}
}

package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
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
// current is the ID of the peer's published prekey after a refresh, or "" if the
// refresh failed or was not needed.
func applyReceipt(e *store.OutboxEntry, b *ReceiptBody, current string, now int64) receiptEffect {
	expire(e, now)
	if e.State != store.Pending && e.State != store.Expired {
		return receiptEffect{}
	}
	if isPrekeyMiss(b) {
		switch {
		case !isForLatestAttempt(*e, b):
			return receiptEffect{}
		case e.PrekeyIsPeer:
			retryNow(e, now)
			return receiptEffect{applied: true, dropHeld: true}
		case current == "":
			// The refresh failed. An early retry would use the same prekey.
			return receiptEffect{applied: true}
		case current != b.Prekey:
			retryNow(e, now)
			return receiptEffect{applied: true}
		}
	}
	e.State, e.SettledAt, e.RemoteCode = b.Outcome, now, b.Code
	if e.Reason == ReasonRelayFull { // an earlier attempt has arrived
		e.Reason = ""
	}
	return receiptEffect{applied: true, commit: b.Outcome == OutcomeDelivered}
}

// retryNow makes a message due because its next attempt will use another prekey.
// If the latest attempt failed, its delay stays: it may be a relay's Retry-After.
func retryNow(e *store.OutboxEntry, now int64) {
	if e.LastError == "" {
		e.NextAttemptAt = min(e.NextAttemptAt, now)
	}
}

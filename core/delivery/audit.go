package delivery

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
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
	return tx.AddAudit(store.Audit{
		At:        now,
		Event:     refusals[r.Outcome],
		Code:      string(r.Code),
		Peer:      r.From,
		MessageID: r.MessageID,
	})
}

// noteUnsent logs that the receipt for a message failed permanently. A transient
// failure is not logged here, because the packet is fetched again.
func noteUnsent(tx *store.Tx, to, messageID string, failure error, now int64) error {
	return tx.AddAudit(store.Audit{
		At:        now,
		Event:     audit.ReceiptUnsent,
		Code:      string(fault.CodeOf(failure)),
		Peer:      to,
		MessageID: messageID,
	})
}

// unsent records the failure of a receipt if it is permanent or a rate limit, and
// returns the failure.
func (n *Node) unsent(ctx context.Context, to, messageID string, failure error, now int64) error {
	if failure == nil || ctx.Err() != nil {
		return failure
	}
	if isTransient(failure) && !IsRateLimit(failure) {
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

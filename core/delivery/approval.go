package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Approve queues a message that is awaiting the owner's approval. The message joins the
// end of the outbox with now as its creation time, so profile rules see it as later
// than the messages queued meanwhile. It must pass the checks for a new message
// (06#outbox-sender, 08#sender-state-and-busy-threads). Its retries end
// OFFLINE_WINDOW_SECONDS after its first attempt, as usual. A message that is already
// approved is returned unchanged.
//
// Codes: invalid_argument if the message is unknown, is not awaiting approval or was
// abandoned, as in a restored backup; and those of [Node.Enqueue], which leave it
// awaiting approval.
func (n *Node) Approve(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	err = n.decide(ctx, messageID, func(tx *store.Tx, e *store.OutboxEntry) error {
		if e.HeldAt > 0 && !e.Abandoned && e.Reason != ReasonDenied && e.Reason != ReasonApprovalExpired && e.Reason != ReasonWithdrawn && e.State != store.PendingApproval {
			entry = *e
			return nil
		}
		if e.State != store.PendingApproval {
			return fault.New(fault.InvalidArgument, "message %s is not waiting for approval", e.MessageID)
		}
		if now >= e.HeldUntil { // ExpireDue records the expiry
			return fault.New(fault.InvalidArgument, "the approval period of message %s has expired", e.MessageID)
		}
		content, err := StoredContent(*e)
		if err != nil {
			return err
		}
		e.State, e.CreatedAt, e.NextAttemptAt = store.Pending, now, now
		if err := n.mayEnqueue(tx, *e, content.Body, now); err != nil {
			return err
		}
		if err := noteMessage(tx, audit.ApprovalGranted, e.Peer, e.MessageID, now); err != nil {
			return err
		}
		entry = *e
		return tx.Requeue(e.MessageID, now)
	})
	return entry, err
}

// Deny rejects a message that is awaiting approval, with the reason denied_by_owner.
// The message is never sent. A message that is already denied is returned unchanged.
//
// Code: invalid_argument if the message is unknown or is not awaiting approval.
func (n *Node) Deny(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	err = n.decide(ctx, messageID, func(tx *store.Tx, e *store.OutboxEntry) error {
		denied, err := deny(tx, e, now)
		if err != nil {
			return err
		}
		if !denied && e.Reason != ReasonDenied {
			return fault.New(fault.InvalidArgument, "message %s is not waiting for approval", e.MessageID)
		}
		entry = *e
		return nil
	})
	return entry, err
}

// AbandonAsAgent is [Node.Abandon] for a caller that may not decide for the owner. A
// held message is rejected with [ReasonWithdrawn].
func (n *Node) AbandonAsAgent(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	err = n.decide(ctx, messageID, func(tx *store.Tx, e *store.OutboxEntry) (err error) {
		if AsOf(*e, now).State == store.PendingApproval {
			e.State, e.SettledAt, e.Reason = store.Rejected, now, ReasonWithdrawn
			err = noteMessage(tx, audit.ApprovalWithdrawn, e.Peer, e.MessageID, now)
		} else {
			abandon(e, now)
		}
		entry = *e
		return err
	})
	return entry, err
}

// decide applies a decision to an entry and saves the entry, in one transaction.
func (n *Node) decide(ctx context.Context, messageID string, decide func(*store.Tx, *store.OutboxEntry) error) error {
	return n.store.Update(ctx, func(tx *store.Tx) error {
		entry, err := findEntry(tx, messageID)
		if err != nil {
			return err
		}
		if err := decide(tx, &entry); err != nil {
			return err
		}
		return tx.SaveOutbox(entry)
	})
}

// deny rejects an entry if it is awaiting approval, and reports whether it did.
func deny(tx *store.Tx, e *store.OutboxEntry, now int64) (denied bool, err error) {
	if e.State != store.PendingApproval {
		return false, nil
	}
	e.State, e.SettledAt, e.Reason = store.Rejected, now, ReasonDenied
	return true, noteMessage(tx, audit.ApprovalDenied, e.Peer, e.MessageID, now)
}

// expireApproval rejects an entry whose approval period has expired.
func expireApproval(e *store.OutboxEntry, now int64) {
	if e.State == store.PendingApproval && now >= e.HeldUntil {
		e.State, e.SettledAt, e.Reason = store.Rejected, e.HeldUntil, ReasonApprovalExpired
	}
}

// rejectOverdue rejects and saves all entries whose approval period has expired.
func rejectOverdue(tx *store.Tx, now int64) error {
	overdue, err := tx.OutboxHeld(now)
	if err != nil {
		return err
	}
	for _, e := range overdue {
		expireApproval(&e, now)
		if err := noteMessage(tx, audit.ApprovalExpired, e.Peer, e.MessageID, now); err != nil {
			return err
		}
		if err := tx.SaveOutbox(e); err != nil {
			return err
		}
	}
	return nil
}

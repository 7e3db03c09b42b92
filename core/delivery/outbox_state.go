package delivery

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

// Local reasons recorded in an outbox entry. They are not protocol codes, and peers
// never see them.
const (
	ReasonNoIdentity      = "identity_unusable"  // the message waits for a valid signing key
	ReasonBlocked         = "peer_blocked"       // the message waits until the owner unblocks the peer
	ReasonNoPermit        = "permit_missing"     // the message waits for a valid permit
	ReasonClock           = "clock_refused"      // the message waits: the peer's relay and ours refuse the local clock
	ReasonRelayFull       = "relay_full"         // the message waits until the disk of the peer's relay has room
	ReasonOverBudget      = "over_budget"        // the message awaits approval because the policy's budget is used up
	ReasonSecret          = "secret_found"       // the message awaits approval because it contains a secret
	ReasonDenied          = "denied_by_owner"    // rejected: the owner denied it
	ReasonApprovalExpired = "approval_expired"   // rejected: the owner did not decide in time
	ReasonWithdrawn       = "withdrawn_by_agent" // rejected: withdrawn before the owner decided
	ReasonRevoked         = "contact_revoked"    // abandoned: the owner revoked the contact
	ReasonRevokedByPeer   = "revoked_by_peer"    // abandoned: the peer revoked the contact
	ReasonArrivedLate     = "arrived_late"       // delivered: it had expired, so its profile retracts it
)

// The retry schedule of 06#outbox-sender, in seconds.
const (
	firstDelay = 60
	maxDelay   = store.LongestDelay
	// clockDelay follows an attempt that is not counted because the clock was refused.
	// If the clock was far behind, correcting it ends the delay.
	clockDelay = 600
)

// retryDelay is the delay after attempt n, min(60 · 2^(n-1), 3600) seconds.
func retryDelay(n int) int64 {
	return backoff.Delay[int64](n, firstDelay, maxDelay)
}

// nextDelay returns the delay after attempt n. After a transient failure, it is at
// least the relay's Retry-After (07#errors).
func nextDelay(n int, failure error) int64 {
	refusal, ok := errors.AsType[*fault.Error](failure)
	if !ok || !refusal.Code.Retryable() {
		return retryDelay(n)
	}

	retryAfter := min(refusal.RetryAfter, wire.OfflineWindowSeconds)
	return max(retryDelay(n), retryAfter)
}

// ExpiresAt is when retries of an entry end: at its deadline, or else
// OFFLINE_WINDOW_SECONDS after its first attempt. For a file, the first attempt to move its
// content counts too. It is 0 while the entry has neither.
func ExpiresAt(e store.OutboxEntry) int64 {
	switch {
	case e.Deadline != 0:
		return e.Deadline
	case hasStarted(e):
		return e.FirstAttemptAt + wire.OfflineWindowSeconds
	default:
		return 0
	}
}

func hasStarted(e store.OutboxEntry) bool { return e.Attempts > 0 || e.FirstAttemptAt != 0 }

// expire marks a pending entry as expired if its retries have ended, and reports whether it did.
func expire(entry *store.OutboxEntry, now int64) bool {
	// A first attempt that is dated before the entry's creation must not shorten the retries.
	clockWasBehind := hasStarted(*entry) && entry.FirstAttemptAt < entry.CreatedAt
	if clockWasBehind && entry.CreatedAt <= now {
		entry.FirstAttemptAt = entry.CreatedAt
	}

	expiresAt := ExpiresAt(*entry)
	isOverdue := expiresAt != 0 && now >= expiresAt
	if entry.State != store.Pending || !isOverdue {
		return false
	}

	entry.State = store.Expired
	entry.SettledAt = expiresAt
	if entry.Attempts == 0 { // a file that is retried gets a new window
		entry.FirstAttemptAt = 0
	}
	return true
}

// AsOf returns an entry as it is at now: an overdue entry is expired or rejected even
// if the store does not say so yet. Read-only callers do not save that state, because
// their clock may be wrong.
func AsOf(e store.OutboxEntry, now int64) store.OutboxEntry {
	expire(&e, now)
	expireApproval(&e, now)
	return e
}

// MayDelete reports whether an entry may be deleted at now: a delivered or
// rejected one at any time, an expired one OFFLINE_WINDOW_SECONDS later.
func MayDelete(e store.OutboxEntry, now int64) bool {
	switch e.State {
	case store.Delivered, store.Rejected:
		return true
	case store.Expired:
		return now-e.SettledAt >= wire.OfflineWindowSeconds
	}
	return false
}

// Abandon stops the retries of a pending entry and marks it as expired
// (06#outbox-sender). An entry awaiting approval is denied instead. An expired file
// loses its copy. An entry that a backup has stopped can no longer be revived.
//
// Code: invalid_argument for an unknown message.
func (n *Node) Abandon(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	return n.decide(ctx, messageID, func(tx *store.Tx, e *store.OutboxEntry) error {
		denied, err := deny(tx, e, now)
		if err != nil {
			return err
		}

		stoppedByRestore := e.State == store.Expired && e.Restored
		if stoppedByRestore {
			e.Abandoned = true
			e.Restored = false
			e.LastError = ""
		} else if !denied {
			abandon(e, now)
		}
		if err := tx.SaveOutbox(*e); err != nil {
			return err
		}

		if err := n.reportStop(tx, *e, now); err != nil {
			return err
		}
		if err := tx.DropUndecrypted(e.MessageID); err != nil {
			return err
		}
		return tx.CancelExpiredFile(e.MessageID)
	})
}

// abandon marks a pending entry as abandoned, and reports whether it did. An overdue
// entry expires instead.
func abandon(entry *store.OutboxEntry, now int64) bool {
	expire(entry, now)
	if entry.State != store.Pending {
		return false
	}

	entry.State = store.Expired
	entry.SettledAt = now
	entry.Abandoned = true
	return true
}

// ExpireDue expires overdue entries and rejects those whose approval period has
// expired. It also makes due the entries that were postponed by a clock running ahead.
// The caller must have checked the clock; see [Node.EndsByNow].
func (n *Node) ExpireDue(ctx context.Context, now int64) error {
	return n.store.Update(ctx, func(tx *store.Tx) error {
		expiring, err := overdue(tx, now)
		if err != nil {
			return err
		}

		for _, entry := range expiring {
			expire(&entry, now)
			if err := tx.SaveOutbox(entry); err != nil {
				return err
			}
		}

		if err := tx.RecallOutbox(now); err != nil {
			return err
		}
		if err := n.replaceProbes(tx, now); err != nil {
			return err
		}
		return rejectOverdue(tx, now)
	})
}

// EndsByNow reports whether ExpireDue would expire or reject any entry. Code:
// storage_failed.
func (n *Node) EndsByNow(ctx context.Context, now int64) (ends bool, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		expiring, err := overdue(tx, now)
		if err != nil {
			return err
		}
		unapproved, err := tx.OutboxHeld(now)
		if err != nil {
			return err
		}

		ends = len(expiring) > 0 || len(unapproved) > 0
		return nil
	})
	return ends, err
}

// overdue returns the pending entries whose retries have ended.
func overdue(tx *store.Tx, now int64) ([]store.OutboxEntry, error) {
	startedBy := now - wire.OfflineWindowSeconds
	pastWindow, err := tx.OutboxStarted(startedBy)
	if err != nil {
		return nil, err
	}

	unfinishedFiles, err := tx.Uploads().StartedUnattempted(startedBy)
	if err != nil {
		return nil, err
	}

	pastDeadline, err := tx.OutboxPastDeadline(now)
	if err != nil {
		return nil, err
	}
	return slices.Concat(pastWindow, unfinishedFiles, pastDeadline), nil
}

// findEntry returns a message's outbox entry. Code: invalid_argument if there is none.
func findEntry(tx *store.Tx, messageID string) (store.OutboxEntry, error) {
	entry, found, err := tx.Outbox(messageID)
	if err != nil {
		return entry, err
	}
	if !found {
		return entry, fault.New(fault.InvalidArgument, "no message %.80q in the outbox", messageID)
	}
	return entry, nil
}

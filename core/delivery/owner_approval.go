package delivery

import (
	"bytes"
	"context"
	"errors"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// Approve queues a message that is awaiting the owner's approval. The message joins the
// end of the outbox with now as its creation time, so profile rules see it as later
// than the messages queued meanwhile. It must pass the checks for a new message
// (06#outbox-sender, 08#sender-state-and-busy-threads). Its retries end
// OFFLINE_WINDOW_SECONDS after its first attempt, as usual. A message that is already
// approved is returned unchanged. The approval period may have expired; see [CheckApprovable].
//
// Codes: invalid_argument if the message is unknown, is not awaiting approval or was
// abandoned, as in a restored backup; and those of [Node.Enqueue], which leave it
// awaiting approval.
func (n *Node) Approve(ctx context.Context, messageID string, now int64) (store.OutboxEntry, error) {
	return n.ApproveEdited(ctx, messageID, wire.Value{}, now)
}

// ApproveEdited is [Node.Approve] that first replaces the message's body, unless body
// is null. The message is changed only if it is approved.
//
// Codes: those of Approve; with a body, also invalid_body, and invalid_argument for a
// file or a message that is already approved.
func (n *Node) ApproveEdited(
	ctx context.Context, messageID string, body wire.Value, now int64,
) (entry store.OutboxEntry, err error) {
	edited := body.Kind() != wire.Null
	isFirstCopy := true
	var peer string // for the audit row of a denial

	entry, err = n.decide(ctx, messageID, func(tx *store.Tx, e *store.OutboxEntry) error {
		if !edited && wasApproved(*e) {
			return nil
		}
		if err := CheckApprovable(*e, now); err != nil {
			return err
		}

		// Later copies of a post would fail this check, because the first one is queued by then.
		if edited && isFirstCopy {
			if err := checkNotSent(tx, *e); err != nil {
				return err
			}
		}
		isFirstCopy = false

		peer = e.Peer
		return n.approveEntry(tx, e, body, now)
	})
	return entry, n.noteDenial(ctx, peer, err, now)
}

// wasApproved reports whether the owner has approved a held entry, and nobody has abandoned it since.
func wasApproved(entry store.OutboxEntry) bool {
	switch entry.Reason {
	case ReasonDenied, ReasonApprovalExpired, ReasonWithdrawn:
		return false
	}

	wasHeld := entry.HeldAt > 0
	return wasHeld && entry.State != store.PendingApproval && !entry.Abandoned
}

// approveEntry approves one held entry. It replaces the entry's body unless body is null.
func (n *Node) approveEntry(tx *store.Tx, entry *store.OutboxEntry, body wire.Value, now int64) error {
	if err := n.refuseDenied(tx, *entry); err != nil {
		return err
	}
	if err := n.features.Decide(tx, subjectOf(*entry), feature.Approve, now); err != nil {
		return err
	}

	periodHasExpired := entry.State == store.Rejected
	if periodHasExpired {
		if err := n.reopenFile(tx, *entry); err != nil {
			return err
		}

		// The store's trigger reports only the approval of an entry that is still waiting.
		news := store.News{At: now, Kind: store.NewsApproved, Peer: entry.Peer, MessageID: entry.MessageID}
		if err := tx.AddNews(news); err != nil {
			return err
		}
	}

	if body.Kind() != wire.Null {
		if err := n.edit(tx, entry, body, now); err != nil {
			return err
		}
	}
	return n.queueApproved(tx, entry, now)
}

// queueApproved moves an approved entry to the end of the outbox, if it passes the checks of a
// new message.
func (n *Node) queueApproved(tx *store.Tx, entry *store.OutboxEntry, now int64) error {
	content, err := StoredContent(*entry)
	if err != nil {
		return err
	}

	entry.State = store.Pending
	entry.Reason = ""
	entry.CreatedAt = now
	entry.NextAttemptAt = now
	entry.SettledAt = 0
	if !n.isLocal(*entry) {
		if err := n.mayEnqueue(tx, *entry, content.Body, now); err != nil {
			return err
		}
	}

	if err := noteMessage(tx, audit.ApprovalGranted, entry.Peer, entry.MessageID, now); err != nil {
		return err
	}
	if err := n.count(tx, subjectOf(*entry), false, now); err != nil {
		return err
	}

	if err := tx.Requeue(entry.MessageID, now); err != nil {
		return err
	}
	return n.finishApproval(tx, entry, featureEntry(*entry, content.Body), now)
}

// refuseDenied applies the deny rules to a held message, as to a new one from its author. The
// owner may have added a rule since the hold, or since this process read the policy. A rule that
// cannot be applied does not prevent the approval.
//
// Code: not_permitted with a [*policy.Denied].
func (n *Node) refuseDenied(tx *store.Tx, entry store.OutboxEntry) error {
	review, err := tx.Review(entry.Peer, entry.MessageID)
	if err != nil {
		return err
	}

	policies := []policy.Policy{n.policy()}
	if saved, ok := n.loadSavedPolicy(); ok {
		policies = append(policies, saved)
	}

	for _, p := range policies {
		p.Sender = policy.Sender(review.Sender)
		decision, err := p.Decide(policy.Out, entry.Peer, entry.Type, n.names(tx, subjectOf(entry)))
		if err != nil && !errors.Is(err, fault.InvalidArgument) {
			return err
		}
		if decision.Do == policy.Deny {
			return fault.Wrap(fault.NotPermitted, &policy.Denied{Rule: decision.Rule, Type: entry.Type})
		}
	}
	return nil
}

// CheckApprovable fails unless the owner can approve an entry at now. That is still possible
// after the approval period, except for a message whose lifetime has ended. A file also
// needs its copy; see [store.Tx.CanReopenFile]. Code: invalid_argument.
func CheckApprovable(e store.OutboxEntry, now int64) error {
	e = AsOf(e, now)
	switch {
	case e.State == store.PendingApproval:
		return nil
	case e.Reason != ReasonApprovalExpired:
		return fault.New(fault.InvalidArgument, "message %s is not waiting for approval", e.MessageID)
	case e.Deadline != 0 && now >= e.Deadline:
		return fault.New(fault.InvalidArgument,
			"the lifetime of message %s has ended, so it must be written again", e.MessageID)
	}
	return nil
}

// edit replaces the body of a held entry, and keeps the original in its review.
func (n *Node) edit(tx *store.Tx, entry *store.OutboxEntry, body wire.Value, now int64) error {
	if entry.Damaged != nil {
		return entry.Damaged
	}

	content, err := n.encodeContent(Message{Type: entry.Type, ThreadID: entry.ThreadID, Body: body})
	if err != nil {
		return err
	}
	if bytes.Equal(content, entry.Content) {
		return nil
	}

	review, err := tx.Review(entry.Peer, entry.MessageID)
	if err != nil {
		return err
	}
	review.Original = entry.Content
	if err := tx.SetReview(entry.Peer, entry.MessageID, review); err != nil {
		return err
	}

	entry.Content = content
	if err := checkRoomForDeadline(*entry); err != nil {
		return err
	}
	if err := tx.ReplaceHeld(entry.Peer, entry.MessageID, content); err != nil {
		return err
	}
	return noteMessage(tx, audit.ApprovalEdited, entry.Peer, entry.MessageID, now)
}

// MaxNoteLength limits the reason for a denial, in characters.
const MaxNoteLength = 1000

// Deny rejects a message that is awaiting approval, with the reason denied_by_owner.
// The message is never sent. A message that is already denied is returned unchanged.
//
// Code: invalid_argument if the message is unknown or is not awaiting approval.
func (n *Node) Deny(ctx context.Context, messageID string, now int64) (store.OutboxEntry, error) {
	return n.DenyWithNote(ctx, messageID, "", now)
}

// DenyWithNote is [Node.Deny] with the owner's reason, which stays on this machine for
// the agent that wrote the message.
//
// Code: as for Deny; also for a note that is longer than [MaxNoteLength] or not UTF-8,
// and for a new note on a message that is already denied.
func (n *Node) DenyWithNote(
	ctx context.Context, messageID, note string, now int64,
) (entry store.OutboxEntry, err error) {
	if !utf8.ValidString(note) || utf8.RuneCountInString(note) > MaxNoteLength {
		return entry, fault.New(fault.InvalidArgument,
			"the reason must be UTF-8 text of at most %d characters", MaxNoteLength)
	}

	return n.decide(ctx, messageID, func(tx *store.Tx, e *store.OutboxEntry) error {
		review, err := tx.Review(e.Peer, e.MessageID)
		if err != nil {
			return err
		}

		if note != "" && awaitsOwner(*e) {
			review.Note = note
			if err := tx.SetReview(e.Peer, e.MessageID, review); err != nil {
				return err
			}
			if err := noteMessage(tx, audit.ApprovalExplained, e.Peer, e.MessageID, now); err != nil {
				return err
			}
		}

		denied, err := deny(tx, e, now)
		if err != nil {
			return err
		}

		repeatsDenial := e.Reason == ReasonDenied && (note == "" || note == review.Note)
		if !denied && !repeatsDenial {
			return fault.New(fault.InvalidArgument, "message %s is not waiting for approval", e.MessageID)
		}
		return n.reportStop(tx, *e, now)
	})
}

// AbandonAsAgent is [Node.Abandon] for a caller that may not decide for the owner. A
// held message is rejected with [ReasonWithdrawn], even if its approval is overdue.
func (n *Node) AbandonAsAgent(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	return n.decide(ctx, messageID, func(tx *store.Tx, e *store.OutboxEntry) error {
		if err := withdrawOrAbandon(tx, e, now); err != nil {
			return err
		}
		return n.reportStop(tx, *e, now)
	})
}

// withdrawOrAbandon withdraws an entry that awaits approval, or abandons a pending one.
func withdrawOrAbandon(tx *store.Tx, entry *store.OutboxEntry, now int64) error {
	if awaitsOwner(*entry) {
		return stopHeld(tx, entry, ReasonWithdrawn, audit.ApprovalWithdrawn, now)
	}

	if abandoned := abandon(entry, now); !abandoned {
		return nil
	}
	if err := tx.SaveOutbox(*entry); err != nil {
		return err
	}
	return tx.CancelExpiredFile(entry.MessageID)
}

// reportStop tells the features that the owner or the author has stopped a message, unless
// it was already delivered.
func (n *Node) reportStop(tx *store.Tx, e store.OutboxEntry, now int64) error {
	if e.State == store.Delivered {
		return nil
	}
	return n.features.Decide(tx, subjectOf(e), feature.Stop, now)
}

// decide applies a decision to an entry and saves the entry, in one transaction. A decision about
// a held copy of a post applies to all of its held copies.
func (n *Node) decide(
	ctx context.Context, messageID string, apply func(*store.Tx, *store.OutboxEntry) error,
) (decided store.OutboxEntry, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		entry, err := findEntry(tx, messageID)
		if err != nil {
			return err
		}
		entries, err := decidedTogether(tx, entry)
		if err != nil {
			return err
		}

		if err := decideAll(tx, entries, apply); err != nil {
			return err
		}
		decided = entries[0]
		return nil
	})
	return decided, err
}

// deny rejects an entry if it awaits the owner's decision, and reports whether it did.
func deny(tx *store.Tx, entry *store.OutboxEntry, now int64) (denied bool, err error) {
	if !awaitsOwner(*entry) {
		return false, nil
	}
	return true, stopHeld(tx, entry, ReasonDenied, audit.ApprovalDenied, now)
}

// stopHeld permanently rejects an entry that awaits the owner's decision. The caller saves it.
func stopHeld(tx *store.Tx, entry *store.OutboxEntry, reason string, event audit.Event, now int64) error {
	// The store's trigger reports only a change of state, and an overdue entry is already rejected.
	if entry.State == store.Rejected {
		news := store.News{At: now, Kind: store.NewsDenied, Peer: entry.Peer, MessageID: entry.MessageID, Code: reason}
		if err := tx.AddNews(news); err != nil {
			return err
		}
	}

	rejectHeld(entry, reason, now)
	return noteMessage(tx, event, entry.Peer, entry.MessageID, now)
}

// expireApproval rejects an entry whose approval period has expired.
func expireApproval(entry *store.OutboxEntry, now int64) {
	if entry.State == store.PendingApproval && now >= entry.HeldUntil {
		rejectHeld(entry, ReasonApprovalExpired, entry.HeldUntil)
	}
}

// rejectHeld marks a held entry as rejected for a local reason. The caller saves it.
func rejectHeld(entry *store.OutboxEntry, reason string, at int64) {
	entry.State = store.Rejected
	entry.SettledAt = at
	entry.Reason = reason
}

// rejectOverdue rejects and saves all entries whose approval period has expired.
func rejectOverdue(tx *store.Tx, now int64) error {
	unapproved, err := tx.OutboxHeld(now)
	if err != nil {
		return err
	}

	for _, entry := range unapproved {
		expireApproval(&entry, now)
		if err := noteMessage(tx, audit.ApprovalExpired, entry.Peer, entry.MessageID, now); err != nil {
			return err
		}
		if err := tx.SaveOutbox(entry); err != nil {
			return err
		}
	}
	return nil
}

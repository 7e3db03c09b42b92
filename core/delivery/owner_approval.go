package delivery

import (
	"bytes"
	"context"
	"errors"
	"slices"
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
func (n *Node) ApproveEdited(ctx context.Context, messageID string, body wire.Value, now int64) (entry store.OutboxEntry, err error) {
	edited := body.Kind() != wire.Null
	var peer string
	checked := !edited
	entry, err = n.decide(ctx, messageID, now, func(tx *store.Tx, e *store.OutboxEntry) error {
		if !edited && e.HeldAt > 0 && !e.Abandoned && e.Reason != ReasonDenied && e.Reason != ReasonApprovalExpired && e.Reason != ReasonWithdrawn && e.State != store.PendingApproval {
			return nil
		}
		if err := CheckApprovable(*e, now); err != nil {
			return err
		}
		if !checked { // before the first copy is queued
			if err := checkNotSent(tx, *e); err != nil {
				return err
			}
			checked = true
		}
		peer = e.Peer
		if err := n.refuseDenied(tx, *e); err != nil {
			return err
		}
		if err := n.features.Decide(tx, subjectOf(*e), feature.Approve, now); err != nil {
			return err
		}
		if e.State == store.Rejected { // the trigger reports only the approval of a waiting entry
			if err := n.reopenFile(tx, *e); err != nil {
				return err
			}
			if err := tx.AddNews(store.News{At: now, Kind: store.NewsApproved, Peer: e.Peer, MessageID: e.MessageID}); err != nil {
				return err
			}
		}
		if edited {
			if err := n.edit(tx, e, body, now); err != nil {
				return err
			}
		}
		content, err := StoredContent(*e)
		if err != nil {
			return err
		}
		e.State, e.Reason, e.CreatedAt, e.NextAttemptAt, e.SettledAt = store.Pending, "", now, now, 0
		if !n.isLocal(*e) {
			if err := n.mayEnqueue(tx, *e, content.Body, now); err != nil {
				return err
			}
		}
		if err := noteMessage(tx, audit.ApprovalGranted, e.Peer, e.MessageID, now); err != nil {
			return err
		}
		if err := n.count(tx, subjectOf(*e), false, now); err != nil {
			return err
		}
		if err := tx.Requeue(e.MessageID, now); err != nil {
			return err
		}
		return n.finishApproval(tx, e, featureEntry(*e, content.Body), now)
	})
	return entry, n.noteDenial(ctx, peer, err, now)
}

// refuseDenied applies the deny rules to a held message, as to a new one from its author. The
// owner may have added one since the hold, or since this process read the policy. If a rule
// cannot be applied, the approval decides.
//
// Code: not_permitted with a [*policy.Denied].
func (n *Node) refuseDenied(tx *store.Tx, e store.OutboxEntry) error {
	review, err := tx.Review(e.Peer, e.MessageID)
	if err != nil {
		return err
	}
	policies := []policy.Policy{n.policy()}
	if saved := n.second.Load(); saved != nil {
		policies = append(policies, (*saved)())
	}
	for _, p := range policies {
		p.Sender = policy.Sender(review.Sender)
		decision, err := p.Decide(policy.Out, e.Peer, e.Type, n.names(tx, subjectOf(e)))
		if err != nil && !errors.Is(err, fault.InvalidArgument) {
			return err
		}
		if decision.Do == policy.Deny {
			return fault.Wrap(fault.NotPermitted, &policy.Denied{Rule: decision.Rule, Type: e.Type})
		}
	}
	return nil
}

// CheckApprovable fails unless the owner can approve an entry at now. That is still possible
// after the approval period, except for a message whose lifetime has ended. A file also
// needs its copy; see [store.Tx.CanReopenFile]. Code: invalid_argument.
func CheckApprovable(e store.OutboxEntry, now int64) error {
	switch e = AsOf(e, now); {
	case e.State == store.PendingApproval:
		return nil
	case e.Reason != ReasonApprovalExpired:
		return fault.New(fault.InvalidArgument, "message %s is not waiting for approval", e.MessageID)
	case e.Deadline != 0 && now >= e.Deadline:
		return fault.New(fault.InvalidArgument, "the lifetime of message %s has ended, so it must be written again", e.MessageID)
	}
	return nil
}

// edit replaces the body of a held entry, and keeps the original in its review.
func (n *Node) edit(tx *store.Tx, e *store.OutboxEntry, body wire.Value, now int64) error {
	if e.Damaged != nil {
		return e.Damaged
	}
	content, err := n.encodeContent(Message{Type: e.Type, ThreadID: e.ThreadID, Body: body})
	if err != nil || bytes.Equal(content, e.Content) {
		return err
	}
	review, err := tx.Review(e.Peer, e.MessageID)
	if err != nil {
		return err
	}
	review.Original, e.Content = e.Content, content
	if err := tx.SetReview(e.Peer, e.MessageID, review); err != nil {
		return err
	}
	if err := tx.ReplaceHeld(e.Peer, e.MessageID, content); err != nil {
		return err
	}
	return noteMessage(tx, audit.ApprovalEdited, e.Peer, e.MessageID, now)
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
func (n *Node) DenyWithNote(ctx context.Context, messageID, note string, now int64) (entry store.OutboxEntry, err error) {
	if !utf8.ValidString(note) || utf8.RuneCountInString(note) > MaxNoteLength {
		return entry, fault.New(fault.InvalidArgument, "the reason must be UTF-8 text of at most %d characters", MaxNoteLength)
	}
	return n.decide(ctx, messageID, now, func(tx *store.Tx, e *store.OutboxEntry) error {
		review, err := tx.Review(e.Peer, e.MessageID)
		if err != nil {
			return err
		}
		if e.Reason == ReasonApprovalExpired { // the owner can still decide
			e.State = store.PendingApproval
		}
		if note != "" && e.State == store.PendingApproval {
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
		if !denied && (e.Reason != ReasonDenied || note != "" && note != review.Note) {
			return fault.New(fault.InvalidArgument, "message %s is not waiting for approval", e.MessageID)
		}
		return n.reportStop(tx, *e, now)
	})
}

// AbandonAsAgent is [Node.Abandon] for a caller that may not decide for the owner. A
// held message is rejected with [ReasonWithdrawn].
func (n *Node) AbandonAsAgent(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	return n.decide(ctx, messageID, now, func(tx *store.Tx, e *store.OutboxEntry) (err error) {
		if AsOf(*e, now).State == store.PendingApproval {
			e.State, e.SettledAt, e.Reason = store.Rejected, now, ReasonWithdrawn
			err = noteMessage(tx, audit.ApprovalWithdrawn, e.Peer, e.MessageID, now)
		} else if abandon(e, now) {
			if err = tx.SaveOutbox(*e); err == nil {
				err = tx.CancelExpiredFile(e.MessageID)
			}
		}
		if err != nil {
			return err
		}
		return n.reportStop(tx, *e, now)
	})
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
func (n *Node) decide(ctx context.Context, messageID string, now int64, decide func(*store.Tx, *store.OutboxEntry) error) (entry store.OutboxEntry, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		e, err := findEntry(tx, messageID)
		if err != nil {
			return err
		}
		entries, err := decidedTogether(tx, e)
		if err != nil {
			return err
		}
		if err := decideAll(tx, entries, decide, now); err != nil {
			return err
		}
		entry = entries[slices.IndexFunc(entries, func(e store.OutboxEntry) bool { return e.MessageID == messageID })]
		return nil
	})
	return entry, err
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

package delivery

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// 06#outbox-sender ends the retries after seven days, because the receiver's seen store
// covers no more. A text or file may be retried for longer, under the same message ID: it
// changes no thread state, and the receiver recognises it by its inbox and by the IDs of
// deleted messages.

// MaxLifetime is the longest lifetime of a text or file, in seconds.
const MaxLifetime = 90 * 86400

// deletedRetention is how long the ID of a deleted message is kept: its last retry may still
// wait at a relay.
const deletedRetention = MaxLifetime + wire.OfflineWindowSeconds

// expiredFileRetention is how long the copy of an expired file is kept for a retry.
const expiredFileRetention = 30 * 86400

// LongestLifetime returns the longest lifetime of a message type, in seconds.
func LongestLifetime(messageType string) int64 {
	if messageType == profile.TextType || messageType == file.ID {
		return MaxLifetime
	}
	return wire.OfflineWindowSeconds
}

// SetLifetime sets the lifetime in seconds of texts and files that are queued without one.
// 0 means the protocol's limit. It does not apply to the text of a post; see [Node.SetPostLifetime].
func (n *Node) SetLifetime(seconds int64) { n.lifetime.Store(min(max(seconds, 0), MaxLifetime)) }

// SetPostLifetime is [Node.SetLifetime] for the text of a post. 0 means [MaxLifetime].
func (n *Node) SetPostLifetime(seconds int64) {
	n.postLifetime.Store(min(max(seconds, 0), MaxLifetime))
}

// defaultDeadline returns the Deadline of a message without its own lifetime, or 0 if the
// protocol's seven days apply.
func (n *Node) defaultDeadline(tx *store.Tx, e store.OutboxEntry, now int64) (int64, error) {
	if e.ValidUntil != 0 {
		return e.ValidUntil, nil
	}

	lifetime := n.lifetime.Load()
	if isTextCopy(e) {
		lifetime = cmp.Or(n.postLifetime.Load(), MaxLifetime)
	}

	isTextOrFile := LongestLifetime(e.Type) == MaxLifetime
	if lifetime == 0 || !isTextOrFile {
		return 0, nil
	}

	start, err := lifetimeStart(tx, now)
	if err != nil {
		return 0, err
	}
	return start + lifetime, nil
}

// Revive queues an expired message again under the same ID, with the default lifetime. A
// peer that has the message already only confirms it. It does the same for a text that the
// peer has rejected with unknown_prekey. Any other entry is returned unchanged.
//
// Codes: invalid_argument for an unknown message, a file whose copy is gone, and a
// message that a profile rule governs, whose thread may have moved on; and those of
// [Node.Enqueue] for the policy and the permit. An agent or a handler gets not_permitted
// with a [*policy.NeedsApproval] where a new message would be held.
func (n *Node) Revive(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	inFile, err := n.searchExpiredFile(ctx, messageID, now)
	if err != nil {
		return entry, err
	}

	err = n.store.Update(ctx, func(tx *store.Tx) error {
		entry, err = findEntry(tx, messageID)
		if err != nil {
			return err
		}
		if justExpired := expire(&entry, now); justExpired {
			if err := tx.SaveOutbox(entry); err != nil {
				return err
			}
		}

		ranOutOfTime := entry.State == store.Expired && !entry.Abandoned
		if !ranOutOfTime && !n.mayResend(entry) {
			return nil
		}
		return n.reviveEntry(tx, &entry, inFile, now)
	})
	return entry, n.noteDenial(ctx, entry.Peer, err, now)
}

// reviveEntry checks a settled entry like a new message, and queues it with a new lifetime.
func (n *Node) reviveEntry(tx *store.Tx, entry *store.OutboxEntry, inFile secretSearch, now int64) error {
	if err := n.features.Decide(tx, subjectOf(*entry), feature.Retry, now); err != nil {
		return err
	}
	if err := n.reopenFile(tx, *entry); err != nil {
		return err
	}
	if err := n.mayRevive(tx, *entry, inFile, now); err != nil {
		return err
	}

	deadline, err := n.defaultDeadline(tx, *entry, now)
	if err != nil {
		return err
	}
	entry.Deadline = deadline
	if entry.Attempts > 0 {
		entry.FirstAttemptAt = now
	}

	if err := tx.SetDeadline(entry.MessageID, deadline); err != nil {
		return err
	}
	return requeue(tx, entry, now)
}

// searchExpiredFile returns the search for secrets in a message's file. If the policy needs the
// result, it reads the file now, before Revive takes the write lock.
func (n *Node) searchExpiredFile(ctx context.Context, messageID string, now int64) (search secretSearch, err error) {
	search = noSecret
	err = n.store.View(ctx, func(tx *store.Tx) error {
		entry, err := findEntry(tx, messageID)
		if err != nil {
			return err
		}
		if entry.Type != file.ID {
			return nil
		}

		sent, _, err := tx.SentFile(entry.Peer, entry.MessageID)
		if err != nil {
			return err
		}
		search = searchFile(ctx, n.store, sent)

		// This call only runs the search, which keeps its result. mayRevive makes the decision.
		if AsOf(entry, now).State == store.Expired {
			_, _ = n.judgeOutgoing(tx, subjectOf(entry), search, now)
		}
		return nil
	})
	return search, err
}

// mayRevive applies the checks of a new message. The message is not held again, because
// the peer may have it, and a denial promises that a message has never left.
func (n *Node) mayRevive(tx *store.Tx, entry store.OutboxEntry, inFile secretSearch, now int64) error {
	if entry.ValidUntil != 0 && now >= entry.ValidUntil {
		return fault.New(fault.InvalidArgument, "message %s cannot be retried: its deadline has passed", entry.MessageID)
	}
	if _, governed := n.profiles.Rule(entry.Type); governed {
		return fault.New(fault.InvalidArgument,
			"message %s cannot be retried: it has expired, and its thread may have moved on", entry.MessageID)
	}

	peerMayHaveForgotten := now > entry.CreatedAt+MaxLifetime // see deletedRetention
	if entry.Restored && peerMayHaveForgotten {
		return fault.New(fault.InvalidArgument,
			"message %s cannot be retried: it may have been delivered since the backup, "+
				"and the peer would no longer recognise a repeat", entry.MessageID)
	}

	content, err := StoredContent(entry)
	if err != nil {
		return err
	}

	search := searchMessage(entry.ThreadID, content.Body, inFile)
	if err := n.passSearched(tx, subjectOf(entry), search, now); err != nil {
		return err
	}
	return n.mayEnqueue(tx, entry, content.Body, now)
}

// reopenFile makes the unconfirmed parts of an expired file unsent again. The recipient
// keeps those that it has confirmed. Other entries need nothing.
func (n *Node) reopenFile(tx *store.Tx, entry store.OutboxEntry) error {
	if entry.Type != file.ID {
		return nil
	}

	sent, _, err := tx.SentFile(entry.Peer, entry.MessageID)
	if err != nil {
		return err
	}
	if sent.State != transfer.Expired || !n.canReadCopy(sent) {
		return fault.New(fault.InvalidArgument,
			"message %s cannot be queued again: the copy of its file is no longer stored", entry.MessageID)
	}

	sent.State = transfer.Next(sent.State, transfer.Retried)
	sent.Setbacks = 0
	if sent.Source != nil {
		sent.Source.Lost = 0
		if sent.Way == transfer.ByUpload { // its offer has not succeeded in a whole lifetime
			sent.Way = transfer.ByParts
		}
	}
	return tx.SaveFile(sent)
}

// canReadCopy reports whether a file's copy opens. It is missing after a restore.
func (n *Node) canReadCopy(f store.File) bool {
	if f.Size == 0 {
		return f.Damaged == nil
	}

	blob, err := n.store.OpenBlob(f)
	if err != nil {
		return false
	}
	return blob.Close() == nil
}

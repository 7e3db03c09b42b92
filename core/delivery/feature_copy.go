package delivery

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/feature"
)

// copyForFeature implements [feature.Tx.Copy].
func (n *Node) copyForFeature(tx *store.Tx, o feature.Original, peer string, now int64) error {
	source, err := findEntry(tx, o.MessageID)
	if err != nil {
		return err
	}
	content, err := StoredContent(source)
	if err != nil {
		return err
	}

	entry := copyEntry(source, peer, now)
	if err := n.setEnforced(tx, &entry, now); err != nil {
		return err
	}
	action, err := n.judgeCopy(tx, entry, o)
	if err != nil {
		return err
	}
	if action != policy.Allow {
		entry.State = store.PendingApproval
		entry.HeldAt = now
		entry.HeldUntil = now + n.policy().TTL()
	}

	err = n.features.Enqueue(tx, featureEntry(entry, content.Body), o.Sender, now, func() error {
		if err := tx.AddOutbox(entry); err != nil {
			return err
		}
		if entry.State == store.Pending {
			return nil
		}
		return tx.SetReview(peer, entry.MessageID, store.Review{Sender: o.Sender})
	})
	if err != nil {
		return err
	}

	hasContent := true
	if entry.Type == file.ID {
		hasContent, err = copyFile(tx, source, entry)
		if err != nil {
			return err
		}
	}

	// The copy is stored first, so that its failure is news for the sender.
	switch {
	case action == policy.Deny:
		if _, err := deny(tx, &entry, now); err != nil {
			return err
		}
	case !hasContent:
		entry.State = store.Expired
		entry.SettledAt = now
		entry.LastError = "the content of the file is no longer stored"
	default:
		return nil
	}
	return tx.SaveOutbox(entry)
}

// resumeForFeature implements [feature.Tx.Resume].
func (n *Node) resumeForFeature(tx *store.Tx, messageID string, now int64) error {
	entry, err := findEntry(tx, messageID)
	if err != nil {
		return err
	}

	err = n.reopenFile(tx, entry)
	if errors.Is(err, fault.InvalidArgument) { // the content is gone
		return nil
	}
	if err != nil {
		return err
	}
	return requeue(tx, &entry, now)
}

// copyEntry returns a new pending entry for peer, with the content and the lifetime of source.
func copyEntry(source store.OutboxEntry, peer string, now int64) store.OutboxEntry {
	entry := store.OutboxEntry{
		MessageID:     suite.NewMessageID(),
		Peer:          peer,
		Content:       source.Content,
		Type:          source.Type,
		ThreadID:      source.ThreadID,
		CreatedAt:     now,
		State:         store.Pending,
		NextAttemptAt: now,
	}
	if source.Deadline != 0 {
		entry.Deadline = now + max(source.Deadline-source.CreatedAt, 1)
	}
	if source.ValidUntil != 0 {
		entry.ValidUntil = source.ValidUntil
		entry.Deadline = min(entry.Deadline, source.ValidUntil)
	}
	return entry
}

// judgeCopy applies the rules to the recipient of a copy. The owner decides if a rule cannot
// be applied.
func (n *Node) judgeCopy(tx *store.Tx, entry store.OutboxEntry, o feature.Original) (policy.Action, error) {
	rules := n.policy()
	rules.Sender = policy.Sender(o.Sender)

	decision, err := rules.Decide(policy.Out, entry.Peer, entry.Type, n.names(tx, subjectOf(entry)))
	if errors.Is(err, fault.InvalidArgument) {
		return policy.Ask, nil
	}
	return decision.Do, err
}

// copyFile lets a new entry share the content of an outgoing file, if that is still stored.
func copyFile(tx *store.Tx, source, entry store.OutboxEntry) (stored bool, err error) {
	f, _, err := tx.SentFile(source.Peer, source.MessageID)
	if err != nil {
		return false, err
	}
	if f.Blob == "" || f.Damaged != nil {
		return false, nil
	}

	f.State = store.FileOpen
	f.Parts = 0
	f.UpdatedAt = 0
	f.FileSecrets = store.FileSecrets{Key: f.Key, Stream: f.Stream}
	return true, addFile(tx, entry, &store.Staged{File: f})
}

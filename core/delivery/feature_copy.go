package delivery

import (
	"cmp"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
)

// copyForFeature implements [feature.Tx.Copy].
func (n *Node) copyForFeature(tx *store.Tx, messageID, peer, sender string, now int64) error {
	source, err := findEntry(tx, messageID)
	if err != nil {
		return err
	}
	content, err := StoredContent(source)
	if err != nil {
		return err
	}
	entry := store.OutboxEntry{
		MessageID: suite.NewMessageID(), Peer: peer, Content: source.Content, Type: source.Type, ThreadID: source.ThreadID,
		CreatedAt: now, State: store.Pending, NextAttemptAt: now,
	}
	if source.Deadline != 0 {
		entry.Deadline = now + max(source.Deadline-source.CreatedAt, 1)
	}
	rules := n.policy()
	rules.Sender = policy.Sender(sender)
	decision, err := rules.Decide(policy.Out, peer, entry.Type, n.names(tx, subjectOf(entry)))
	if err != nil && !errors.Is(err, fault.InvalidArgument) {
		return err
	}
	// The owner decides if a rule cannot be applied.
	if err != nil || decision.Do != policy.Allow || source.State == store.PendingApproval {
		entry.State, entry.HeldAt, entry.HeldUntil = store.PendingApproval, now, now+rules.TTL()
	}
	if source.State == store.PendingApproval && source.Secret != "" {
		entry.Reason, entry.Secret = ReasonSecret, source.Secret
	}
	err = n.features.Enqueue(tx, featureEntry(entry, content.Body), sender, now, func() error {
		if err := tx.AddOutbox(entry); err != nil || entry.State == store.Pending {
			return err
		}
		return tx.SetReview(peer, entry.MessageID, store.Review{Sender: sender})
	})
	if err != nil {
		return err
	}
	hasContent := true
	if entry.Type == file.ID {
		if hasContent, err = copyFile(tx, source, entry); err != nil {
			return err
		}
	}
	// The copy is stored first, so that its failure is news for the sender.
	switch {
	case decision.Do == policy.Deny:
		_, err = deny(tx, &entry, now)
	case !hasContent:
		entry.State, entry.SettledAt, entry.LastError = store.Expired, now, "the content of the file is no longer stored"
	default:
		return nil
	}
	return cmp.Or(err, tx.SaveOutbox(entry))
}

// copyFile lets a new entry share the content of an outgoing file, if that is still stored.
func copyFile(tx *store.Tx, source, entry store.OutboxEntry) (stored bool, err error) {
	f, _, err := tx.SentFile(source.Peer, source.MessageID)
	if err != nil || f.Blob == "" || f.Damaged != nil {
		return false, err
	}
	f.State, f.Parts, f.UpdatedAt = store.FileOpen, 0, 0
	f.FileSecrets = store.FileSecrets{Key: f.Key, Stream: f.Stream}
	return true, addFile(tx, entry, &store.Staged{File: f})
}

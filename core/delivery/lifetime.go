package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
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

// LongestLifetime returns the longest lifetime of a message type, in seconds.
func LongestLifetime(messageType string) int64 {
	if messageType == profile.TextType || messageType == file.ID {
		return MaxLifetime
	}
	return wire.OfflineWindowSeconds
}

// SetLifetime sets the lifetime in seconds of texts and files that are queued without one.
// 0 means the protocol's limit.
func (n *Node) SetLifetime(seconds int64) { n.lifetime.Store(min(max(seconds, 0), MaxLifetime)) }

// defaultDeadline returns the Deadline of a message without its own lifetime, or 0. A clock
// that is far behind must not shorten it, so it counts from no earlier than this identity's
// descriptor, whose time a relay has accepted.
func (n *Node) defaultDeadline(tx *store.Tx, messageType string, now int64) (int64, error) {
	lifetime := n.lifetime.Load()
	if lifetime == 0 || LongestLifetime(messageType) != MaxLifetime {
		return 0, nil
	}
	own, _, err := tx.Own(store.OwnDescriptor)
	if own.Relay != "" && own.IssuedAt > now+2*wire.TimestampWindowSeconds {
		now = own.IssuedAt
	}
	return now + lifetime, err
}

// Revive queues an expired message again under the same ID, with the default lifetime. A
// peer that has the message already only confirms it. Any other entry is returned unchanged.
//
// Codes: invalid_argument for an unknown message, a file, whose content is gone, and a
// message that a profile rule governs, whose thread may have moved on; and those of
// [Node.Enqueue] for the policy and the permit.
func (n *Node) Revive(ctx context.Context, messageID string, now int64) (entry store.OutboxEntry, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		if entry, err = findEntry(tx, messageID); err != nil || entry.State != store.Expired || entry.Abandoned {
			return err
		}
		if err := n.mayRevive(tx, entry, now); err != nil {
			return err
		}
		if entry.Deadline, err = n.defaultDeadline(tx, entry.Type, now); err != nil {
			return err
		}
		entry.State, entry.SettledAt, entry.NextAttemptAt = store.Pending, 0, now
		entry.Relay, entry.Reason, entry.LastError = "", "", ""
		if entry.Attempts > 0 {
			entry.FirstAttemptAt = now
		}
		if err := tx.SetDeadline(messageID, entry.Deadline); err != nil {
			return err
		}
		return tx.SaveOutbox(entry)
	})
	return entry, err
}

// mayRevive applies the checks of a new message. One that needs approval has had it.
func (n *Node) mayRevive(tx *store.Tx, e store.OutboxEntry, now int64) error {
	if e.Type == file.ID {
		return fault.New(fault.InvalidArgument, "message %s cannot be retried: the copy of its file was deleted when it expired", e.MessageID)
	}
	if _, governed := n.profiles.Rule(e.Type); governed {
		return fault.New(fault.InvalidArgument, "message %s cannot be retried: it has expired, and its thread may have moved on", e.MessageID)
	}
	content, err := StoredContent(e)
	if err != nil {
		return err
	}
	if _, err := n.underPolicy(tx, e, now); err != nil {
		return err
	}
	return n.mayEnqueue(tx, e, content.Body, now)
}

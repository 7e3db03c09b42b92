package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// trashRetention is how long a message stays in the trash, in seconds.
const trashRetention = 30 * 86400

// PruneMailbox deletes the messages that have been in the trash for 30 days. If keep is
// not 0, it also deletes handled messages once they are keep seconds old. It returns
// how many it deleted.
func (n *Node) PruneMailbox(ctx context.Context, keep, now int64) (int64, error) {
	// Deduplication and late receipts need every record for MinInboxAge, whatever the
	// clock said when it was trashed.
	trashed, err := n.deleteInBatches(ctx, now, func(tx *store.Tx) (int64, error) {
		return tx.PurgeTrash(now-trashRetention, now-MinInboxAge)
	})
	if err != nil || keep == 0 {
		return trashed, err
	}
	handled, err := n.PruneHandled(ctx, keep, now)
	return trashed + handled, err
}

// PruneSent deletes the outgoing messages whose outcome is keep seconds old, and returns
// their number. A message in a thread's history stays as long as the thread. keep is
// raised to the minimum of 06#outbox-sender.
func (n *Node) PruneSent(ctx context.Context, keep, now int64) (int64, error) {
	return n.deleteInBatches(ctx, now, func(tx *store.Tx) (int64, error) { return tx.DeleteSent(now - max(keep, minRetention)) })
}

// deleteInBatches calls remove until it deletes nothing. Each call has its own commit,
// so that other writers do not wait long.
func (n *Node) deleteInBatches(ctx context.Context, now int64, remove func(*store.Tx) (int64, error)) (removed int64, err error) {
	for {
		var batch int64
		err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
			if batch, err = remove(tx); err != nil {
				return err
			}
			return notePruned(tx, batch, now)
		})
		if err != nil || batch == 0 {
			return removed, err
		}
		removed += batch
	}
}

package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// trashRetention is how long a message stays in the trash, in seconds.
const trashRetention = 30 * 86400

// PruneMailbox deletes the messages that have been in the trash for 30 days. If
// keep is not 0, it also deletes handled messages and the history of outgoing
// messages once they are keep seconds old. It returns how many it deleted.
func (n *Node) PruneMailbox(ctx context.Context, keep, now int64) (int64, error) {
	trashed, err := n.purgeTrash(ctx, now)
	if err != nil || keep == 0 {
		return trashed, err
	}
	handled, err := n.PruneHandled(ctx, keep, now)
	if err != nil {
		return trashed + handled, err
	}
	sent, err := n.PruneSettled(ctx, max(keep, settledRetention), now)
	return trashed + handled + sent, err
}

// purgeTrash commits in batches, so that other writers do not wait long. It keeps
// every record for MinInboxAge, whatever the clock said when it was trashed:
// deduplication and late receipts need it.
func (n *Node) purgeTrash(ctx context.Context, now int64) (removed int64, err error) {
	for {
		var batch int64
		err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
			if batch, err = tx.PurgeTrash(now-trashRetention, now-MinInboxAge); err != nil {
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

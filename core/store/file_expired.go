package store

import (
	"github.com/ace-toolkit/ace/core/internal/transfer"
)

// An outgoing file whose message has expired keeps its copy, so that the owner can retry it.
// Its recipient is not told until the copy is deleted, because a cancellation is final.
// A relayed file whose message was abandoned is in the same state, because it can still arrive.

const isExpiredFile = "outgoing = 1 AND state = 'expired'"

// CanReopenFile reports whether an expired outgoing file still has its copy.
func (tx *Tx) CanReopenFile(id string) (bool, error) {
	return tx.get("SELECT 1 FROM file WHERE message_id = ? AND +outgoing = 1 AND +state = ?", []any{id, transfer.Expired}, new(int))
}

// CancelExpiredFile deletes the copy of an expired file. Any other file is unchanged. An
// explicit cancellation calls it after abandoning the message, to withdraw a relayed file.
func (tx *Tx) CancelExpiredFile(id string) error {
	if kept, err := tx.CanReopenFile(id); err != nil || !kept {
		return err
	}
	return tx.stopFile(id)
}

// DropExpiredFiles deletes the copies of the expired files to a peer that is no longer
// admitted. The uploads of the relayed ones stay at the relay, unless the peer is blocked.
func (tx *Tx) DropExpiredFiles(peer string) error {
	ids, err := rows(tx, scanText, "SELECT message_id FROM file WHERE peer = ? AND "+isExpiredFile, peer)
	for _, id := range ids {
		var relayed bool
		if err == nil {
			relayed, err = tx.get("SELECT 1 FROM outbox WHERE message_id = ? AND +relay <> ''", []any{id}, new(int))
		}
		if relayed {
			err = tx.leaveUpload(id)
		}
		if err == nil {
			err = tx.endFile(id, transfer.Settled)
		}
	}
	return err
}

// PruneExpiredFiles deletes the copies of expired files. Each is kept for keep seconds from
// the first call that finds it, so that an owner who was away at its expiry can retry it too.
// It also deletes the content of the delivered posts that are older than keep seconds.
func (tx *Tx) PruneExpiredFiles(keep, now int64) error {
	if err := tx.run("UPDATE file SET blob = '' WHERE outgoing = 1 AND state = 'ended' AND +blob <> '' AND started_at <= ?", now-keep); err != nil {
		return err
	}
	err := tx.run("UPDATE file SET updated_at = ? WHERE "+isExpiredFile+
		" AND updated_at < (SELECT settled_at FROM outbox WHERE message_id = file.message_id)", now)
	if err != nil {
		return err
	}
	ids, err := rows(tx, scanText, "SELECT message_id FROM file WHERE "+isExpiredFile+" AND updated_at <= ?", now-keep)
	for _, id := range ids {
		if err == nil {
			err = tx.stopFile(id)
		}
	}
	return err
}

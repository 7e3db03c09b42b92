package store

// inSentHistory is true for an Outbox entry that the owner has seen in a
// conversation or has moved to another folder.
const inSentHistory = "EXISTS (SELECT 1 FROM mail WHERE source = -outbox.seq AND (seen OR folder <> 'inbox'))"

// awaitsOtherCopy is true for a copy of a post, m, if another copy had no outcome at the time that
// follows. The copies of a post are deleted together, so that its counts stay true.
const awaitsOtherCopy = "EXISTS (SELECT 1 FROM " + copiesOf + " WHERE own.message_id = m.message_id AND +o.settled_at NOT BETWEEN 1 AND "

// RetireSettled is like [Tx.DeleteSettled], but keeps the entries that the owner
// has seen or filed. Their request IDs become free, as if they had been deleted.
//
// Deprecated: Use [Tx.DeleteSent] and [Tx.ReleaseRequestIDs].
func (tx *Tx) RetireSettled(until int64) (removed int64, err error) {
	if removed, err = tx.removeOutbox(selectSettled+" AND NOT "+inSentHistory, until); err != nil {
		return 0, err
	}
	return removed, tx.ReleaseRequestIDs(until)
}

// ReleaseRequestIDs frees the request IDs of the Outbox entries that ended at or
// before until.
func (tx *Tx) ReleaseRequestIDs(until int64) error {
	return tx.run("UPDATE outbox INDEXED BY outbox_request_settled SET request_id = '' WHERE "+settledBy+" AND request_id <> ''", until)
}

// DeleteSent deletes a batch of the Outbox entries that ended at or before until,
// except those in a thread's history, and the posts with an unhandled notice or a later
// copy. It returns how many it deleted; call it until that is 0.
func (tx *Tx) DeleteSent(until int64) (removed int64, err error) {
	removed, err = tx.removeOutbox("SELECT seq FROM outbox AS m WHERE "+settledBy+" AND NOT "+awaitsOtherCopy+`?1)
		AND NOT EXISTS (SELECT 1 FROM thread_entry AS e WHERE e.message_id = m.message_id AND e.peer = m.peer)
		AND NOT `+hasUnhandledNotice+" LIMIT ?", until, purgeBatch)
	tx.scrub = tx.scrub || removed > 0
	return removed, err
}

// The trash keeps a message while a thread's history refers to it
// (commerce#bounds-and-retention). It also keeps one that arrived or settled after
// ?2, and an outgoing one that has no outcome.
const (
	trashedBy = `folder = 'trash' AND trashed_at <= ?1
		AND NOT EXISTS (SELECT 1 FROM thread_entry AS e WHERE e.message_id = m.message_id AND e.peer = m.peer)`
	purgeReceived = "DELETE FROM message WHERE seq IN (SELECT seq FROM mail CROSS JOIN message AS m ON seq = source WHERE " +
		trashedBy + " AND received_at <= ?2 LIMIT ?3)"
	trashedOutgoing = "SELECT seq FROM mail CROSS JOIN outbox AS m ON seq = -source WHERE " +
		trashedBy + " AND state <> 'pending' AND settled_at BETWEEN 1 AND ?2 AND NOT " + awaitsOtherCopy + "?2) LIMIT ?3"
)

// purgeBatch bounds the rows of each direction that one call deletes.
const purgeBatch = 64

// PurgeTrash deletes a batch of the messages that were trashed at or before
// trashed and that arrived or settled at or before finished. It returns how many
// it deleted; call it until that is 0.
func (tx *Tx) PurgeTrash(trashed, finished int64) (removed int64, err error) {
	received, err := tx.exec(purgeReceived, trashed, finished, purgeBatch)
	if err != nil {
		return 0, err
	}
	sent, err := tx.removeOutbox(trashedOutgoing, trashed, finished, purgeBatch)
	if err != nil {
		return 0, err
	}
	removed = received + sent
	tx.scrub = tx.scrub || removed > 0
	return removed, nil
}

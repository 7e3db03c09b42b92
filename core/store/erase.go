package store

// DeleteMail deletes the message that m refers to. For a received message it records
// the ID at now, so that [Tx.WasDeleted] recognises a retry.
func (tx *Tx) DeleteMail(m Mail, now int64) error {
	tx.scrub = true
	if m.Outgoing() && m.RoomID() != "" {
		// A member's deletion of a post withdraws its file. A former member is deleting its history.
		isMember, err := tx.get("SELECT 1 FROM room WHERE id = ? AND state = 'member'", []any{m.RoomID()}, new(int))
		if err != nil {
			return err
		}
		return tx.deleteCopies("SELECT o.seq FROM "+copiesOf+" WHERE own.message_id = (SELECT message_id FROM outbox WHERE seq = ?)", -m.source, isMember)
	}
	if m.Outgoing() {
		return tx.deleteOutgoing(-m.source, true)
	}
	err := tx.run("INSERT OR REPLACE INTO deleted SELECT message_id, peer, max(received_at, ?) FROM message WHERE seq = ?", now, m.source)
	if err != nil {
		return err
	}
	return tx.run("DELETE FROM message WHERE seq = ?", m.source)
}

// WasDeleted reports whether the owner has recently deleted a peer's message.
func (tx *Tx) WasDeleted(peer, messageID string) (bool, error) {
	return tx.get("SELECT 1 FROM deleted WHERE message_id = ? AND peer = ?", []any{messageID, peer}, new(int))
}

// PruneDeleted forgets the messages that were deleted at or before until.
func (tx *Tx) PruneDeleted(until int64) error {
	return tx.run("DELETE FROM deleted WHERE at <= ?", until)
}

// MailWith returns at most limit rows of the messages exchanged with a peer, from
// all threads and folders. They include the peer's posts in rooms.
func (tx *Tx) MailWith(peer string, limit int) ([]Mail, error) {
	return rows(tx, scanMail, selectMail+"peer = ?1 UNION ALL "+selectMail+"source IN (SELECT seq FROM "+postsBy+") LIMIT ?2", peer, limit)
}

// postsBy joins the posts of the peer ?1 with their messages.
const postsBy = "room_received AS r CROSS JOIN message AS m ON m.message_id = r.message_id AND m.peer = r.peer WHERE r.peer = ?1 AND member"

// CountMailWith returns how many messages were exchanged with a peer.
func (tx *Tx) CountMailWith(peer string) (n int, err error) {
	_, err = tx.get("SELECT coalesce(sum(messages), 0) + (SELECT count(*) FROM "+postsBy+") FROM conversation WHERE peer = ?1", []any{peer}, &n)
	return n, err
}

// ErasePeer deletes a peer's quarantined messages and packets, drafts, threads, card
// and audit rows, and its copies of this identity's posts, but not the posts. The card's horizon
// stays (04#card-record). It does not delete the mailbox's messages; see [Tx.DeleteMail].
func (tx *Tx) ErasePeer(peer string, now int64) error {
	tx.scrub = true
	err := tx.run("INSERT OR REPLACE INTO deleted SELECT message_id, peer, max(received_at, ?) FROM withheld WHERE peer = ?", now, peer)
	if err != nil {
		return err
	}
	if err := tx.keepPostsSentOnlyTo(peer, now); err != nil {
		return err
	}
	if err := tx.deleteCopies("SELECT seq FROM room_copy AS c CROSS JOIN outbox USING (message_id) WHERE c.peer = ?", peer, true); err != nil {
		return err
	}
	if err := tx.Observations().ClearRefusedReceipt(peer); err != nil {
		return err
	}
	if err := tx.eraseFiles(peer); err != nil {
		return err
	}
	for _, statement := range []string{
		"DELETE FROM withheld WHERE peer = ?",
		"DELETE FROM quarantine WHERE instr(packet, CAST(? AS BLOB))",
		"DELETE FROM draft WHERE peer = ?",
		"DELETE FROM pairing WHERE peer = ?",
		"DELETE FROM repeated_request WHERE peer = ?",
		"DELETE FROM absent_peer WHERE peer = ?",
		"DELETE FROM pending_receipt WHERE peer = ?",
		"DELETE FROM outbox_deposit WHERE neighbour = ?",
		"DELETE FROM thread WHERE peer = ?",
		"DELETE FROM audit WHERE peer = ?",
		"DELETE FROM news WHERE peer = ?",
		"DELETE FROM automatic WHERE peer = ?",
		"DELETE FROM reply_chain WHERE peer = ?",
		"UPDATE card SET raw = x'' WHERE peer = ?",
	} {
		if err := tx.run(statement, peer); err != nil {
			return err
		}
	}
	return tx.SetDeclineReason(peer, "")
}

package store

// A contact has lapsed when the permit held from it is no longer valid. The mark is on that
// permit's row, so a new permit removes it.

// NewsLapsed reports that a contact has lapsed.
const NewsLapsed NewsKind = "contact.lapsed"

const heldFromContact = `direction = 'held' AND EXISTS (SELECT 1 FROM contact WHERE peer = permit.peer AND state = 'admitted')`

func scanPeer(r scanner) (peer string, err error) { return peer, r.Scan(&peer) }

// UnmarkedLapses returns the admitted peers whose permit has expired at now, and which
// [Tx.MarkLapsed] has not marked.
func (tx *Tx) UnmarkedLapses(now int64) ([]string, error) {
	return rows(tx, scanPeer, "SELECT peer FROM permit WHERE expires_at <= ? AND reconnect_until = 0 AND "+heldFromContact, now)
}

// MarkLapsed marks the permit held from an admitted peer and adds the news, unless it is
// marked already. Attempts to reconnect end at until.
func (tx *Tx) MarkLapsed(peer string, now, until int64) error {
	unmarked, err := tx.get("SELECT 1 FROM permit WHERE peer = ? AND reconnect_until = 0 AND "+heldFromContact, []any{peer}, new(int))
	if err != nil || !unmarked {
		return err
	}
	if err := tx.run("UPDATE permit SET reconnect_until = ? WHERE peer = ? AND direction = 'held'", until, peer); err != nil {
		return err
	}
	return tx.AddNews(News{At: now, Kind: NewsLapsed, Peer: peer})
}

// ReconnectUntil returns when the attempts to reconnect to an admitted peer end, or 0 if
// the contact is not marked as lapsed.
func (tx *Tx) ReconnectUntil(peer string) (until int64, err error) {
	_, err = tx.get("SELECT reconnect_until FROM permit WHERE peer = ? AND "+heldFromContact, []any{peer}, &until)
	return until, err
}

// StopReconnecting ends the attempts to reconnect to a lapsed contact.
func (tx *Tx) StopReconnecting(peer string, now int64) error {
	return tx.run("UPDATE permit SET reconnect_until = ? WHERE peer = ? AND direction = 'held' AND reconnect_until <> 0", now, peer)
}

// Reconnecting returns the lapsed contacts whose attempts to reconnect have not ended at now.
func (tx *Tx) Reconnecting(now int64) ([]string, error) {
	return rows(tx, scanPeer, "SELECT peer FROM permit WHERE reconnect_until <> 0 AND reconnect_until > ? AND "+heldFromContact, now)
}

// MakeDueFor makes the pending messages to a peer due at now.
func (tx *Tx) MakeDueFor(peer string, now int64) error {
	return tx.run("UPDATE outbox SET next_attempt_at = ?2 WHERE state = 'pending' AND next_attempt_at > ?2 AND peer = ?1", peer, now)
}

// SetDeadline sets the Deadline of an entry.
func (tx *Tx) SetDeadline(messageID string, deadline int64) error {
	return tx.run("UPDATE outbox SET deadline = ? WHERE message_id = ?", deadline, messageID)
}

// SealedTo returns the IDs of the prekeys to which the stored descriptor's permits are sealed.
func (tx *Tx) SealedTo() (string, error) { return tx.note("sealed to") }

// SetSealedTo sets the result of [Tx.SealedTo].
func (tx *Tx) SetSealedTo(prekeys string) error { return tx.setNote("sealed to", prekeys) }

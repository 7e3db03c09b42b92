package store

// Undecrypted is a message that its peer has rejected with unknown_prekey.
type Undecrypted struct {
	MessageID, Peer string
	IssuedAt        int64 // of the peer's descriptor at that time
}

// AddUndecrypted records a rejection, unless the message has been sent again maxResends times.
func (tx *Tx) AddUndecrypted(messageID string, issuedAt int64, maxResends int) error {
	err := tx.run("INSERT INTO undecrypted VALUES (?, ?, 0) ON CONFLICT DO UPDATE SET issued_at = excluded.issued_at, resends = resends + 1", messageID, issuedAt)
	if err != nil {
		return err
	}
	return tx.run("DELETE FROM undecrypted WHERE message_id = ? AND resends >= ?", messageID, maxResends)
}

// Undecrypted returns the recorded messages that are still rejected, in the order of the Outbox.
func (tx *Tx) Undecrypted() ([]Undecrypted, error) {
	return rows(tx, func(r scanner) (u Undecrypted, err error) { return u, r.Scan(&u.MessageID, &u.Peer, &u.IssuedAt) },
		"SELECT message_id, peer, issued_at FROM undecrypted CROSS JOIN outbox USING (message_id) WHERE +state = 'rejected' ORDER BY +seq")
}

// IsUndecrypted reports whether a message is recorded.
func (tx *Tx) IsUndecrypted(messageID string) (bool, error) {
	return tx.get("SELECT 1 FROM undecrypted WHERE message_id = ?", []any{messageID}, new(int))
}

// DropUndecrypted deletes the record of a message.
func (tx *Tx) DropUndecrypted(messageID string) error {
	return tx.run("DELETE FROM undecrypted WHERE message_id = ?", messageID)
}

// ForgetRejections lets the rejections that were applied to a message apply again.
func (tx *Tx) ForgetRejections(messageID string) error {
	return tx.run("DELETE FROM applied_receipt WHERE message_id = ? AND outcome = 'rejected'", messageID)
}

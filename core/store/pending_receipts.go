package store

// AddPendingReceipt stores the body of a receipt that a full relay has refused. It replaces an
// earlier receipt for the message.
func (tx *Tx) AddPendingReceipt(peer, messageID string, body []byte, now int64) error {
	return tx.run(`INSERT INTO pending_receipt (peer, message_id, body, stored_at) VALUES (?1, ?2, ?3, ?4)
		ON CONFLICT (peer, message_id) DO UPDATE SET body = ?3, stored_at = ?4`, peer, messageID, body, now)
}

// PendingReceiptPeers returns the peers whose pending receipts are due.
func (tx *Tx) PendingReceiptPeers(now int64) ([]string, error) {
	return rows(tx, func(r scanner) (peer string, err error) { return peer, r.Scan(&peer) },
		"SELECT peer FROM pending_receipt GROUP BY peer HAVING max(due_at) <= ? ORDER BY max(due_at)", now)
}

// PendingReceipts returns the bodies of a peer's oldest pending receipts.
func (tx *Tx) PendingReceipts(peer string, limit int) ([][]byte, error) {
	return rows(tx, func(r scanner) (body []byte, err error) { return body, r.Scan(&body) },
		"SELECT body FROM pending_receipt WHERE peer = ? ORDER BY rowid LIMIT ?", peer, limit)
}

// PostponeReceipts sets when a peer's pending receipts are due.
func (tx *Tx) PostponeReceipts(peer string, dueAt int64) error {
	return tx.run("UPDATE pending_receipt SET due_at = ? WHERE peer = ?", dueAt, peer)
}

// DeletePendingReceipt deletes a pending receipt, unless another has replaced it.
func (tx *Tx) DeletePendingReceipt(peer, messageID string, body []byte) error {
	return tx.run("DELETE FROM pending_receipt WHERE peer = ? AND message_id = ? AND body = ?", peer, messageID, body)
}

// PrunePendingReceipts deletes the receipts that were stored before a time.
func (tx *Tx) PrunePendingReceipts(before int64) error {
	return tx.run("DELETE FROM pending_receipt WHERE stored_at < ?", before)
}

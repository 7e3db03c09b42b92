package store

// maxCustodians limits the confirmations that are kept for one message.
const maxCustodians = 8

// Custodian is a mesh neighbour's confirmation that it stores a copy of an outgoing
// message. Times are Unix seconds.
type Custodian struct {
	ACEID                  string
	ConfirmedAt, ExpiresAt int64
}

// SetCustodian records or renews a confirmation, unless the message is not in the outbox
// or has too many other custodians.
func (tx *Tx) SetCustodian(messageID string, c Custodian) error {
	return tx.run(`INSERT OR REPLACE INTO outbox_custodians (message_id, custodian, confirmed_at, expires_at)
		SELECT message_id, ?2, ?3, ?4 FROM outbox WHERE message_id = ?1
		AND (SELECT count(*) FROM outbox_custodians WHERE message_id = ?1 AND custodian <> ?2) < ?5`,
		messageID, c.ACEID, c.ConfirmedAt, c.ExpiresAt, maxCustodians)
}

// Custodians returns the confirmations of a message, oldest first.
func (tx *Tx) Custodians(messageID string) ([]Custodian, error) {
	return rows(tx, func(r scanner) (c Custodian, err error) { return c, r.Scan(&c.ACEID, &c.ConfirmedAt, &c.ExpiresAt) },
		"SELECT custodian, confirmed_at, expires_at FROM outbox_custodians WHERE message_id = ? ORDER BY confirmed_at, custodian", messageID)
}

// maxDeposits limits the neighbours that are remembered as asked for one message.
const maxDeposits = 32

// AddDeposit records that a neighbour has just been asked for custody of an outbox message.
func (tx *Tx) AddDeposit(messageID, neighbour string) error {
	err := tx.run(`INSERT OR REPLACE INTO outbox_deposit (message_id, neighbour)
		SELECT message_id, ?2 FROM outbox WHERE message_id = ?1`, messageID, neighbour)
	if err != nil {
		return err
	}

	return tx.run(`DELETE FROM outbox_deposit WHERE seq IN (
		SELECT seq FROM outbox_deposit WHERE message_id = ? ORDER BY +seq DESC LIMIT -1 OFFSET ?)`, messageID, maxDeposits)
}

// DepositOrder returns the messages of [Tx.OutboxFailed] that are addressed to others than a
// neighbour. Those that it was never asked to store come first, and then the least recently asked.
func (tx *Tx) DepositOrder(neighbour string) ([]FailedAttempt, error) {
	return rows(tx, func(r scanner) (f FailedAttempt, err error) { return f, r.Scan(&f.MessageID, &f.Code) },
		`SELECT outbox.message_id, last_error FROM outbox
		LEFT JOIN outbox_deposit AS d ON d.message_id = outbox.message_id AND d.neighbour = ?1
		WHERE state = 'pending' AND last_error > '' AND peer <> ?1 ORDER BY d.seq, +outbox.seq`, neighbour)
}

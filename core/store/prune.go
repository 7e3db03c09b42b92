package store

const (
	deleteContacts = "DELETE FROM contact WHERE expires_at <> 0 AND expires_at <= ?"
	selectSettled  = "SELECT seq FROM outbox WHERE " + settledBy
	settledBy      = "state <> 'pending' AND settled_at > 0 AND settled_at <= ?"
)

// DeleteExpiredContacts removes the rows that have expired at now and returns
// how many there were.
func (tx *Tx) DeleteExpiredContacts(now int64) (int64, error) {
	err := tx.run(`INSERT INTO news SELECT NULL, expires_at, 'contact.unanswered', peer, '', '' FROM contact
		WHERE expires_at <> 0 AND expires_at <= ? AND state = 'pending'`, now)
	if err != nil {
		return 0, err
	}
	return tx.exec(deleteContacts, now)
}

// DeleteRequests removes the held requests received at or before the given time
// and returns how many there were.
func (tx *Tx) DeleteRequests(until int64) (int64, error) {
	return tx.exec("DELETE FROM request WHERE received_at <= ?", until) // there are only a few
}

// DeleteSettled removes the Outbox entries that ended at or before the given
// time and returns how many there were. A post stays until all its copies have ended by then.
func (tx *Tx) DeleteSettled(until int64) (int64, error) {
	tx.scrub = true
	return tx.removeOutbox("SELECT seq FROM outbox AS m WHERE "+settledBy+" AND NOT "+awaitsOtherCopy+"?1)", until)
}

// removeOutbox deletes the Outbox entries whose seq a query selects, and returns their number.
func (tx *Tx) removeOutbox(query string, args ...any) (removed int64, err error) {
	list, err := rows(tx, scanSeq, query, args...)
	for i := 0; err == nil && i < len(list); i++ {
		err = tx.removeEntry(list[i])
	}
	return int64(len(list)), err
}

func scanSeq(r scanner) (seq int64, err error) {
	err = r.Scan(&seq)
	return seq, err
}

// removeEntry deletes an Outbox entry and forgets its file. Every deletion of the owner's
// outgoing mail must go through it.
func (tx *Tx) removeEntry(seq int64) error {
	if err := tx.passMailToCopy(seq); err != nil {
		return err
	}
	var id, messageType, relay string
	_, err := tx.get("DELETE FROM outbox WHERE seq = ? RETURNING message_id, type, relay", []any{seq}, &id, &messageType, &relay)
	if err != nil || messageType != fileType {
		return err
	}
	if relay != "" {
		if err := tx.leaveUpload(id); err != nil {
			return err
		}
	}
	return tx.forgetFile(id)
}

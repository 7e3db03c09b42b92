package store

// maxQuiet limits the unhandled quiet messages, which the inbox's capacity does not count.
const maxQuiet = 10_000

const (
	countQuiet = "SELECT value FROM counter WHERE name = 'quiet'"
	// countWaiting counts the unhandled messages that are not quiet.
	countWaiting = "SELECT (" + countUnhandled + ") - (" + countQuiet + ")"
)

// SetQuiet records that a received message wakes no agent and waits for no handler. If too
// many such messages are unhandled, it marks the oldest as handled at now, so that the
// retention of handled messages applies where no person reads them.
func (tx *Tx) SetQuiet(peer, messageID string, now int64) error {
	if err := tx.run("UPDATE message SET quiet = 1 WHERE message_id = ? AND peer = ?", messageID, peer); err != nil {
		return err
	}
	var n int64
	if _, err := tx.get(countQuiet, nil, &n); err != nil || n <= maxQuiet {
		return err
	}
	return tx.run("UPDATE message SET "+setHandled+` WHERE seq =
		(SELECT seq FROM message INDEXED BY message_unhandled WHERE handled = 0 AND seq > 0 AND quiet ORDER BY seq LIMIT 1)`, now)
}

// CountWaiting returns how many unhandled messages are not quiet; see [Tx.SetQuiet].
func (tx *Tx) CountWaiting() (n int64, err error) {
	_, err = tx.get(countWaiting, nil, &n)
	return n, err
}

// NextWaiting returns the oldest selected message behind a position that is neither handled
// nor quiet, and its position as in [Tx.WalkMessages]. The position is 0 if there is none.
func (tx *Tx) NextWaiting(f MessageFilter, behind int64) (m Message, position int64, err error) {
	where, args := f.where()
	found, err := tx.get("SELECT seq, "+messageColumns+" FROM message INDEXED BY message_waiting WHERE "+where+
		" AND handled = 0 AND quiet = 0 AND seq > ? ORDER BY seq LIMIT 1", append(args, behind), append([]any{&position}, m.fields()...)...)
	if found {
		m.Body, m.Damaged = tx.openBody(messageTable, m.Peer, m.MessageID, m.Body)
	}
	return m, position, err
}

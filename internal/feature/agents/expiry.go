package agents

// hasExpired reports whether the deadline of an unhandled message has passed. An agent can still
// read such a message, but is not woken for it. The clock has no correction, because a process
// that waits for news does not contact the relay.
func (v view) hasExpired(r route) bool {
	return !r.handled && r.validUntil != 0 && v.now >= r.validUntil
}

// IsExpired reports whether the deadline of a received message has passed.
func IsExpired(tx SQL, m Mail, now int64) (bool, error) {
	return tx.Row("SELECT 1 FROM message WHERE message_id = ? AND peer = ? AND valid_until BETWEEN 1 AND ?",
		[]any{m.MessageID, m.Peer, now}, new(int64))
}

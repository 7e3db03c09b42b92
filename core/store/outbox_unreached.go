package store

// Unreached is a pending message that no relay has accepted, and whose latest attempt
// got no response from a relay.
type Unreached struct{ MessageID, Peer string }

// OutboxUnreached returns the unreached messages that are not due at now, in the order
// they were queued. A 5xx response without an error code comes from a proxy in front of
// the relay, and counts as no response once its Retry-After has passed.
func (tx *Tx) OutboxUnreached(now int64) ([]Unreached, error) {
	return rows(tx, func(r scanner) (u Unreached, err error) { return u, r.Scan(&u.MessageID, &u.Peer) },
		`SELECT message_id, peer FROM outbox WHERE state = 'pending' AND next_attempt_at > ?1 AND relay = '' AND last_error = 'relay_unavailable'
		AND EXISTS (SELECT 1 FROM attempt a WHERE a.message_id = outbox.message_id AND number = outbox.attempts
			AND outbox.next_attempt_at IN (a.next_attempt_at, `+parked+`) AND remote_code = '' AND (status = 0 OR status >= 500)
			AND NOT EXISTS (SELECT 1 FROM `+relayFailures+` WHERE a.at + (value ->> 'retryAfter') > ?1))
		ORDER BY +seq`, now)
}

// MakeDue makes a pending message due at now, unless a relay has accepted it.
func (tx *Tx) MakeDue(messageID string, now int64) error {
	return tx.run("UPDATE outbox SET next_attempt_at = min(next_attempt_at, ?) WHERE message_id = ? AND state = 'pending' AND relay = ''", now, messageID)
}

package store

import "github.com/ace-toolkit/ace/core/fault"

const (
	// hasFailed matches the pending entries whose latest attempt failed. It selects outbox_failed.
	hasFailed = "state = 'pending' AND last_error > ''"

	// withLatestAttempt joins each entry with its latest attempt, as a.
	withLatestAttempt = `outbox INDEXED BY outbox_failed
		CROSS JOIN attempt a ON a.message_id = outbox.message_id AND a.number = outbox.attempts`

	// relayFailures has a row for each [RelayFailure] of the attempt a.
	relayFailures = "json_each(nullif(a.failures, ''))"
)

// EarlyRetries makes messages due ahead of their schedule. It leaves parked copies to their
// probe. It is plumbing.
type EarlyRetries struct{ tx *Tx }

// EarlyRetries returns the retries in this transaction.
func (tx *Tx) EarlyRetries() EarlyRetries { return EarlyRetries{tx} }

// AnyDue reports whether a message whose latest attempt failed is due and unclaimed at now.
func (r EarlyRetries) AnyDue(now int64) (bool, error) {
	return r.tx.get("SELECT 1 FROM outbox INDEXED BY outbox_failed WHERE "+hasFailed+
		" AND next_attempt_at <= ?1 AND claimed_until <= ?1 AND NOT "+awaitsParts+" LIMIT 1", []any{now}, new(int))
}

// NotBefore returns when the Retry-After of the pending messages to a peer ends, or 0 without one.
func (r EarlyRetries) NotBefore(peer string) (at int64, err error) {
	_, err = r.tx.get("SELECT coalesce(max(a.at + (value ->> 'retryAfter')), 0) FROM "+withLatestAttempt+
		", "+relayFailures+" WHERE "+hasFailed+" AND peer = ?", []any{peer}, &at)
	return at, err
}

// PeersFailedWith returns the peers with a pending message whose latest attempt failed with code.
func (r EarlyRetries) PeersFailedWith(code fault.Code) ([]string, error) {
	return rows(r.tx, scanPeer, "SELECT DISTINCT peer FROM outbox WHERE "+hasFailed+" AND last_error = ?", string(code))
}

// Advance moves the next attempt of a peer's messages forward to at, if the latest one failed with
// code, locally or at any of the peer's relays. It reports whether there were any.
func (r EarlyRetries) Advance(peer string, code fault.Code, at int64) (bool, error) {
	moved, err := rows(r.tx, scanPeer, "UPDATE outbox INDEXED BY outbox_failed SET next_attempt_at = ?3 WHERE "+hasFailed+`
		AND peer = ?1 AND next_attempt_at > ?3 AND next_attempt_at < `+parked+`
		AND (last_error = ?2 OR EXISTS (SELECT 1 FROM attempt a, `+relayFailures+`
			WHERE a.message_id = outbox.message_id AND a.number = outbox.attempts AND value ->> 'code' = ?2))
		RETURNING peer`, peer, string(code), at)
	return len(moved) > 0, err
}

// AdvanceAccepted is [EarlyRetries.Advance] for the messages whose latest attempt succeeded at or
// after since, and which have no receipt yet.
func (r EarlyRetries) AdvanceAccepted(peer string, since, at int64) (bool, error) {
	moved, err := rows(r.tx, scanPeer, `UPDATE outbox SET next_attempt_at = ?3
		WHERE state = 'pending' AND next_attempt_at > ?3 AND next_attempt_at < `+parked+` AND +peer = ?1
		AND EXISTS (SELECT 1 FROM attempt a
			WHERE a.message_id = outbox.message_id AND a.number = outbox.attempts AND a.code = '' AND a.at >= ?2)
		RETURNING peer`, peer, since, at)
	return len(moved) > 0, err
}

// UnansweredBy returns the messages that are not due at now, and whose latest attempt got no
// response from a relay; see [Tx.OutboxUnreached]. It leaves out a message whose latest attempt
// was itself the result of [EarlyRetries.CutShort].
func (r EarlyRetries) UnansweredBy(relay string, now int64) ([]Due, error) {
	return rows(r.tx, scanDue, "SELECT a.message_id, peer, claimed_until FROM "+withLatestAttempt+" WHERE "+hasFailed+`
		AND last_error = 'relay_unavailable' AND outbox.next_attempt_at > ?2 AND outbox.next_attempt_at = a.next_attempt_at
		AND NOT a.cut_short
		AND NOT EXISTS (SELECT 1 FROM attempt WHERE message_id = a.message_id AND number = a.number - 1 AND cut_short)
		AND EXISTS (SELECT 1 FROM `+relayFailures+` WHERE value ->> 'relay' = ?1 AND value ->> 'remoteCode' = ''
			AND value ->> 'status' NOT BETWEEN 1 AND 499)`, relay, now)
}

// CutShort moves the next attempt of a result of [EarlyRetries.UnansweredBy] forward to at.
func (r EarlyRetries) CutShort(messageID string, at int64) error {
	err := r.tx.run(`UPDATE attempt SET cut_short = 1
		WHERE message_id = ?1 AND number = (SELECT attempts FROM outbox WHERE message_id = ?1)`, messageID)
	if err != nil {
		return err
	}
	return r.tx.run("UPDATE outbox SET next_attempt_at = min(next_attempt_at, ?) WHERE message_id = ?", at, messageID)
}

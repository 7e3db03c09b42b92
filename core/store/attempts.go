package store

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/core/fault"
)

// The store keeps this many of a message's first and latest attempts.
const (
	firstAttempts = 3
	lastAttempts  = 13
)

// Attempt is the result of one attempt to deliver a message (06#outbox-sender).
type Attempt struct {
	MessageID       string
	Number          int // from 1
	At              int64
	Relay           string // that accepted the packet or caused the failure; "" if none was contacted
	Status          int    // HTTP status, or 0 without a response
	Code            string // error code, or "" if a relay accepted the packet
	RemoteCode      string // the relay's error code, or ""
	Prekey          string // that the packet was encrypted to; "" if no packet was built
	PrekeyIsPeer    bool
	PermitExpiresAt int64 // of the permit presented, or 0
	NextAttemptAt   int64
}

const attemptColumns = "message_id, number, at, relay, status, code, remote_code, prekey, prekey_is_peer, permit_expires_at, next_attempt_at"

func (a *Attempt) fields() []any {
	return []any{&a.MessageID, &a.Number, &a.At, &a.Relay, &a.Status, &a.Code, &a.RemoteCode, &a.Prekey, &a.PrekeyIsPeer, &a.PermitExpiresAt, &a.NextAttemptAt}
}

// AddAttempt records an attempt. The first 3 and the last 13 attempts are kept
// while the message is in the Outbox.
func (tx *Tx) AddAttempt(a Attempt) error {
	err := tx.run("INSERT OR REPLACE INTO attempt ("+attemptColumns+") VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
		a.MessageID, a.Number, a.At, a.Relay, a.Status, a.Code, a.RemoteCode, a.Prekey, a.PrekeyIsPeer, a.PermitExpiresAt, a.NextAttemptAt)
	if err != nil || a.Number <= firstAttempts+lastAttempts {
		return err
	}
	return tx.run("DELETE FROM attempt WHERE message_id = ? AND number > ? AND number <= ?", a.MessageID, firstAttempts, a.Number-lastAttempts)
}

// Attempts returns the stored attempts of a message, in order.
func (tx *Tx) Attempts(messageID string) ([]Attempt, error) {
	return rows(tx, func(r scanner) (a Attempt, err error) { return a, r.Scan(a.fields()...) },
		"SELECT "+attemptColumns+" FROM attempt WHERE message_id = ? ORDER BY number", messageID)
}

// RelayFailure is how one of a peer's relays failed in an attempt. The fields are those of
// [Attempt].
type RelayFailure struct {
	Relay      string `json:"relay"`
	Status     int    `json:"status"`
	Code       string `json:"code"`
	RemoteCode string `json:"remoteCode"`
	RetryAfter int64  `json:"retryAfter,omitempty"` // in seconds
	Note       string `json:"note,omitempty"`       // what is known beyond the codes
}

// SetRelayFailures adds the failure of each relay to a recorded attempt.
func (tx *Tx) SetRelayFailures(messageID string, number int, failures []RelayFailure) error {
	if len(failures) == 0 {
		return nil
	}
	text, err := json.Marshal(failures)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return tx.run("UPDATE attempt SET failures = ? WHERE message_id = ? AND number = ?", string(text), messageID, number)
}

// FailingPeers returns up to limit peers with a pending message whose last attempt failed.
// The parts of a file can fail before its message has an attempt.
func (tx *Tx) FailingPeers(limit int) ([]string, error) {
	return rows(tx, func(r scanner) (peer string, err error) { return peer, r.Scan(&peer) },
		`SELECT DISTINCT +peer FROM outbox WHERE state = 'pending' AND last_error <> ''
		AND (attempts > 0 OR type = 'ace-toolkit:file:1') LIMIT ?`, limit)
}

// RelayFailures returns those of the latest attempt of any pending message to a peer.
func (tx *Tx) RelayFailures(peer string) (failures []RelayFailure, err error) {
	var text string
	_, err = tx.get(`SELECT failures FROM outbox JOIN attempt USING (message_id)
		WHERE state = 'pending' AND peer = ? ORDER BY at DESC, seq DESC, number DESC LIMIT 1`, []any{peer}, &text)
	if err != nil || text == "" {
		return nil, err
	}
	err = json.Unmarshal([]byte(text), &failures)
	return failures, fault.Wrapf(fault.StorageFailed, err, "record of an attempt")
}

package store

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/core/fault"
)

// This file has the queries from which a diagnosis concludes why a message has not arrived.

// Observations reads and records what relays and peers have answered. It is plumbing.
type Observations struct{ tx *Tx }

// Observations returns the observations in this transaction.
func (tx *Tx) Observations() Observations { return Observations{tx} }

// LastAttempt returns the latest attempt of a message, with the failure of each relay. The
// attempt is zero if none is stored.
func (o Observations) LastAttempt(messageID string) (a Attempt, failures []RelayFailure, err error) {
	var text string
	_, err = o.tx.get("SELECT "+attemptColumns+", failures FROM attempt WHERE message_id = ? ORDER BY number DESC LIMIT 1",
		[]any{messageID}, append(a.fields(), &text)...)
	if err != nil || text == "" {
		return a, nil, err
	}

	err = json.Unmarshal([]byte(text), &failures)
	return a, failures, fault.Wrapf(fault.StorageFailed, err, "record of an attempt")
}

// AcceptedAfter reports whether a relay has accepted the newest message to a peer after the
// attempt of an older one. Within one second, only the order of first attempts is known.
func (o Observations) AcceptedAfter(peer string, a Attempt) (bool, error) {
	since := a.At
	if a.Number > 1 {
		since++
	}
	return o.tx.get(`SELECT 1 FROM attempt WHERE code = '' AND relay <> '' AND at >= ?3 AND message_id = (
		SELECT message_id FROM outbox WHERE seq > (SELECT seq FROM outbox WHERE message_id = ?2)
		AND +peer = ?1 AND attempts > 0 ORDER BY seq DESC LIMIT 1)`, []any{peer, a.MessageID, since}, new(int))
}

// LastFailed returns the pending message to a peer whose attempt has failed last, or "". It
// prefers the owner's mail to control messages.
func (o Observations) LastFailed(peer string) (messageID string, err error) {
	_, err = o.tx.get(`SELECT message_id FROM outbox WHERE state = 'pending' AND +peer = ? AND last_error <> ''
		ORDER BY control, (SELECT max(at) FROM attempt a WHERE a.message_id = outbox.message_id) DESC, seq DESC LIMIT 1`,
		[]any{peer}, &messageID)
	return messageID, err
}

// FailedFirstInLine returns the next message to a peer that awaits its first attempt, if an attempt
// that did not count has failed.
func (o Observations) FailedFirstInLine(peer string) (OutboxEntry, bool, error) {
	return o.tx.oneOutbox("SELECT "+outboxColumns+` FROM outbox WHERE last_error <> '' AND seq = (
		SELECT min(seq) FROM outbox WHERE peer = ? AND state = 'pending' AND attempts = 0)`, peer)
}

// Unsupported returns, by peer, the last message that the peer has rejected with
// unsupported_schema since a time, unless it has accepted a later one of that type.
func (o Observations) Unsupported(since int64) (map[string]string, error) {
	list, err := rows(o.tx, func(r scanner) (d Due, err error) { return d, r.Scan(&d.Peer, &d.MessageID) },
		`SELECT peer, message_id FROM (
			SELECT peer, message_id, type, max(seq) AS last FROM outbox
			WHERE state = 'rejected' AND remote_code = 'unsupported_schema' AND +settled_at >= ? AND NOT control GROUP BY +peer) r
		WHERE NOT EXISTS (SELECT 1 FROM outbox o WHERE o.seq > r.last AND +o.peer = r.peer AND +o.type = r.type AND +o.state = 'delivered')`,
		since)
	if err != nil {
		return nil, err
	}

	byPeer := map[string]string{}
	for _, d := range list {
		byPeer[d.Peer] = d.MessageID
	}
	return byPeer, nil
}

const (
	entryMissing = "entry_missing" // a counter
	cardRefusal  = "card_refusal"  // a note
)

// EntryMissingAt returns when the identity's relays last did not serve its descriptor. It returns
// 0 if they have served it since, or if a receipt has arrived since.
func (o Observations) EntryMissingAt() (int64, error) {
	at, _, err := o.tx.counter(entryMissing)
	if err != nil || at == 0 {
		return 0, err
	}

	reached, err := o.tx.get("SELECT 1 FROM outbox WHERE state <> 'pending' AND settled_at > ? AND +state = 'delivered' LIMIT 1",
		[]any{at}, new(int))
	if err != nil || reached {
		return 0, err
	}
	return at, nil
}

// SetEntryMissingAt sets the result of [Observations.EntryMissingAt].
func (o Observations) SetEntryMissingAt(at int64) error { return o.tx.setCounter(entryMissing, at) }

// HandleRefusal is a relay's refusal of a card record that claims a handle.
type HandleRefusal struct {
	Handle  string `json:"handle"`  // as an address, with the relay's host
	Taken   bool   `json:"taken"`   // it is reserved, or belongs to another identity
	RetryAt int64  `json:"retryAt"` // the end of Retry-After, or 0
}

// HandleRefusal returns the last refusal. It is zero if a relay has accepted a card record since.
func (o Observations) HandleRefusal() (r HandleRefusal, err error) {
	text, err := o.tx.note(cardRefusal)
	if err != nil || text == "" {
		return r, err
	}

	err = json.Unmarshal([]byte(text), &r)
	return r, fault.Wrapf(fault.StorageFailed, err, "record of a refused handle")
}

// SetHandleRefusal sets the result of [Observations.HandleRefusal].
func (o Observations) SetHandleRefusal(r HandleRefusal) error {
	if r == (HandleRefusal{}) {
		return o.tx.run("DELETE FROM note WHERE name = ?", cardRefusal)
	}

	text, err := json.Marshal(r)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return o.tx.setNote(cardRefusal, string(text))
}

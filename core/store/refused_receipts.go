package store

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/core/fault"
)

const (
	// refusedReceiptNote and a peer's ACE ID name the note of a [RefusedReceipt].
	refusedReceiptNote = "receipt refused "

	// refusedReceiptSeconds is how long a refusal counts. A sender that still waits repeats its
	// message every hour (06#outbox-sender), and each repetition gets another receipt.
	refusedReceiptSeconds = 2 * 3600
)

// RefusedReceipt is the last receipt for a peer, which none of its relays has accepted.
type RefusedReceipt struct {
	Peer     string         `json:"peer"`
	At       int64          `json:"at"`
	Failures []RelayFailure `json:"failures"`
}

// SetRefusedReceipt records a refusal, and removes those that no longer count.
func (o Observations) SetRefusedReceipt(r RefusedReceipt) error {
	text, err := json.Marshal(r)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}

	err = o.tx.run("DELETE FROM note WHERE name > ?1 AND name < ?1 || '~' AND value ->> 'at' <= ?2",
		refusedReceiptNote, r.At-refusedReceiptSeconds)
	if err != nil {
		return err
	}
	return o.tx.setNote(refusedReceiptNote+r.Peer, string(text))
}

// HasRefusedReceipt reports whether a refusal is recorded for a peer.
func (o Observations) HasRefusedReceipt(peer string) (bool, error) {
	text, err := o.tx.note(refusedReceiptNote + peer)
	return text != "", err
}

// ClearRefusedReceipt removes the refusal for a peer, if there is one.
func (o Observations) ClearRefusedReceipt(peer string) error {
	return o.tx.run("DELETE FROM note WHERE name = ?", refusedReceiptNote+peer)
}

// RefusedReceipts returns at most limit of the refusals that count at now.
func (o Observations) RefusedReceipts(now int64, limit int) ([]RefusedReceipt, error) {
	return rows(o.tx, scanRefusedReceipt,
		"SELECT value FROM note WHERE name > ?1 AND name < ?1 || '~' AND value ->> 'at' > ?2 ORDER BY name LIMIT ?3",
		refusedReceiptNote, now-refusedReceiptSeconds, limit)
}

func scanRefusedReceipt(row scanner) (r RefusedReceipt, err error) {
	var text string
	if err := row.Scan(&text); err != nil {
		return r, err
	}

	err = json.Unmarshal([]byte(text), &r)
	return r, err
}

package store

import "strings"

// Pairing is a link that this identity has made, or one with which it is joining.
// Package delivery defines the states and the content of Body.
type Pairing struct {
	ID        string
	Joining   bool
	State     string
	Peer      string // "" for a link that nobody has used
	CreatedAt int64
	ExpiresAt int64
	Body      []byte // nil when it is damaged
	Damaged   error  // wraps [ErrDamaged] if the body cannot be decrypted
}

const selectPairing = "SELECT id, joining, state, peer, created_at, expires_at, sealed FROM pairing "

func (tx *Tx) scanPairing(r scanner) (p Pairing, err error) {
	err = r.Scan(&p.ID, &p.Joining, &p.State, &p.Peer, &p.CreatedAt, &p.ExpiresAt, &p.Body)
	p.Body, p.Damaged = tx.openBody(pairingTable, "", p.ID, p.Body)
	return p, err
}

// Pairings returns all pairings, oldest first.
func (tx *Tx) Pairings() ([]Pairing, error) {
	return rows(tx, tx.scanPairing, selectPairing+"ORDER BY created_at, rowid")
}

// PairingsWith returns the pairings with a peer, oldest first.
func (tx *Tx) PairingsWith(peer string) ([]Pairing, error) {
	return rows(tx, tx.scanPairing, selectPairing+"WHERE peer = ? ORDER BY created_at, rowid", peer)
}

// SetPairing inserts or replaces a pairing.
func (tx *Tx) SetPairing(p Pairing) error {
	return tx.run("INSERT OR REPLACE INTO pairing VALUES (?, ?, ?, ?, ?, ?, ?)",
		p.ID, p.Joining, p.State, p.Peer, p.CreatedAt, p.ExpiresAt, tx.sealBody(pairingTable, "", p.ID, p.Body))
}

// PrunePairings deletes the pairings that expired at or before until, and the request
// times before it. It also deletes the refused requests that are no longer repeated.
func (tx *Tx) PrunePairings(until int64) error { return tx.PrunePairingsExcept(until, nil) }

// PrunePairingsExcept is [Tx.PrunePairings], but keeps each of the given joins until it has led
// into a room or its failure has been reported.
func (tx *Tx) PrunePairingsExcept(until int64, joins []string) error {
	if err := tx.run(`DELETE FROM pairing WHERE expires_at <= ?
		AND (instr(?, id) = 0 OR EXISTS (SELECT 1 FROM room_pairing AS r WHERE r.pairing = id))`, until, strings.Join(joins, " ")); err != nil {
		return err
	}
	if err := tx.pruneRefusedRequests(); err != nil {
		return err
	}
	return tx.run("DELETE FROM repeated_request WHERE max(at, failed_at) <= ?", until)
}

// RequestRepeated returns when a relay last accepted a repeated request to a peer, or 0.
func (tx *Tx) RequestRepeated(peer string) (at int64, err error) {
	_, err = tx.get("SELECT at FROM repeated_request WHERE peer = ?", []any{peer}, &at)
	return at, err
}

// SetRequestRepeated sets the result of [Tx.RequestRepeated], and clears that of
// [Tx.RequestFailed].
func (tx *Tx) SetRequestRepeated(peer string, at int64) error {
	return tx.run("INSERT OR REPLACE INTO repeated_request (peer, at) VALUES (?, ?)", peer, at)
}

// SetRequestFailed records that a request found the peer away.
func (tx *Tx) SetRequestFailed(peer string, at int64) error {
	return tx.run("INSERT INTO repeated_request VALUES (?, 0, ?) ON CONFLICT DO UPDATE SET failed_at = excluded.failed_at", peer, at)
}

// RequestFailed returns the time of [Tx.SetRequestFailed], or 0.
func (tx *Tx) RequestFailed(peer string) (at int64, err error) {
	_, err = tx.get("SELECT failed_at FROM repeated_request WHERE peer = ?", []any{peer}, &at)
	return at, err
}

const cardOpened = "card_opened"

// CardOpened reports whether the stored card record is open only because a request is
// expected, and whether that has ever been the case.
func (tx *Tx) CardOpened() (opened, ever bool, err error) {
	value, ever, err := tx.counter(cardOpened)
	return value != 0, ever, err
}

// SetCardOpened sets the result of [Tx.CardOpened].
func (tx *Tx) SetCardOpened(opened bool) error {
	if was, _, err := tx.CardOpened(); err != nil || was == opened {
		return err
	}
	if opened {
		return tx.setCounter(cardOpened, 1)
	}
	return tx.setCounter(cardOpened, 0)
}

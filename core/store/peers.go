package store

// Pin is the verified key event log of a peer (01#pinning).
type Pin struct {
	KEL       []byte // canonical JSON
	FetchedAt int64
}

// Pin returns the pin of a peer and whether there is one.
func (tx *Tx) Pin(peer string) (Pin, bool, error) {
	var p Pin
	ok, err := tx.get("SELECT kel, fetched_at FROM pin WHERE peer = ?", []any{peer}, &p.KEL, &p.FetchedAt)
	return p, ok, err
}

// SetPin pins a log.
func (tx *Tx) SetPin(peer string, p Pin) error {
	return tx.run("INSERT INTO pin VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET kel = excluded.kel, fetched_at = excluded.fetched_at",
		peer, p.KEL, p.FetchedAt)
}

// Pinned returns the ACE IDs of all pinned peers, sorted.
func (tx *Tx) Pinned() ([]string, error) {
	return rows(tx, text, "SELECT peer FROM pin ORDER BY peer")
}

// PinRefreshed returns when a packet last caused a refresh of peer's pin, and
// whether one ever did.
func (tx *Tx) PinRefreshed(peer string) (int64, bool, error) {
	var at int64
	ok, err := tx.get("SELECT at FROM pin_refresh WHERE peer = ?", []any{peer}, &at)
	return at, ok, err
}

// SetPinRefreshed records that a packet caused a refresh of peer's pin.
func (tx *Tx) SetPinRefreshed(peer string, at int64) error {
	return tx.run("INSERT INTO pin_refresh VALUES (?, ?) ON CONFLICT DO UPDATE SET at = excluded.at", peer, at)
}

// Descriptor returns the cached PublishedAgent of a peer as canonical JSON, nil
// when there is none.
func (tx *Tx) Descriptor(peer string) ([]byte, error) {
	var raw []byte
	_, err := tx.get("SELECT raw FROM descriptor WHERE peer = ?", []any{peer}, &raw)
	return raw, err
}

// SetDescriptor caches a PublishedAgent.
func (tx *Tx) SetDescriptor(peer string, raw []byte) error {
	return tx.run("INSERT INTO descriptor VALUES (?, ?) ON CONFLICT DO UPDATE SET raw = excluded.raw", peer, raw)
}

// Card is the newest verified CardBundle of an identity (04#card-record).
type Card struct {
	IssuedAt     int64
	ClaimsDigest string
	Raw          []byte // canonical JSON, or nil if only the horizon is kept
}

// Card returns a peer's stored card and whether there is one.
func (tx *Tx) Card(peer string) (Card, bool, error) {
	var c Card
	ok, err := tx.get("SELECT issued_at, claims_digest, raw FROM card WHERE peer = ?", []any{peer}, &c.IssuedAt, &c.ClaimsDigest, &c.Raw)
	return c, ok, err
}

// SetCard stores a card unless the stored one has a later issuedAt.
func (tx *Tx) SetCard(peer string, c Card) error {
	return tx.run(`INSERT INTO card VALUES (?, ?, ?, COALESCE(?, x'')) ON CONFLICT DO UPDATE
		SET issued_at = excluded.issued_at, claims_digest = excluded.claims_digest, raw = excluded.raw
		WHERE excluded.issued_at >= card.issued_at`, peer, c.IssuedAt, c.ClaimsDigest, c.Raw)
}

// DeleteCard removes a peer's card and its horizon.
func (tx *Tx) DeleteCard(peer string) error {
	return tx.run("DELETE FROM card WHERE peer = ?", peer)
}

// HandlePin returns the ACE ID pinned for a handle at a home, "" when none is.
func (tx *Tx) HandlePin(home, handle string) (string, error) {
	var peer string
	_, err := tx.get("SELECT peer FROM handle_pin WHERE home = ? AND handle = ?", []any{home, handle}, &peer)
	return peer, err
}

// PinnedHandle returns the handle pinned for a peer at a home, "" when none is.
func (tx *Tx) PinnedHandle(peer, home string) (string, error) {
	var handle string
	_, err := tx.get("SELECT handle FROM handle_pin WHERE peer = ? AND home = ?", []any{peer, home}, &handle)
	return handle, err
}

// AnyPinnedHandle returns a handle that is pinned for a peer, and its home relay.
// Both are "" if there is none.
func (tx *Tx) AnyPinnedHandle(peer string) (home, handle string, err error) {
	_, err = tx.get("SELECT home, handle FROM handle_pin WHERE peer = ? ORDER BY home LIMIT 1", []any{peer}, &home, &handle)
	return home, handle, err
}

// SetHandlePin pins (home, handle) to a peer, unless it is pinned already.
func (tx *Tx) SetHandlePin(home, handle, peer string) error {
	return tx.run("INSERT INTO handle_pin VALUES (?, ?, ?) ON CONFLICT DO NOTHING", home, handle, peer)
}

func text(r scanner) (s string, err error) { return s, r.Scan(&s) }

package store

// Revocation records that the owner has ended the contact with a peer.
type Revocation struct {
	// IssuedUntil is the latest issue time of the permits that no longer readmit the peer.
	IssuedUntil int64
	// Permit is the peer's permit, kept only to send it the notice. It is empty afterwards.
	Permit []byte
	// Automatic says that the contact has ended without a decision of the owner, for example
	// with a membership in a room.
	Automatic bool
}

// Revocation returns the latest revocation of a peer and whether there is one.
func (tx *Tx) Revocation(peer string) (r Revocation, ok bool, err error) {
	ok, err = tx.get("SELECT issued_until, permit, automatic FROM revocation WHERE peer = ?", []any{peer}, &r.IssuedUntil, &r.Permit, &r.Automatic)
	return r, ok, err
}

// SetRevocation replaces the revocation of a peer.
func (tx *Tx) SetRevocation(peer string, r Revocation) error {
	return tx.run("INSERT OR REPLACE INTO revocation VALUES (?, ?, coalesce(?, x''), ?)", peer, r.IssuedUntil, r.Permit, r.Automatic)
}

package store

// Renewal selects the admitted peers whose permits need renewal. A peer matches
// if all of these are true:
//   - The permit held from it is unexpired at Now.
//   - Its latest permit from this identity was issued at or before IssuedBy.
//   - It has left a request unanswered (see [Tx.SetUnanswered]), or a permit in
//     either direction expires by EndsBy.
type Renewal struct{ Now, IssuedBy, EndsBy int64 }

const (
	renewable = `state = 'admitted'
		AND EXISTS (SELECT 1 FROM permit WHERE peer = contact.peer AND direction = 'held' AND expires_at > ?1)
		AND EXISTS (SELECT 1 FROM permit WHERE peer = contact.peer AND direction = 'issued' AND issued_at <= ?2)`
	selectRenewals = "SELECT " + contactColumns + " FROM contact WHERE " + renewable + ` AND peer IN (
		SELECT peer FROM contact WHERE unanswered = 1 UNION ALL
		SELECT peer FROM permit WHERE expires_at > ?1 AND expires_at <= ?3) ORDER BY since, peer`
	selectRenewal = "SELECT 1 FROM contact WHERE peer = ?4 AND " + renewable + ` AND (unanswered = 1 OR
		EXISTS (SELECT 1 FROM permit WHERE peer = ?4 AND +expires_at > ?1 AND +expires_at <= ?3))`
)

// ContactsDueARenewal returns the rows that r selects, oldest first.
func (tx *Tx) ContactsDueARenewal(r Renewal) ([]Contact, error) {
	return rows(tx, scanContact, selectRenewals, r.Now, r.IssuedBy, r.EndsBy)
}

// ContactDueARenewal reports whether r selects a peer.
func (tx *Tx) ContactDueARenewal(peer string, r Renewal) (bool, error) {
	return tx.get(selectRenewal, []any{r.Now, r.IssuedBy, r.EndsBy, peer}, new(int))
}

// SetUnanswered records that a relay accepted a request for an admitted peer.
func (tx *Tx) SetUnanswered(peer string) error {
	return tx.run("UPDATE contact SET unanswered = 1 WHERE peer = ? AND state = 'admitted'", peer)
}

// ClearUnanswered undoes [Tx.SetUnanswered].
func (tx *Tx) ClearUnanswered(peer string) error {
	return tx.run("UPDATE contact SET unanswered = 0 WHERE peer = ? AND unanswered = 1", peer)
}

// SetPendingReply records that an admitted peer's request for a profile awaits its reply.
// An empty profile clears the record, and so does [Tx.SetContact].
func (tx *Tx) SetPendingReply(peer, profile string) error {
	return tx.run("UPDATE contact SET reply_profile = ? WHERE peer = ? AND state = 'admitted'", profile, peer)
}

// PendingReply returns the profile that [Tx.SetPendingReply] recorded, or "".
func (tx *Tx) PendingReply(peer string) (profile string, err error) {
	_, err = tx.get("SELECT reply_profile FROM contact WHERE peer = ?", []any{peer}, &profile)
	return profile, err
}

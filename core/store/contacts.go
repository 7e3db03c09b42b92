package store

// Contact is one row of the admission table (05#05--admission).
type Contact struct {
	Peer      string
	State     string
	Profile   string // "" when none is recorded
	Since     int64
	ExpiresAt int64 // 0 for never
}

const contactColumns = "peer, state, profile, since, expires_at"

func scanContact(r scanner) (c Contact, err error) {
	return c, r.Scan(&c.Peer, &c.State, &c.Profile, &c.Since, &c.ExpiresAt)
}

// Contact returns a peer's row and whether there is one that is unexpired at
// now.
func (tx *Tx) Contact(peer string, now int64) (Contact, bool, error) {
	var c Contact
	ok, err := tx.get("SELECT "+contactColumns+" FROM contact WHERE peer = ? AND (expires_at = 0 OR expires_at > ?)",
		[]any{peer, now}, &c.Peer, &c.State, &c.Profile, &c.Since, &c.ExpiresAt)
	return c, ok, err
}

// Contacts returns the rows that have not expired at now, oldest first.
func (tx *Tx) Contacts(now int64) ([]Contact, error) {
	return rows(tx, scanContact, "SELECT "+contactColumns+" FROM contact WHERE expires_at = 0 OR expires_at > ? ORDER BY since, peer", now)
}

// SetContact inserts or replaces a peer's row.
func (tx *Tx) SetContact(c Contact) error {
	return tx.run(`INSERT OR REPLACE INTO contact (`+contactColumns+`, permit_under, prekey_lost_until)
		VALUES (?, ?, ?, ?, ?, coalesce((SELECT delegation FROM permit WHERE peer = ? AND direction = 'issued'), ''),
			coalesce((SELECT prekey_lost_until FROM contact WHERE peer = ?), 0))`,
		c.Peer, c.State, c.Profile, c.Since, c.ExpiresAt, c.Peer, c.Peer)
}

// Use two ranges of permit_under, because <> would scan the whole index.
const selectDueContacts = "SELECT " + contactColumns + " FROM contact WHERE state = 'admitted' AND permit_under < ? UNION SELECT " +
	contactColumns + " FROM contact WHERE state = 'admitted' AND permit_under > ? UNION SELECT " +
	contactColumns + " FROM contact WHERE state = 'admitted' AND prekey_lost_until <> 0 AND prekey_lost_until > ? UNION SELECT " +
	contactColumns + " FROM contact WHERE reply_profile > '' ORDER BY since, peer"

// ContactsDueARefresh returns the admitted peers that need a refresh, oldest
// first. A peer needs one if its newest issued permit was not signed under
// delegation, if it may still encrypt to a lost prekey at now (see
// [Tx.SetPrekeyLost]), or if a reply to it is pending (see [Tx.SetPendingReply]).
func (tx *Tx) ContactsDueARefresh(delegation string, now int64) ([]Contact, error) {
	return rows(tx, scanContact, selectDueContacts, delegation, delegation, now)
}

// ContactDueARefresh reports whether a peer is one of [Tx.ContactsDueARefresh].
func (tx *Tx) ContactDueARefresh(peer, delegation string, now int64) (due bool, err error) {
	if due, err = tx.ContactDueAPermit(peer, delegation); err != nil || due {
		return due, err
	}
	if profile, err := tx.PendingReply(peer); err != nil || profile != "" {
		return err == nil, err
	}
	return tx.PrekeyLost(peer, now)
}

// ContactDueAPermit reports whether a peer is admitted and its newest issued
// permit was not signed under the given delegation.
func (tx *Tx) ContactDueAPermit(peer, delegation string) (due bool, err error) {
	return tx.get("SELECT 1 FROM contact WHERE peer = ? AND state = 'admitted' AND permit_under <> ?", []any{peer, delegation}, new(int))
}

// SetPrekeyLost records that, until the given time, any admitted peer may
// encrypt to a published prekey whose seed is lost.
func (tx *Tx) SetPrekeyLost(until int64) error {
	return tx.run("UPDATE contact SET prekey_lost_until = ? WHERE state = 'admitted'", until)
}

// ClearPrekeyLost undoes [Tx.SetPrekeyLost] for a peer that has been sent the
// current prekey.
func (tx *Tx) ClearPrekeyLost(peer string) error {
	return tx.run("UPDATE contact SET prekey_lost_until = 0 WHERE peer = ?", peer)
}

// PrekeyLost reports whether a peer is admitted and may encrypt at now to a prekey
// that was lost.
func (tx *Tx) PrekeyLost(peer string, now int64) (lost bool, err error) {
	return tx.get("SELECT 1 FROM contact WHERE peer = ? AND state = 'admitted' AND prekey_lost_until > ?", []any{peer, now}, new(int))
}

// DeleteContact removes the row of a peer.
func (tx *Tx) DeleteContact(peer string) error {
	if err := tx.DeleteRefusedRequest(peer); err != nil {
		return err
	}
	return tx.run("DELETE FROM contact WHERE peer = ?", peer)
}

// Request is a held contact request (05#flow).
type Request struct {
	Peer       string
	Body       []byte // canonical JSON of the ace:contact:1 body, nil when it is damaged
	ReceivedAt int64
	Damaged    error // wraps [ErrDamaged] if the body cannot be decrypted
}

func (q *Request) fields() []any { return []any{&q.Peer, &q.Body, &q.ReceivedAt} }

func (tx *Tx) scanRequest(r scanner) (q Request, err error) {
	err = r.Scan(q.fields()...)
	q.Body, q.Damaged = tx.openBody(requestTable, q.Peer, "", q.Body)
	return q, err
}

// Requests returns the requests received after the given time, oldest first.
func (tx *Tx) Requests(after int64) ([]Request, error) {
	return rows(tx, tx.scanRequest, "SELECT peer, sealed, received_at FROM request WHERE received_at > ? ORDER BY received_at, seq", after)
}

// RequestHeads is [Tx.Requests] without the bodies.
func (tx *Tx) RequestHeads(after int64) ([]Request, error) {
	return rows(tx, func(r scanner) (q Request, err error) { return q, r.Scan(&q.Peer, &q.ReceivedAt) },
		"SELECT peer, received_at FROM request WHERE received_at > ? ORDER BY received_at, seq", after)
}

// Request returns the request of a peer received after the given time.
func (tx *Tx) Request(peer string, after int64) (Request, bool, error) {
	var q Request
	ok, err := tx.get("SELECT peer, sealed, received_at FROM request WHERE peer = ? AND received_at > ?", []any{peer, after}, q.fields()...)
	if ok {
		q.Body, q.Damaged = tx.openBody(requestTable, q.Peer, "", q.Body)
	}
	return q, ok, err
}

// AddRequest stores a request and replaces the sender's earlier one.
func (tx *Tx) AddRequest(q Request) error {
	if err := tx.DeleteRequest(q.Peer); err != nil {
		return err
	}
	return tx.run("INSERT INTO request (peer, sealed, received_at) VALUES (?, ?, ?)", q.Peer, tx.sealBody(requestTable, q.Peer, "", q.Body), q.ReceivedAt)
}

// DeleteRequest removes the request of a peer.
func (tx *Tx) DeleteRequest(peer string) error {
	return tx.run("DELETE FROM request WHERE peer = ?", peer)
}

// PermitDirection says who issued a permit.
type PermitDirection string

// The directions of a permit.
const (
	PermitIssued PermitDirection = "issued" // by this identity to the peer
	PermitHeld   PermitDirection = "held"   // by the peer to this identity
)

// Permit is a stored delivery permit (05#delivery-permits).
type Permit struct {
	Raw                 []byte // canonical JSON
	IssuedAt, ExpiresAt int64
	Delegation          string // that signed it; issued permits only
}

const permitColumns = "raw, issued_at, expires_at, delegation"

func (p *Permit) fields() []any { return []any{&p.Raw, &p.IssuedAt, &p.ExpiresAt, &p.Delegation} }

// Permit returns the permit kept for a peer and whether there is one.
func (tx *Tx) Permit(peer string, d PermitDirection) (Permit, bool, error) {
	var p Permit
	ok, err := tx.get("SELECT "+permitColumns+" FROM permit WHERE peer = ? AND direction = ?", []any{peer, string(d)}, p.fields()...)
	return p, ok, err
}

// SetPermit stores a permit and replaces the peer's earlier one.
func (tx *Tx) SetPermit(peer string, d PermitDirection, p Permit) error {
	err := tx.run("INSERT OR REPLACE INTO permit (peer, direction, "+permitColumns+") VALUES (?, ?, ?, ?, ?, ?)",
		peer, string(d), p.Raw, p.IssuedAt, p.ExpiresAt, p.Delegation)
	if err != nil || d != PermitIssued {
		return err
	}
	return tx.run("UPDATE contact SET permit_under = ? WHERE peer = ?", p.Delegation, peer)
}

// DeletePermits forgets the permits issued to and held from a peer.
func (tx *Tx) DeletePermits(peer string) error {
	if err := tx.run("UPDATE contact SET permit_under = '' WHERE peer = ?", peer); err != nil {
		return err
	}
	return tx.run("DELETE FROM permit WHERE peer = ?", peer)
}

// PeerPermit is a permit with the peer it is kept for.
type PeerPermit struct {
	Peer      string
	Direction PermitDirection
	Permit
}

// Permits returns all permits kept, by peer.
func (tx *Tx) Permits() ([]PeerPermit, error) {
	return rows(tx, func(r scanner) (p PeerPermit, err error) {
		return p, r.Scan(append([]any{&p.Peer, &p.Direction}, p.fields()...)...)
	}, "SELECT peer, direction, "+permitColumns+" FROM permit ORDER BY peer, direction")
}

// CountPermits returns how many kept permits were issued at since or later and
// have not expired at now.
func (tx *Tx) CountPermits(d PermitDirection, since, now int64) (int, error) {
	var n int
	_, err := tx.get("SELECT COUNT(*) FROM permit WHERE direction = ? AND issued_at >= ? AND expires_at > ?",
		[]any{string(d), since, now}, &n)
	return n, err
}

package relaydb

import (
	"context"
	"database/sql"

	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
)

// RegistrationClosed reports whether the store belongs to a private relay.
func (d *DB) RegistrationClosed(ctx context.Context) (bool, error) {
	return d.read(ctx, storerule.SelectClosed, nil, new(int64))
}

// SetRegistrationClosed records whether the store belongs to a private relay.
func (d *DB) SetRegistrationClosed(ctx context.Context, closed bool) error {
	query := storerule.SetOpen
	if closed {
		query = storerule.SetClosed
	}
	return d.write(ctx, func(t *tx) error {
		_, err := t.exec(query)
		return err
	})
}

// AccessList names a list that the operator maintains.
type AccessList string

// The lists. Each value is the name of its table.
const (
	// Allowed holds the ACE IDs that may register at a closed relay.
	Allowed AccessList = "allowed_ids"
	// Banned holds the networks, in CIDR notation, whose requests are refused.
	Banned AccessList = "banned_networks"
)

// Table returns the list's table for use in a query. It panics for an unknown list.
func (l AccessList) Table() string {
	if l != Allowed && l != Banned {
		panic("relaydb: unknown access list")
	}
	return string(l)
}

// AccessEntry is an entry of an [AccessList].
type AccessEntry struct {
	Value   string // an ACE ID or a network
	Note    string // of the operator
	AddedAt int64
}

// AddAccess adds an entry to a list. If the value is listed already, a note that
// is not empty replaces its note.
func (d *DB) AddAccess(ctx context.Context, list AccessList, e AccessEntry) error {
	query := "INSERT INTO " + list.Table() + ` (value, note, added_at) VALUES (?, ?, ?)
ON CONFLICT DO UPDATE SET note = excluded.note WHERE excluded.note <> ''`
	return d.write(ctx, func(t *tx) error {
		_, err := t.exec(query, e.Value, e.Note, e.AddedAt)
		return err
	})
}

// RemoveAccess removes a value from a list. Refusal: Unknown.
func (d *DB) RemoveAccess(ctx context.Context, list AccessList, value string) error {
	return d.changeOne(ctx, "DELETE FROM "+list.Table()+" WHERE value = ?", value)
}

// HasAccess reports whether a list contains a value.
func (d *DB) HasAccess(ctx context.Context, list AccessList, value string) (bool, error) {
	return d.read(ctx, "SELECT 1 FROM "+list.Table()+" WHERE value = ?", []any{value}, new(int64))
}

// Access returns the entries of a list, oldest first.
func (d *DB) Access(ctx context.Context, list AccessList) (all []AccessEntry, err error) {
	err = d.each(ctx, "SELECT value, note, added_at FROM "+list.Table()+" ORDER BY added_at, value", nil, func(rows *sql.Rows) (bool, error) {
		var e AccessEntry
		err := rows.Scan(&e.Value, &e.Note, &e.AddedAt)
		all = append(all, e)
		return true, err
	})
	return all, err
}

// Invitation is the record of a registration code.
type Invitation struct {
	Digest    string // hex SHA-256 of the code
	Note      string // of the operator
	CreatedAt int64
	ExpiresAt int64
	UsedBy    string // ACE ID, or "" while the code is unused
}

// Invite stores an unused invitation, and deletes those that had expired when it
// was created. Storing the same digest again changes nothing.
func (d *DB) Invite(ctx context.Context, i Invitation) error {
	return d.write(ctx, func(t *tx) error {
		if _, err := t.exec("DELETE FROM invitations WHERE expires_at <= ?", i.CreatedAt); err != nil {
			return err
		}
		_, err := t.exec("INSERT INTO invitations (digest, note, created_at, expires_at, used_by) VALUES (?, ?, ?, ?, '') ON CONFLICT DO NOTHING",
			i.Digest, i.Note, i.CreatedAt, i.ExpiresAt)
		return err
	})
}

// Redeem binds an invitation to an identity, which can redeem it again if its
// registration then fails. It refuses with Unknown if the invitation is missing,
// expired or bound to another identity.
func (d *DB) Redeem(ctx context.Context, digest, aceID string, now int64) error {
	return d.changeOne(ctx, "UPDATE invitations SET used_by = ? WHERE digest = ? AND expires_at > ? AND used_by IN ('', ?)", aceID, digest, now, aceID)
}

// Uninvite deletes an invitation. Refusal: Unknown.
func (d *DB) Uninvite(ctx context.Context, digest string) error {
	return d.changeOne(ctx, "DELETE FROM invitations WHERE digest = ?", digest)
}

// Invitations returns the invitations, oldest first.
func (d *DB) Invitations(ctx context.Context) (all []Invitation, err error) {
	err = d.each(ctx, "SELECT digest, note, created_at, expires_at, used_by FROM invitations ORDER BY created_at, digest", nil, func(rows *sql.Rows) (bool, error) {
		var i Invitation
		err := rows.Scan(&i.Digest, &i.Note, &i.CreatedAt, &i.ExpiresAt, &i.UsedBy)
		all = append(all, i)
		return true, err
	})
	return all, err
}

// changeOne runs a statement and refuses with Unknown if it changes no row.
func (d *DB) changeOne(ctx context.Context, query string, args ...any) error {
	return d.write(ctx, func(t *tx) error {
		n, err := t.exec(query, args...)
		if err == nil && n == 0 {
			err = Unknown
		}
		return err
	})
}

package pgdb

import (
	"context"

	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// RegistrationClosed is [relaydb.DB.RegistrationClosed].
func (d *DB) RegistrationClosed(ctx context.Context) (bool, error) {
	return d.read(ctx, storerule.SelectClosed, nil, new(int64))
}

// SetRegistrationClosed is [relaydb.DB.SetRegistrationClosed].
func (d *DB) SetRegistrationClosed(ctx context.Context, closed bool) error {
	query := storerule.SetOpen
	if closed {
		query = storerule.SetClosed
	}
	return d.write(ctx, func(t *tx) error {
		t.exec(query)
		return nil
	})
}

// AddAccess is [relaydb.DB.AddAccess].
func (d *DB) AddAccess(ctx context.Context, list relaydb.AccessList, e relaydb.AccessEntry) error {
	return d.write(ctx, func(t *tx) error {
		t.exec("INSERT INTO "+list.Table()+` (value, note, added_at) VALUES ($1, $2, $3)
ON CONFLICT (value) DO UPDATE SET note = excluded.note WHERE excluded.note <> ''`, e.Value, e.Note, e.AddedAt)
		return nil
	})
}

// RemoveAccess is [relaydb.DB.RemoveAccess].
func (d *DB) RemoveAccess(ctx context.Context, list relaydb.AccessList, value string) error {
	return d.changeOne(ctx, "DELETE FROM "+list.Table()+" WHERE value = $1", value)
}

// HasAccess is [relaydb.DB.HasAccess].
func (d *DB) HasAccess(ctx context.Context, list relaydb.AccessList, value string) (bool, error) {
	return d.read(ctx, "SELECT FROM "+list.Table()+" WHERE value = $1", []any{value})
}

// Access is [relaydb.DB.Access].
func (d *DB) Access(ctx context.Context, list relaydb.AccessList) (all []relaydb.AccessEntry, err error) {
	var e relaydb.AccessEntry
	err = d.each(ctx, "SELECT value, note, added_at FROM "+list.Table()+" ORDER BY added_at, value", nil,
		[]any{&e.Value, &e.Note, &e.AddedAt}, func() bool { all = append(all, e); return true })
	return all, err
}

// Invite is [relaydb.DB.Invite].
func (d *DB) Invite(ctx context.Context, i relaydb.Invitation) error {
	return d.write(ctx, func(t *tx) error {
		t.exec("DELETE FROM invitations WHERE expires_at <= $1", i.CreatedAt)
		t.exec("INSERT INTO invitations (digest, note, created_at, expires_at, used_by) VALUES ($1, $2, $3, $4, '') ON CONFLICT DO NOTHING",
			i.Digest, i.Note, i.CreatedAt, i.ExpiresAt)
		return nil
	})
}

// Redeem is [relaydb.DB.Redeem].
func (d *DB) Redeem(ctx context.Context, digest, aceID string, now int64) error {
	return d.changeOne(ctx, "UPDATE invitations SET used_by = $1 WHERE digest = $2 AND expires_at > $3 AND used_by IN ('', $1)", aceID, digest, now)
}

// Uninvite is [relaydb.DB.Uninvite].
func (d *DB) Uninvite(ctx context.Context, digest string) error {
	return d.changeOne(ctx, "DELETE FROM invitations WHERE digest = $1", digest)
}

// Invitations is [relaydb.DB.Invitations].
func (d *DB) Invitations(ctx context.Context) (all []relaydb.Invitation, err error) {
	var i relaydb.Invitation
	err = d.each(ctx, "SELECT digest, note, created_at, expires_at, used_by FROM invitations ORDER BY created_at, digest", nil,
		[]any{&i.Digest, &i.Note, &i.CreatedAt, &i.ExpiresAt, &i.UsedBy}, func() bool { all = append(all, i); return true })
	return all, err
}

// changeOne runs a statement and refuses with Unknown if it changes no row.
func (d *DB) changeOne(ctx context.Context, sql string, args ...any) error {
	return d.write(ctx, func(t *tx) error {
		ok, err := t.row(sql+" RETURNING true", args, nil)
		return orRefuse(ok, err, relaydb.Unknown)
	})
}

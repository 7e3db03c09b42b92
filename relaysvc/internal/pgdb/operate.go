package pgdb

import (
	"context"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

func (d *DB) accounts(ctx context.Context, match string, args ...any) (all []relaydb.Account, err error) {
	var a relaydb.Account
	var entries, bytes *int64
	err = d.each(ctx, `
SELECT i.ace_id, coalesce(h.handle, ''), i.registered, i.suspended, i.registered_at, coalesce(i.retired_at, 0), i.network, i.stored,
  q.entries, q.bytes, q.strangers, u.entries, u.bytes
FROM identities i JOIN queues q ON q.identity = i.id
LEFT JOIN handles h ON h.identity = i.id LEFT JOIN quotas u ON u.identity = i.id WHERE `+match, args,
		[]any{&a.ACEID, &a.Handle, &a.Registered, &a.Suspended, &a.RegisteredAt, &a.RetiredAt, &a.Network, &a.Stored, &a.Entries, &a.Bytes, &a.Strangers, &entries, &bytes},
		func() bool {
			a.Quota = nil
			if entries != nil {
				a.Quota = &relaydb.Quota{Entries: *entries, Bytes: *bytes}
			}
			all = append(all, a)
			return true
		})
	return all, err
}

// Account is [relaydb.DB.Account].
func (d *DB) Account(ctx context.Context, aceID string) (relaydb.Account, error) {
	found, err := d.accounts(ctx, "ace_id = $1", aceID)
	if err := orRefuse(len(found) > 0, err, relaydb.Unknown); err != nil {
		return relaydb.Account{}, err
	}
	return found[0], nil
}

// Accounts is [relaydb.DB.Accounts].
func (d *DB) Accounts(ctx context.Context, after string, limit int) ([]relaydb.Account, error) {
	return d.accounts(ctx, "ace_id > $1 ORDER BY ace_id LIMIT $2", after, limit)
}

// Suspend is [relaydb.DB.Suspend].
func (d *DB) Suspend(ctx context.Context, aceID string, suspended bool) error {
	return d.writeOwner(ctx, aceID, func(t *tx, o *owner) error {
		t.exec("UPDATE identities SET suspended = $2 WHERE id = $1", o.id, suspended)
		t.relist(o)
		return nil
	})
}

// Purge is [relaydb.DB.Purge]. It returns when no instance serves a stream of the
// identity.
func (d *DB) Purge(ctx context.Context, aceID string, now int64) error {
	return d.supersede(ctx, aceID, func(t *tx) error {
		o, err := t.lock(aceID, relaydb.Unknown)
		if err := orRefuse(o.Registered, err, relaydb.NotRegistered); err != nil {
			return err
		}
		return t.retire(o, storerule.PurgeBarrier(now, o.Timestamp), now)
	})
}

// SetQuota is [relaydb.DB.SetQuota].
func (d *DB) SetQuota(ctx context.Context, aceID string, q *relaydb.Quota) error {
	return d.writeOwner(ctx, aceID, func(t *tx, o *owner) error {
		t.exec("DELETE FROM quotas WHERE identity = $1", o.id)
		if q != nil {
			t.exec("INSERT INTO quotas (identity, entries, bytes) VALUES ($1, $2, $3)", o.id, q.Entries, q.Bytes)
		}
		return nil
	})
}

// Handles is [relaydb.DB.Handles].
func (d *DB) Handles(ctx context.Context, after string, limit int) (all []relaydb.Handle, err error) {
	var h relaydb.Handle
	err = d.each(ctx, `
SELECT * FROM (
  SELECT handle, ace_id, bound_at FROM handles JOIN identities ON id = identity
  UNION ALL SELECT handle, '', at FROM reserved_handles) h
WHERE handle > $1 ORDER BY handle LIMIT $2`, []any{after, limit}, []any{&h.Handle, &h.ACEID, &h.At}, func() bool { all = append(all, h); return true })
	return all, err
}

// Reserve is [relaydb.DB.Reserve].
func (d *DB) Reserve(ctx context.Context, handle, skeleton string, now int64) error {
	return d.write(ctx, func(t *tx) error {
		t.lockSkeleton(skeleton)
		bound, err := t.row("SELECT FROM handles WHERE skeleton = $1", []any{skeleton})
		if err := orRefuse(!bound, err, relaydb.Taken); err != nil {
			return err
		}
		t.exec("INSERT INTO reserved_handles (skeleton, handle, at) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING", skeleton, handle, now)
		return nil
	})
}

// Release is [relaydb.DB.Release].
func (d *DB) Release(ctx context.Context, skeleton string) error {
	return d.write(ctx, func(t *tx) error {
		ok, err := t.row("DELETE FROM reserved_handles WHERE skeleton = $1 RETURNING true", []any{skeleton}, nil)
		return orRefuse(ok, err, relaydb.Unknown)
	})
}

// Totals is [relaydb.DB.Totals].
func (d *DB) Totals(ctx context.Context) (identities, entries int, err error) {
	_, err = d.read(ctx, "SELECT (SELECT count(*) FROM identities WHERE registered), coalesce(sum(entries + strangers), 0)::bigint FROM queues", nil, &identities, &entries)
	return identities, entries, err
}

// Stats is [relaydb.DB.Stats], for all instances together. FileSize is the size of
// the tables with their indexes.
func (d *DB) Stats(ctx context.Context, now int64) (relaydb.Stats, error) {
	s := relaydb.Stats{Damaged: d.damaged.Load()}
	_, err := d.read(ctx, `
SELECT q.*, i.*,
  greatest(0, $1::bigint + $2::bigint - (SELECT min(expires_at) FROM entries WHERE stranger = false AND expires_at > $1),
              $1 + $3::bigint - (SELECT min(expires_at) FROM entries WHERE stranger = true AND expires_at > $1)),
  (SELECT count(*) FROM quarantine), (SELECT count(*) FROM nonces), (SELECT coalesce(max(stored), 0) FROM networks),
  (SELECT coalesce(max(bytes), 0)::bigint FROM (SELECT sum(bytes) AS bytes FROM network_queued GROUP BY network) n),
  (SELECT coalesce(sum(pg_total_relation_size(oid)), 0)::bigint FROM pg_class
   WHERE relkind = 'r' AND relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = 'relay'::regclass))
FROM (SELECT coalesce(sum(entries + strangers), 0)::bigint, coalesce(sum(bytes + stranger_bytes), 0)::bigint, coalesce(sum(strangers), 0)::bigint FROM queues) q,
  (SELECT count(*) FILTER (WHERE registered), count(*) FILTER (WHERE registered AND suspended), count(*) FILTER (WHERE NOT registered) FROM identities) i`,
		[]any{now, wire.OfflineWindowSeconds, wire.ContactRequestTTLSeconds},
		&s.Entries, &s.Bytes, &s.StrangerEntries, &s.Registered, &s.Suspended, &s.Retired,
		&s.OldestAge, &s.Quarantined, &s.Nonces, &s.NetworkStored, &s.NetworkQueued, &s.FileSize)
	return s, err
}

package pgdb

import (
	"context"

	"github.com/ace-toolkit/ace/core/wire"
)

// Sweep deletes expired data. Instances may sweep concurrently: each skips the rows
// that another transaction has locked.
func (d *DB) Sweep(ctx context.Context, now int64) error {
	now = d.expiry(now)
	retention := now - wire.OfflineWindowSeconds
	nonces := now
	if d.options.Elapsed != nil { // the clock is not trusted, so another instance's may be behind
		nonces -= 2 * maxSkew
	}
	if err := d.sweepRows(ctx, "nonces", "expires_at < $1", nonces); err != nil {
		return err
	}
	if err := d.sweepRows(ctx, "quarantine", "at <= $1", retention); err != nil {
		return err
	}
	for _, s := range []struct {
		find    string
		until   int64
		release func(t *tx, o *owner, until int64) error
	}{
		{"SELECT identity FROM entries WHERE stranger = false AND expires_at <= $1 ORDER BY expires_at", now, (*tx).releaseEntries},
		{"SELECT identity FROM entries WHERE stranger = true AND expires_at <= $1 ORDER BY expires_at", now, (*tx).releaseEntries},
		{"SELECT id FROM identities WHERE retired_at <= $1 AND kel_kept", retention, (*tx).releaseKEL},
		{"SELECT identity FROM descriptors WHERE expires_at <= $1 AND agent IS NOT NULL", now, (*tx).releaseDescriptor},
		{"SELECT identity FROM wakes WHERE used_at <= $1", retention, (*tx).releaseWake},
	} {
		if err := d.sweepOwners(ctx, s.find, s.until, s.release); err != nil {
			return err
		}
	}
	return nil
}

// sweepRows deletes rows that are part of no total.
func (d *DB) sweepRows(ctx context.Context, table, match string, until int64) error {
	const step = 1000
	for n := step; n == step; {
		if err := d.write(ctx, func(t *tx) error {
			_, err := t.row(`
WITH gone AS (DELETE FROM `+table+` WHERE ctid = ANY (ARRAY(SELECT ctid FROM `+table+` WHERE `+match+` LIMIT $2 FOR UPDATE SKIP LOCKED)) RETURNING 1)
SELECT count(*) FROM gone`, []any{until, step}, &n)
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// sweepOwners locks the identities that find returns and calls release for each.
// The data may have changed before the lock, so release checks the time again.
func (d *DB) sweepOwners(ctx context.Context, find string, until int64, release func(*tx, *owner, int64) error) error {
	for {
		var ids []int64
		err := d.write(ctx, func(t *tx) error {
			if _, err := t.row("SELECT ARRAY(SELECT identity FROM queues WHERE identity = ANY (ARRAY("+find+" LIMIT 16)) FOR NO KEY UPDATE SKIP LOCKED)",
				[]any{until}, &ids); err != nil {
				return err
			}
			for _, id := range ids {
				o, err := t.lockID(id)
				if err != nil {
					return err
				}
				if err := release(t, o, until); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil || len(ids) == 0 {
			return err
		}
	}
}

func (t *tx) releaseEntries(o *owner, until int64) error {
	_, err := t.remove(o, "AND expires_at <= $2 LIMIT $3", until, removeBatch)
	return err
}

func (t *tx) releaseKEL(o *owner, until int64) error {
	t.exec(`
WITH i AS (UPDATE identities SET kel_kept = false WHERE id = $1 AND retired_at <= $2 RETURNING id)
DELETE FROM kels WHERE identity = (SELECT id FROM i)`, o.id, until)
	return t.settle(o)
}

func (t *tx) releaseDescriptor(o *owner, until int64) error {
	t.exec(`
WITH d AS (UPDATE descriptors SET agent = NULL WHERE identity = $1 AND expires_at <= $2 RETURNING identity)
DELETE FROM descriptor_profiles WHERE identity = (SELECT identity FROM d)`, o.id, until)
	t.relist(o)
	return t.settle(o)
}

func (t *tx) releaseWake(o *owner, until int64) error {
	t.exec("DELETE FROM wakes WHERE identity = $1 AND used_at <= $2", o.id, until)
	return t.settle(o)
}

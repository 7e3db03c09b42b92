package relaydb

import (
	"context"

	"github.com/ace-toolkit/ace/core/wire"
)

// An unregistered identity keeps some fixed-size rows permanently. Its row in
// identities has the barrier, the epoch start and the last event. Its rows in
// descriptors and cards have the newest issuedAt and claims. Its KEL is kept for
// OFFLINE_WINDOW_SECONDS (07#registration).

// releaseBatch limits the items that one sweep transaction deletes. Each can be
// a megabyte.
const releaseBatch = 32

const (
	selectRetiredKEL        = "SELECT id FROM identities WHERE retired_at IS NOT NULL AND retired_at <= ? AND kel_kept = 1 LIMIT 1"
	selectExpiredDescriptor = "SELECT identity FROM descriptors WHERE expires_at <= ? AND agent IS NOT NULL LIMIT 1"
	selectUnusedWake        = "SELECT identity FROM wakes WHERE used_at <= ? LIMIT 1"
)

// releaseExpired deletes expired KELs of unregistered identities, descriptors,
// wake registrations and quarantined packets.
func (d *DB) releaseExpired(ctx context.Context, now int64) error {
	for _, release := range []func(context.Context, int64) error{d.releaseKELs, d.releaseDescriptors, d.releaseWakes, d.releaseQuarantine} {
		if err := release(ctx, now); err != nil {
			return err
		}
	}
	return nil
}

// releaseKELs deletes the KELs of identities that unregistered
// OFFLINE_WINDOW_SECONDS ago.
func (d *DB) releaseKELs(ctx context.Context, now int64) error {
	return d.release(ctx, selectRetiredKEL, now-wire.OfflineWindowSeconds, (*tx).releaseKEL)
}

func (t *tx) releaseKEL(id int64) error {
	if _, err := t.exec("DELETE FROM kels WHERE identity = ?", id); err != nil {
		return err
	}
	if _, err := t.exec("UPDATE identities SET kel_kept = 0 WHERE id = ?", id); err != nil {
		return err
	}
	return t.settle(id)
}

// releaseDescriptors deletes expired descriptors. Lookups already ignore them;
// this frees their bytes and removes them from the directory.
func (d *DB) releaseDescriptors(ctx context.Context, now int64) error {
	return d.release(ctx, selectExpiredDescriptor, now, (*tx).releaseDescriptor)
}

func (t *tx) releaseDescriptor(id int64) error {
	if _, err := t.exec("UPDATE descriptors SET agent = NULL WHERE identity = ?", id); err != nil {
		return err
	}
	if _, err := t.exec("DELETE FROM descriptor_profiles WHERE identity = ?", id); err != nil {
		return err
	}
	if err := t.relist(id); err != nil {
		return err
	}
	return t.settle(id)
}

// release calls one for every ID that query returns for the given time, in
// batches of one transaction each. one must make the row stop matching.
func (d *DB) release(ctx context.Context, query string, time int64, one func(t *tx, id int64) error) error {
	for more := true; more; {
		if err := d.write(ctx, func(t *tx) error {
			for range releaseBatch {
				var id int64
				var err error
				if more, err = t.row(query, []any{time}, &id); err != nil || !more {
					return err
				}
				if err := one(t, id); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

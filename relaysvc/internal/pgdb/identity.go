package pgdb

import (
	"context"

	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

const identityColumns = "registered, incarnation, registered_at, digest, coalesce(barrier, -1), kel_end, end_seq, epoch_seq, epoch_hash, kel_kept"

func identityFields(i *relaydb.Identity) []any {
	return []any{&i.Registered, &i.Incarnation, &i.Timestamp, &i.Digest, &i.Barrier, &i.KELEnd, &i.EndSeq, &i.EpochSeq, &i.EpochHash, &i.KELKept}
}

// owner is an identity whose lock the transaction holds.
type owner struct {
	relaydb.Identity
	id, stored, lastSeq int64
	network             string
}

// lock locks and reads an identity. If there is none, it returns the refusal.
func (t *tx) lock(aceID string, missing relaydb.Refusal) (*owner, error) {
	return t.lockWhere("ace_id = $1", aceID, missing)
}

// lockID is lock for the key of an identity's row.
func (t *tx) lockID(id int64) (*owner, error) { return t.lockWhere("id = $1", id, relaydb.Unknown) }

func (t *tx) lockWhere(match string, key any, missing relaydb.Refusal) (*owner, error) {
	const from = " FROM identities JOIN queues q ON identity = id WHERE "
	o, locked := &owner{}, false
	t.each("SELECT id"+from+match+" FOR NO KEY UPDATE OF q", []any{key}, []any{&o.id}, func() { locked = true })
	_, err := t.row("SELECT "+identityColumns+", stored, last_seq, network"+from+match, []any{key},
		append(identityFields(&o.Identity), &o.stored, &o.lastSeq, &o.network)...)
	return o, orRefuse(locked, err, missing)
}

// Identity is [relaydb.DB.Identity].
func (d *DB) Identity(ctx context.Context, aceID string) (i relaydb.Identity, err error) {
	ok, err := d.read(ctx, "SELECT "+identityColumns+" FROM identities WHERE ace_id = $1", []any{aceID}, identityFields(&i)...)
	return i, orRefuse(ok, err, relaydb.NotRegistered)
}

// KEL is [relaydb.DB.KEL].
func (d *DB) KEL(ctx context.Context, aceID, kelEnd string) (log []byte, err error) {
	ok, err := d.read(ctx, "SELECT log FROM identities JOIN kels ON identity = id WHERE ace_id = $1 AND kel_end = $2", []any{aceID, kelEnd}, &log)
	return log, orRefuse(ok, err, relaydb.Changed)
}

// Register is [relaydb.DB.Register]. It returns when no instance serves a stream
// of an earlier registration.
func (d *DB) Register(ctx context.Context, r relaydb.Registration, seen *relaydb.Identity) error {
	if seen == nil {
		return d.write(ctx, func(t *tx) error { return t.insertIdentity(r) })
	}
	return d.supersede(ctx, r.ACEID, func(t *tx) error { return t.updateIdentity(r, *seen) })
}

func (t *tx) insertIdentity(r relaydb.Registration) error {
	t.lockName(r.ACEID)
	known, err := t.row("SELECT FROM identities WHERE ace_id = $1", []any{r.ACEID})
	if err := orRefuse(!known, err, relaydb.Changed); err != nil {
		return err
	}
	stored := storerule.HorizonBytes + int64(len(r.KEL))
	if err := t.chargeNetwork(r.Network, stored, r.Budget); err != nil {
		return err
	}
	t.exec(`
WITH i AS (
  INSERT INTO identities (ace_id, registered, incarnation, registered_at, digest, kel_end, end_seq, epoch_seq, epoch_hash, network, stored)
  VALUES ($1, true, 1, $2, $3, $4, $5, $6, $7, $8, $9) RETURNING id),
k AS (INSERT INTO kels (identity, log) SELECT id, $10 FROM i)
INSERT INTO queues (identity) SELECT id FROM i`,
		r.ACEID, r.Timestamp, r.Digest, r.KELEnd, r.EndSeq, r.EpochSeq, r.EpochHash, r.Network, stored, r.KEL)
	return nil
}

func (t *tx) updateIdentity(r relaydb.Registration, seen relaydb.Identity) error {
	o, err := t.lock(r.ACEID, relaydb.Changed)
	if err := orRefuse(o.Identity == seen, err, relaydb.Changed); err != nil {
		return err
	}
	if seen.Registered && seen.KELEnd == r.KELEnd {
		t.exec("UPDATE identities SET registered_at = $2, digest = $3 WHERE id = $1", o.id, r.Timestamp, r.Digest)
		return nil
	}
	// An identity that registers again is charged to its new network.
	if !seen.Registered && o.network != r.Network {
		err = t.move(o, r)
	} else {
		err = t.replace(o, kelSize, len(r.KEL), r.Budget)
	}
	if err != nil {
		return err
	}
	t.exec(`
UPDATE identities SET registered = true, incarnation = incarnation + 1, registered_at = $2, digest = $3,
  kel_end = $4, end_seq = $5, epoch_seq = $6, epoch_hash = $7, retired_at = NULL, kel_kept = true WHERE id = $1`,
		o.id, r.Timestamp, r.Digest, r.KELEnd, r.EndSeq, r.EpochSeq, r.EpochHash)
	t.exec("INSERT INTO kels (identity, log) VALUES ($1, $2) ON CONFLICT (identity) DO UPDATE SET log = excluded.log", o.id, r.KEL)
	t.relist(o)
	t.revoke(o)
	return nil
}

// Unregister is [relaydb.DB.Unregister]. It returns when no instance serves a
// stream of the identity.
func (d *DB) Unregister(ctx context.Context, c relaydb.Caller, seen relaydb.Identity, timestamp, now int64) error {
	return d.supersede(ctx, c.ACEID, func(t *tx) error {
		o, err := t.lock(c.ACEID, relaydb.Changed)
		if err := orRefuse(o.Identity == seen, err, relaydb.Changed); err != nil {
			return err
		}
		if err := t.spend(o, c); err != nil {
			return err
		}
		return t.retire(o, timestamp, now)
	})
}

func (t *tx) retire(o *owner, barrier, now int64) error {
	t.exec("UPDATE identities SET registered = false, incarnation = incarnation + 1, barrier = $2, retired_at = $3 WHERE id = $1", o.id, barrier, now)
	if _, err := t.remove(o, ""); err != nil {
		return err
	}
	t.exec("UPDATE descriptors SET agent = NULL WHERE identity = $1", o.id)
	t.exec("UPDATE cards SET bundle = NULL, home = '', listed = false WHERE identity = $1", o.id)
	for _, table := range []string{"descriptor_profiles", "card_tags", "directory", "blocks", "wakes"} {
		t.exec("DELETE FROM "+table+" WHERE identity = $1", o.id)
	}
	t.revoke(o)
	return t.settle(o)
}

// Spend is [relaydb.DB.Spend].
func (d *DB) Spend(ctx context.Context, c relaydb.Caller) error {
	return d.writeAs(ctx, c, func(*tx, *owner) error { return nil })
}

// writeAs locks the caller, reserves its nonce and runs fn in the same transaction.
func (d *DB) writeAs(ctx context.Context, c relaydb.Caller, fn func(*tx, *owner) error) error {
	return d.write(ctx, func(t *tx) error {
		o, err := t.lock(c.ACEID, relaydb.Changed)
		if err != nil {
			return err
		}
		if err := t.spend(o, c); err != nil {
			return err
		}
		return fn(t, o)
	})
}

// spend reserves a nonce. Refusals: Changed, Replayed.
func (t *tx) spend(o *owner, c relaydb.Caller) error {
	if !o.Registered || o.Incarnation != c.Incarnation || c.Signed != 0 && c.Signed <= t.restoredAt {
		return relaydb.Changed
	}
	fresh, err := t.row("INSERT INTO nonces (identity, nonce, expires_at) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING RETURNING true",
		[]any{o.id, c.Nonce, c.Forget}, nil)
	if err := orRefuse(fresh, err, relaydb.Replayed); err != nil {
		return err
	}
	if c.Fetch != 0 {
		t.rearm(o, c.Fetch)
	}
	return nil
}

// Block is [relaydb.DB.Block].
func (d *DB) Block(ctx context.Context, c relaydb.Caller, b relaydb.Block, peersMax int) error {
	return d.writeAs(ctx, c, func(t *tx, o *owner) error {
		var revision *int64
		var peers int
		_, err := t.row("SELECT max(revision) FILTER (WHERE peer = $2), count(*) FROM blocks WHERE identity = $1", []any{o.id, b.Peer}, &revision, &peers)
		switch {
		case err != nil:
			return err
		case revision != nil && b.Revision <= *revision:
			return relaydb.OldRevision
		case revision == nil && peers >= peersMax:
			return relaydb.TooManyPeers
		}
		t.exec(`
INSERT INTO blocks (identity, peer, blocked, revision) VALUES ($1, $2, $3, $4)
ON CONFLICT (identity, peer) DO UPDATE SET blocked = excluded.blocked, revision = excluded.revision`, o.id, b.Peer, b.Blocked, b.Revision)
		return nil
	})
}

package pgdb

import (
	"context"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// SetWake is [relaydb.DB.SetWake].
func (d *DB) SetWake(ctx context.Context, c relaydb.Caller, w relaydb.WakeTarget, budget, now int64) error {
	return d.writeAs(ctx, c, func(t *tx, o *owner) error {
		if err := t.replace(o, wakeSize, len(w.Gateway)+len(w.Token), budget); err != nil {
			return err
		}
		t.exec(`
INSERT INTO wakes AS w (identity, gateway, token, armed, armed_seq, used_at) VALUES ($1, $2, $3, true, $4, $5)
ON CONFLICT (identity) DO UPDATE SET gateway = $2, token = $3, armed = true, armed_seq = $4, used_at = greatest(w.used_at, $5)`,
			o.id, w.Gateway, w.Token, o.lastSeq, now)
		return nil
	})
}

// DeleteWake is [relaydb.DB.DeleteWake].
func (d *DB) DeleteWake(ctx context.Context, c relaydb.Caller) error {
	return d.writeAs(ctx, c, func(t *tx, o *owner) error {
		t.exec("DELETE FROM wakes WHERE identity = $1", o.id)
		return t.settle(o)
	})
}

// rearm arms and prolongs the wake registration of an identity, if it has one.
func (t *tx) rearm(o *owner, now int64) {
	t.exec("UPDATE wakes SET armed = true, armed_seq = $2, used_at = greatest(used_at, $3) WHERE identity = $1 AND used_at > $4",
		o.id, o.lastSeq, now, now-wire.OfflineWindowSeconds)
}

// needsWake holds for a registration w that is armed, was used after $1 and has a
// new entry, unless the identity has a stream at an instance other than $2
// (07#wake-hints). The caller checks its own streams in memory, because the row of
// a closed stream is deleted later.
const needsWake = `
w.armed AND w.used_at > $1 AND w.armed_seq < (SELECT last_seq FROM queues WHERE identity = w.identity)
AND NOT EXISTS (SELECT FROM live_streams WHERE identity = w.identity AND instance <> $2)`

// Unwoken is [relaydb.DB.Unwoken]. It leaves out identities with an open stream at
// another instance.
func (d *DB) Unwoken(ctx context.Context, aceIDs []string, now int64) (unwoken []string, err error) {
	sql, args := "SELECT ace_id FROM wakes w JOIN identities ON id = identity WHERE "+needsWake, []any{now - wire.OfflineWindowSeconds, d.id}
	if len(aceIDs) > 0 {
		sql, args = sql+" AND ace_id = ANY ($3)", append(args, aceIDs)
	}
	var aceID string
	err = d.each(ctx, sql, args, []any{&aceID}, func() bool { unwoken = append(unwoken, aceID); return true })
	return unwoken, err
}

// Disarm is [relaydb.DB.Disarm].
func (d *DB) Disarm(ctx context.Context, aceIDs []string, now, interval int64) error {
	return d.write(ctx, func(t *tx) error {
		t.exec("SELECT FROM queues q JOIN identities ON id = identity WHERE ace_id = ANY ($1) ORDER BY identity FOR NO KEY UPDATE OF q", aceIDs)
		t.exec(`
UPDATE wakes w SET armed = false, serial = serial + 1, due_at = least(greatest($3::bigint, woken_at + $4::bigint), $3 + $4)
WHERE identity IN (SELECT id FROM identities WHERE ace_id = ANY ($5)) AND `+needsWake, now-wire.OfflineWindowSeconds, d.id, now, interval, aceIDs)
		return nil
	})
}

// DueWakes is [relaydb.DB.DueWakes]. It leaves out wakes that are claimed.
func (d *DB) DueWakes(ctx context.Context, now, limit int64) (due []relaydb.Wake, err error) {
	var target relaydb.WakeTarget
	var at, id, serial int64
	err = d.each(ctx, `
SELECT gateway, token, due_at, identity, serial FROM wakes
WHERE due_at IS NOT NULL AND used_at > $1 AND claimed_until <= now() ORDER BY due_at, identity LIMIT $2`,
		[]any{now - wire.OfflineWindowSeconds, limit}, []any{&target.Gateway, &target.Token, &at, &id, &serial},
		func() bool { due = append(due, relaydb.NewWake(target, at, id, serial)); return true })
	return due, err
}

// ClaimWake reports whether this instance is the one to send w. The claim ends with
// WakeSent or ReleaseWake, or after the given number of seconds if the instance dies.
func (d *DB) ClaimWake(ctx context.Context, w relaydb.Wake, seconds int64) (claimed bool, err error) {
	err = d.write(ctx, func(t *tx) (err error) {
		claimed, err = t.row(`
UPDATE wakes SET claimed_until = now() + $4::bigint * interval '1 s'
WHERE identity = $1 AND serial = $2 AND due_at = $3 AND claimed_until <= now() RETURNING true`, []any{w.Key(), w.Serial(), w.DueAt, seconds}, nil)
		return err
	})
	return claimed && err == nil, err
}

// ReleaseWake ends this instance's claim on a wake that it has not sent.
func (d *DB) ReleaseWake(ctx context.Context, w relaydb.Wake) error {
	return d.write(ctx, func(t *tx) error {
		t.exec("UPDATE wakes SET claimed_until = '-infinity' WHERE identity = $1", w.Key())
		return nil
	})
}

// WakeSent is [relaydb.DB.WakeSent].
func (d *DB) WakeSent(ctx context.Context, w relaydb.Wake, at, interval int64) error {
	return d.write(ctx, func(t *tx) error {
		t.exec(`
UPDATE wakes SET woken_at = $2, claimed_until = '-infinity',
  due_at = CASE WHEN serial <> $3 AND due_at IS NOT NULL THEN greatest(due_at, $4) END WHERE identity = $1`, w.Key(), at, w.Serial(), at+interval)
		return nil
	})
}

// ForgetWake is [relaydb.DB.ForgetWake].
func (d *DB) ForgetWake(ctx context.Context, w relaydb.Wake) error {
	return d.write(ctx, func(t *tx) error {
		o, err := t.lockID(w.Key())
		if err != nil {
			return err
		}
		t.exec("DELETE FROM wakes WHERE identity = $1 AND gateway = $2 AND token = $3", o.id, w.Gateway, w.Token)
		return t.settle(o)
	})
}

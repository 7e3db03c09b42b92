package relaydb

import (
	"context"
	"database/sql"

	"github.com/ace-toolkit/ace/core/wire"
)

// A wake registration is armed when it is stored and whenever its endpoint
// fetches. It is disarmed when a wake becomes due. Due wakes are stored, so they
// survive a restart (07#wake-hints).

// WakeTarget is where the wakes of an identity go.
type WakeTarget struct{ Gateway, Token string }

// SetWake stores or replaces the caller's wake registration and arms it. budget
// is the byte budget of the caller's network, or 0 for no limit. Refusals:
// Changed, Replayed, OverBudget.
func (d *DB) SetWake(ctx context.Context, c Caller, w WakeTarget, budget, now int64) error {
	return d.write(ctx, func(t *tx) error {
		id, err := t.admit(c)
		if err != nil {
			return err
		}
		size := len(w.Gateway) + len(w.Token)
		if err := t.replace(id, "SELECT length(gateway) + length(token) FROM wakes WHERE identity = ?", size, budget); err != nil {
			return err
		}
		// Keep any due wake and the time of the last one.
		_, err = t.exec(`
INSERT INTO wakes (identity, gateway, token, armed, armed_seq, used_at)
SELECT ?, ?, ?, 1, last_seq, ? FROM queues WHERE identity = ?
ON CONFLICT DO UPDATE SET gateway = excluded.gateway, token = excluded.token, armed = 1, armed_seq = excluded.armed_seq,
  used_at = max(used_at, excluded.used_at)`,
			id, w.Gateway, w.Token, now, id)
		return err
	})
}

// DeleteWake removes the caller's wake registration, if there is one.
// Refusals: Changed, Replayed.
func (d *DB) DeleteWake(ctx context.Context, c Caller) error {
	return d.write(ctx, func(t *tx) error {
		id, err := t.admit(c)
		if err != nil {
			return err
		}
		return t.dropWake(id)
	})
}

func (t *tx) dropWake(id int64) error {
	if _, err := t.exec("DELETE FROM wakes WHERE identity = ?", id); err != nil {
		return err
	}
	return t.settle(id)
}

// rearm arms and renews an identity's wake registration, if it has one.
func (t *tx) rearm(id, now int64) error {
	_, err := t.exec(`
UPDATE wakes SET armed = 1, armed_seq = (SELECT last_seq FROM queues q WHERE q.identity = wakes.identity), used_at = max(used_at, ?)
WHERE identity = ? AND used_at > ?`, now, id, now-wire.OfflineWindowSeconds)
	return err
}

const selectUnwoken = `
SELECT i.ace_id FROM identities i JOIN wakes w ON w.identity = i.id JOIN queues q ON q.identity = i.id
WHERE w.armed = 1 AND q.last_seq > w.armed_seq AND w.used_at > ?`

// armedSample limits the registrations that are scanned to rule out that any is
// armed. With more registrations, Unwoken queries each identity.
const armedSample = 100

// selectArmed is true if the sample has an armed registration or is incomplete.
const selectArmed = "SELECT coalesce(max(armed), 0) OR count(*) > ? FROM (SELECT armed FROM wakes LIMIT ?)"

// Unwoken returns the identities whose wake registration is armed and has had an
// entry queued since. It checks aceIDs, or all identities if that is empty.
func (d *DB) Unwoken(ctx context.Context, aceIDs []string, now int64) ([]string, error) {
	var unwoken []string
	collect := func(rows *sql.Rows) (bool, error) {
		var aceID string
		err := rows.Scan(&aceID)
		unwoken = append(unwoken, aceID)
		return true, err
	}
	alive := now - wire.OfflineWindowSeconds
	if len(aceIDs) == 0 {
		return unwoken, d.each(ctx, selectUnwoken, []any{alive}, collect)
	}
	var armed bool
	if _, err := d.read(ctx, selectArmed, []any{armedSample, armedSample + 1}, &armed); err != nil || !armed {
		return nil, err
	}
	for _, aceID := range aceIDs {
		if err := d.each(ctx, selectUnwoken+" AND i.ace_id = ?", []any{alive, aceID}, collect); err != nil {
			return nil, err
		}
	}
	return unwoken, nil
}

// Disarm makes a wake due for each given identity that [DB.Unwoken] would
// return. The wake is due at now, but at least interval seconds after the last
// one.
func (d *DB) Disarm(ctx context.Context, aceIDs []string, now, interval int64) error {
	return d.write(ctx, func(t *tx) error {
		for _, aceID := range aceIDs {
			// A clock that was set back defers by one interval at most.
			if _, err := t.exec(`
UPDATE wakes SET armed = 0, serial = serial + 1, due_at = min(max(?, woken_at + ?), ? + ?)
WHERE identity = (SELECT id FROM identities WHERE ace_id = ?) AND armed = 1 AND used_at > ?
  AND armed_seq < (SELECT last_seq FROM queues q WHERE q.identity = wakes.identity)`,
				now, interval, now, interval, aceID, now-wire.OfflineWindowSeconds); err != nil {
				return err
			}
		}
		return nil
	})
}

// Wake is a wake that is due.
type Wake struct {
	WakeTarget
	DueAt int64

	identity, serial int64
}

// NewWake returns a due wake for another store implementation. key identifies the
// registration, and serial counts the wakes that became due for it.
func NewWake(target WakeTarget, dueAt, key, serial int64) Wake {
	return Wake{WakeTarget: target, DueAt: dueAt, identity: key, serial: serial}
}

// Serial distinguishes the wakes of one registration.
func (w Wake) Serial() int64 { return w.serial }

// Key identifies the wake's registration.
func (w Wake) Key() int64 { return w.identity }

const selectDueWakes = `
SELECT gateway, token, due_at, identity, serial FROM wakes
WHERE due_at IS NOT NULL AND used_at > ? ORDER BY due_at LIMIT ?`

// DueWakes returns at most limit wakes that are or will be due, the earliest
// first, of registrations that have not expired at now.
func (d *DB) DueWakes(ctx context.Context, now, limit int64) ([]Wake, error) {
	var due []Wake
	err := d.each(ctx, selectDueWakes, []any{now - wire.OfflineWindowSeconds, limit},
		func(rows *sql.Rows) (bool, error) {
			var w Wake
			err := rows.Scan(&w.Gateway, &w.Token, &w.DueAt, &w.identity, &w.serial)
			due = append(due, w)
			return true, err
		})
	return due, err
}

// WakeSent records when w was sent. A wake that became due meanwhile is deferred
// until interval seconds after that.
func (d *DB) WakeSent(ctx context.Context, w Wake, at, interval int64) error {
	return d.write(ctx, func(t *tx) error {
		_, err := t.exec(`
UPDATE wakes SET woken_at = ?, due_at = CASE WHEN serial <> ? THEN max(due_at, ?) END WHERE identity = ?`,
			at, w.serial, at+interval, w.identity)
		return err
	})
}

// ForgetWake deletes w's registration after the gateway rejected its token. It
// keeps a registration that has since changed.
func (d *DB) ForgetWake(ctx context.Context, w Wake) error {
	return d.write(ctx, func(t *tx) error {
		var same bool
		if _, err := t.row("SELECT EXISTS (SELECT 1 FROM wakes WHERE identity = ? AND gateway = ? AND token = ?)",
			[]any{w.identity, w.Gateway, w.Token}, &same); err != nil || !same {
			return err
		}
		return t.dropWake(w.identity)
	})
}

// releaseWakes deletes the registrations that were unused for
// OFFLINE_WINDOW_SECONDS.
func (d *DB) releaseWakes(ctx context.Context, now int64) error {
	return d.release(ctx, selectUnusedWake, now-wire.OfflineWindowSeconds, (*tx).dropWake)
}

package relaydb

import (
	"context"

	"github.com/ace-toolkit/ace/core/wire"
)

// quarantine removes an entry with a corrupt packet from its queue. If that
// write fails, the next reader finds the entry again. It is never served.
func (d *DB) quarantine(ctx context.Context, b damage, now int64) {
	d.damaged(b.reason)
	_ = d.write(ctx, func(t *tx) error {
		victims, _, err := t.victims(removeQuery("identity = ? AND generation = ? AND seq = ?"), b.identity, b.generation, b.seq)
		if err != nil || len(victims) == 0 {
			return err // acknowledged meanwhile
		}
		return t.dropAll(victims, func(v victim) error { return t.addToQuarantine(v, now, b.reason) })
	})
}

// addToQuarantine keeps an entry's packet for the operator. A packet in the log
// is copied out, because segments are removed. A packet in the database stays in
// place, because its pages may be damaged.
func (t *tx) addToQuarantine(v victim, now int64, reason string) (err error) {
	if v.place >= 0 {
		if v.body, err = t.copyBody(v); err != nil {
			return err
		}
		if err := t.eraseLater(v); err != nil {
			return err
		}
	}
	_, err = t.exec("INSERT INTO quarantine (identity, generation, seq, at, reason, body) VALUES (?, ?, ?, ?, ?, ?)",
		v.identity, v.generation, v.seq, now, reason, v.body)
	return err
}

// selectOldQuarantine skips packets on damaged pages, which cannot be deleted.
const selectOldQuarantine = "SELECT id FROM quarantine WHERE at <= ? AND reason <> '" + damagedPages + "' LIMIT 1"

// releaseQuarantine deletes packets that were quarantined OFFLINE_WINDOW_SECONDS
// ago. They would have expired by now.
func (d *DB) releaseQuarantine(ctx context.Context, now int64) error {
	return d.release(ctx, selectOldQuarantine, now-wire.OfflineWindowSeconds, (*tx).dropQuarantined)
}

// dropQuarantined deletes a quarantined packet. If its pages are damaged, it
// records that instead.
func (t *tx) dropQuarantined(id int64) error {
	var body int64
	if _, err := t.row("SELECT body FROM quarantine WHERE id = ?", []any{id}, &body); err != nil {
		return err
	}
	if t.damaged[body] {
		_, err := t.exec("UPDATE quarantine SET reason = ? WHERE id = ?", damagedPages, id)
		return err
	}
	if _, err := t.exec("DELETE FROM bodies WHERE id = ?", body); isCorrupt(err) {
		return &damagedBody{err, body}
	} else if err != nil {
		return err
	}
	_, err := t.exec("DELETE FROM quarantine WHERE id = ?", id)
	return err
}

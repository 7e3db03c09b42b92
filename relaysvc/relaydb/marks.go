package relaydb

import (
	"context"
	"database/sql"
)

// A mark is a named time, in Unix seconds, that survives a restart. The table is
// created on first use and is optional, so it needs no new schema version and
// earlier releases can still open the store.
const createMarks = "CREATE TABLE IF NOT EXISTS marks (name TEXT PRIMARY KEY, at INTEGER NOT NULL) STRICT, WITHOUT ROWID"

const (
	markClock  = "clock"      // the expiry clock at a recent sweep
	markHold   = "hold_until" // expiryClock.holdUntil
	markBackup = "backup"     // the last intact backup
)

// marks returns all marks by name.
func (d *DB) marks(ctx context.Context) (map[string]int64, error) {
	marks := map[string]int64{}
	var one int
	if ok, err := d.read(ctx, "SELECT 1 FROM sqlite_schema WHERE name = 'marks'", nil, &one); err != nil || !ok {
		return marks, err
	}
	return marks, d.each(ctx, "SELECT name, at FROM marks", nil, func(rows *sql.Rows) (bool, error) {
		var name string
		var at int64
		err := rows.Scan(&name, &at)
		marks[name] = at
		return true, err
	})
}

// setMarks stores the given marks in one transaction.
func (d *DB) setMarks(ctx context.Context, marks map[string]int64) error {
	return d.write(ctx, func(t *tx) error {
		if err := t.conn.Script(createMarks); err != nil {
			return err
		}
		for name, at := range marks {
			if _, err := t.exec("INSERT OR REPLACE INTO marks (name, at) VALUES (?, ?)", name, at); err != nil {
				return err
			}
		}
		return nil
	})
}

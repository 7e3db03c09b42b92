package store

// What one call of [Tx.DeleteHandled] looks at and removes at most, so that other
// writers need not wait long for it. One message may be larger.
const (
	retentionRows  = 500
	retentionBytes = 4 << 20
)

// inHistory says that a message is in the history of a thread that is kept.
const inHistory = `EXISTS (SELECT 1 FROM thread_entry AS e WHERE e.message_id = m.message_id AND e.peer = m.peer AND e.sender = m.peer)`

const (
	selectHandled = `SELECT received_at, seq, length(sealed), ` + inHistory + ` FROM message AS m
		WHERE handled <> 0 AND received_at <= ? AND (received_at, seq) > (?, ?) ORDER BY received_at, seq LIMIT ?`
	countHandled = `SELECT count(*) FROM message AS m WHERE handled <> 0 AND received_at <= ? AND NOT ` + inHistory
)

// HandledPlace is a place among the handled messages, in the order in which they
// came. The zero value is before all of them.
type HandledPlace struct{ receivedAt, seq int64 }

// handledMessage is a message that is handled.
type handledMessage struct {
	place   HandledPlace
	bytes   int64
	history bool // of a thread
}

func scanHandled(r scanner) (m handledMessage, err error) {
	return m, r.Scan(&m.place.receivedAt, &m.place.seq, &m.bytes, &m.history)
}

// DeleteHandled removes some of the handled messages behind a place that were
// received at or before the given time, but for those in the history of a thread,
// and moves the place behind what it has looked at. It returns how many went, and
// whether there may be more behind the place.
func (tx *Tx) DeleteHandled(until int64, at *HandledPlace) (removed int64, more bool, err error) {
	list, err := rows(tx, scanHandled, selectHandled, until, at.receivedAt, at.seq, retentionRows)
	if err != nil {
		return 0, false, err
	}
	var bytes int64
	for _, m := range list {
		*at = m.place
		if m.history {
			continue
		}
		if err := tx.run("DELETE FROM message WHERE seq = ?", m.place.seq); err != nil {
			return removed, false, err
		}
		tx.scrub = true
		removed++
		if bytes += m.bytes; bytes >= retentionBytes {
			return removed, true, nil
		}
	}
	return removed, len(list) == retentionRows, nil
}

// CountHandled returns how many messages DeleteHandled would remove in all.
func (tx *Tx) CountHandled(until int64) (n int64, err error) {
	_, err = tx.get(countHandled, []any{until}, &n)
	return n, err
}

package store

// Row limits of the bounded tables.
const (
	maxQuarantine = 100
	maxFetches    = 20_000 // twice a relay's default queue
)

// AddRetry counts a fetch of an inbox entry that ended in retry and returns the
// count (06#receive-pipeline).
func (tx *Tx) AddRetry(streamID string, now int64) (n int64, err error) {
	if _, err := tx.FirstRetry(streamID, now); err != nil {
		return 0, err
	}
	if err := tx.run("UPDATE fetch SET retries = retries + 1 WHERE stream_id = ?", streamID); err != nil {
		return 0, err
	}
	_, err = tx.get("SELECT retries FROM fetch WHERE stream_id = ?", []any{streamID}, &n)
	return n, err
}

// FirstRetry returns when a fetch of an inbox entry first ended in retry, and records
// now if none has. It does not count the fetch.
func (tx *Tx) FirstRetry(streamID string, now int64) (int64, error) {
	if at, ok, err := tx.fetchTime(streamID); err != nil || ok {
		return at, err
	}
	return now, tx.setFetchTime(streamID, now)
}

// SetRateLimited records that a peer's relay refused a receipt for its rate. The record
// is a row of the fetch table under the peer's ACE ID, which is never a stream ID.
func (tx *Tx) SetRateLimited(peer string, now int64) error { return tx.setFetchTime(peer, now) }

// RateLimited returns the time of the last [Tx.SetRateLimited] for a peer.
func (tx *Tx) RateLimited(peer string) (at int64, ok bool, err error) { return tx.fetchTime(peer) }

func (tx *Tx) fetchTime(key string) (at int64, ok bool, err error) {
	ok, err = tx.get("SELECT at FROM fetch WHERE stream_id = ?", []any{key}, &at)
	return at, ok, err
}

// setFetchTime writes a row. If the table is full, it first deletes the oldest
// quarter, which removes entries that the relay no longer serves.
func (tx *Tx) setFetchTime(key string, at int64) error {
	var size int64
	_, err := tx.get("SELECT count(*) FROM fetch", nil, &size)
	if err == nil && size >= maxFetches {
		err = tx.run("DELETE FROM fetch WHERE stream_id IN (SELECT stream_id FROM fetch ORDER BY at LIMIT ?)", maxFetches/4)
	}
	if err != nil {
		return err
	}
	return tx.run("INSERT INTO fetch VALUES (?, 0, ?) ON CONFLICT DO UPDATE SET at = excluded.at", key, at)
}

// ClearRetries deletes the count of an entry that has its final disposition.
func (tx *Tx) ClearRetries(streamID string) error {
	return tx.run("DELETE FROM fetch WHERE stream_id = ?", streamID)
}

// Retried reports whether a fetch of an entry has ended in retry.
func (tx *Tx) Retried(streamID string) (bool, error) {
	var n int64
	return tx.get("SELECT retries FROM fetch WHERE stream_id = ?", []any{streamID}, &n)
}

// Retries returns the counts by stream ID.
func (tx *Tx) Retries() (map[string]int64, error) {
	type count struct {
		id string
		n  int64
	}
	counts, err := rows(tx, func(r scanner) (c count, err error) { return c, r.Scan(&c.id, &c.n) }, "SELECT stream_id, retries FROM fetch WHERE retries > 0")
	byID := make(map[string]int64, len(counts))
	for _, c := range counts {
		byID[c.id] = c.n
	}
	return byID, err
}

// Quarantined is an inbox entry that was given up.
type Quarantined struct {
	ID       int64 // assigned by the store
	StreamID string
	Packet   []byte // canonical JSON
	Code     string // of the last failure
	At       int64
	// Unreceipted means that the packet was processed, but its receipt could not
	// be sent.
	Unreceipted bool
}

// AddQuarantine records an entry that was given up. The newest 100 are kept.
func (tx *Tx) AddQuarantine(q Quarantined) error {
	n, err := tx.nextInQuarantine()
	if err != nil {
		return err
	}
	if err := tx.run("INSERT INTO quarantine (seq, stream_id, packet, code, at, unreceipted) VALUES (?, ?, ?, ?, ?, ?)", n, q.StreamID, q.Packet, q.Code, q.At, q.Unreceipted); err != nil {
		return err
	}
	return tx.run("DELETE FROM quarantine WHERE seq <= (SELECT seq FROM quarantine ORDER BY seq DESC LIMIT 1 OFFSET ?)", maxQuarantine)
}

// Quarantine returns the recorded entries, oldest first.
func (tx *Tx) Quarantine() ([]Quarantined, error) {
	return rows(tx, func(r scanner) (q Quarantined, err error) {
		return q, r.Scan(&q.ID, &q.StreamID, &q.Packet, &q.Code, &q.At, &q.Unreceipted)
	},
		"SELECT seq, stream_id, packet, code, at, unreceipted FROM quarantine ORDER BY seq")
}

// DropQuarantined removes a recorded entry, and reports whether there was one.
func (tx *Tx) DropQuarantined(id int64) (bool, error) {
	n, err := tx.exec("DELETE FROM quarantine WHERE seq = ?", id)
	return n > 0, err
}

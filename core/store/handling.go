package store

import (
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/sys/lockname"
)

// Handling records the handler's attempts for one message.
type Handling struct {
	MessageID, Peer string
	Attempts        int // started, including a running one
	Failures        int // attempts that finished with an error
	StartedAt       int64
	Running         bool // the last attempt is running or was interrupted
	LastExit        int  // of the last finished attempt; 128+n for signal n
	LastError       string
	NextAttemptAt   int64
	GivenUp         bool
}

// The values of [Handling.LastError] for a message that was given up because of its age.
const (
	SkippedExpired = "expired"
	SkippedTooOld  = "too_old"
)

const handlingColumns = `message_id, peer, attempts, failures, started_at, running, last_exit, last_error, next_attempt_at, given_up`

func (h *Handling) fields() []any {
	return []any{&h.MessageID, &h.Peer, &h.Attempts, &h.Failures, &h.StartedAt, &h.Running, &h.LastExit, &h.LastError, &h.NextAttemptAt, &h.GivenUp}
}

func scanHandling(r scanner) (h Handling, err error) { return h, r.Scan(h.fields()...) }

// Handling returns the record for a message. Its counts are zero if there has
// been no attempt.
func (tx *Tx) Handling(peer, messageID string) (Handling, error) {
	h := Handling{MessageID: messageID, Peer: peer}
	_, err := tx.get("SELECT "+handlingColumns+" FROM handling WHERE message_id = ? AND peer = ?", []any{messageID, peer}, h.fields()...)
	return h, err
}

// Handlings returns the records of all unhandled messages that have one.
func (tx *Tx) Handlings() ([]Handling, error) {
	return rows(tx, scanHandling, "SELECT "+handlingColumns+" FROM handling")
}

// SetHandling saves the record for a message.
func (tx *Tx) SetHandling(h Handling) error {
	return tx.unversioned(func() error {
		return tx.run("INSERT OR REPLACE INTO handling ("+handlingColumns+") VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
			h.MessageID, h.Peer, h.Attempts, h.Failures, h.StartedAt, h.Running, h.LastExit, h.LastError, h.NextAttemptAt, h.GivenUp)
	})
}

// Unhandled identifies a message that is waiting for a handler.
type Unhandled struct {
	Seq                   int64 // order of arrival
	MessageID, Peer, Type string
}

// Unhandled returns at most limit messages after seq that are not handled, quiet
// or given up, in order of arrival.
func (tx *Tx) Unhandled(seq int64, limit int) ([]Unhandled, error) {
	scan := func(r scanner) (u Unhandled, err error) { return u, r.Scan(&u.Seq, &u.MessageID, &u.Peer, &u.Type) }
	return rows(tx, scan, `SELECT seq, m.message_id, m.peer, type FROM message m
		LEFT JOIN handling h ON h.message_id = m.message_id AND h.peer = m.peer
		WHERE handled = 0 AND quiet = 0 AND seq > ? AND coalesce(given_up, 0) = 0 ORDER BY seq LIMIT ?`, seq, limit)
}

// UnhandledAgain returns a number that changes whenever a handled or given-up
// message is reset to unhandled.
func (tx *Tx) UnhandledAgain() (n int64, err error) {
	_, err = tx.get("SELECT value FROM counter WHERE name = 'unhandled_again'", nil, &n)
	return n, err
}

// unversioned runs f and excludes its changes from the store's [Version].
func (tx *Tx) unversioned(f func() error) error {
	before := tx.conn.TotalChanges()
	err := f()
	tx.store.unversioned += tx.conn.TotalChanges() - before
	return err
}

// LockHandlers acquires the handler role, which one process holds at a time,
// like [Store.LockReceive]. An in-memory store needs no lock. Codes: lock_busy,
// which names the holder, and storage_failed.
func (s *Store) LockHandlers(command string, now int64) (release func() error, err error) {
	if s.path == "" {
		return func() error { return nil }, nil
	}
	lock, err := ownerfile.Acquire(s.path+lockname.Handlers, command, now)
	if err != nil {
		return nil, err
	}
	return lock.Release, nil
}

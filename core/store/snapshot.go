package store

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/sqlconn"
)

// snapshotRules make a copy of a store safe to restore. The original
// installation may have continued after the copy was taken.
//   - The copy has no seeds, even sealed ones. Seeds are deleted on schedule for
//     forward secrecy (04#prekey, 04#peer-prekeys), and a copy would outlive
//     them. Packets for them get unknown_prekey, and their senders switch to the
//     next published prekey. Publishing it marks the contacts, because some
//     packets get no receipt (see [Tx.SetPrekeyLost]).
//   - The copy has no peer prekeys, which their issuers may have deleted
//     (04#peer-prekeys).
//   - Pending and held messages are not retried. They may since have been
//     delivered, denied or abandoned, and a receiver deduplicates only for a
//     limited time (06#deduplication). Their outcome is unknown until a receipt
//     arrives (06#outbox-sender). Pending ones expire, so the owner can queue
//     them again. Held ones are abandoned, because nobody has approved them.
//   - The registration, documents and block decisions are submitted again. The
//     relay reports which block revisions are outdated (05#blocks).
//   - Unused pairing links are cancelled, because somebody may since have used them.
//   - The retry counts of inbox entries restart.
//   - Rejected messages are not sent again, and a warning about another installation ends.
//   - Files that were still arriving are forgotten and outgoing ones end, because a
//     copy has no blobs.
//   - The copy is marked, so that features can check their state; see [Tx.IsRestored].
//
// Everything else is kept. The seen store covers packets from before the copy.
// Later ones may be delivered again, as 05#admission-recovery describes for a
// lost store.
var snapshotRules = [...]string{
	"DELETE FROM prekey",
	"DELETE FROM held_prekey",
	"UPDATE own SET relay = ''",
	"UPDATE registration SET kel_end = ''",
	"UPDATE block SET posted = '', settled = '', superseded = 0",
	"UPDATE pairing SET state = 'cancelled' WHERE joining = 0 AND state IN ('waiting', 'confirming')",
	"DELETE FROM fetch",
	"DELETE FROM undecrypted",
	"DELETE FROM counter WHERE name = '" + otherInstallation + "'",
	"DELETE FROM file WHERE outgoing = 0 AND state = 'open'",
	"UPDATE file SET state = 'ended', blob = '' WHERE outgoing = 1",
	"DELETE FROM file_flight",
	"INSERT OR REPLACE INTO counter VALUES ('" + restoredMark + "', 1)",
}

// restoredMark names a counter that exists in a snapshot.
const restoredMark = "restored"

// IsRestored reports whether the store is a snapshot whose mark has not been taken.
func (tx *Tx) IsRestored() (bool, error) {
	_, marked, err := tx.counter(restoredMark)
	return marked, err
}

// TakeRestored is [Tx.IsRestored], and removes the mark.
func (tx *Tx) TakeRestored() (bool, error) {
	if marked, err := tx.IsRestored(); err != nil || !marked {
		return false, err
	}
	return true, tx.run("DELETE FROM counter WHERE name = ?", restoredMark)
}

// lastErrorBackup is the last error of the messages that a snapshot has stopped.
const lastErrorBackup = "not attempted again after a backup"

// The first schema versions with OutboxEntry.Restored, and with the records of posts.
const restoredVersion, postRecordVersion = 23, 41

const expireInSnapshot = `UPDATE outbox SET state = 'expired', restored = NOT control, abandoned = (state = 'pending_approval'), settled_at = ?,
	claimed_until = 0, last_error = iif(control, '', '` + lastErrorBackup + `') WHERE state IN ('pending', 'pending_approval')`

// Stopped is a message that was unfinished when a backup was made.
type Stopped struct {
	MessageID, Peer string
	Type            string
	PostID          string // "" unless it is a copy of a post, and in a store older than post records
}

// StoppedByBackup returns the messages that a backup has stopped in the restored store at
// path, oldest first. Code: storage_failed.
func StoppedByBackup(ctx context.Context, path string) ([]Stopped, error) {
	conn, err := sqlconn.Open(sqlconn.FileURI(path), coded, "query_only(ON)")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	tx := &Tx{ctx: ctx, conn: conn}
	var version int
	if _, err := tx.get("PRAGMA user_version", nil, &version); err != nil {
		return nil, err
	}
	stopped := "restored"
	if version < restoredVersion { // the store is migrated only when it is first opened
		stopped = "last_error = '" + lastErrorBackup + "'"
	}
	postID := "''"
	if version >= postRecordVersion {
		postID = `coalesce((SELECT p.id FROM room_copy AS c CROSS JOIN post AS p ON p.room = c.room AND p.key = c.post AND p.own
			WHERE c.message_id = outbox.message_id), '')`
	}
	return rows(tx, func(r scanner) (m Stopped, err error) { return m, r.Scan(&m.MessageID, &m.Peer, &m.Type, &m.PostID) },
		"SELECT message_id, peer, type, "+postID+" FROM outbox WHERE state = 'expired' AND "+stopped+" ORDER BY seq")
}

// Snapshot writes a consistent copy of the store into an empty file at path and
// applies snapshotRules to it. The store can be used concurrently. Codes:
// lock_busy, storage_failed.
func (s *Store) Snapshot(ctx context.Context, path string, now int64) error {
	if err := s.vacuumInto(ctx, path); err != nil {
		return err
	}
	c, err := sqlconn.Open(sqlconn.FileURI(path), coded, "journal_mode(MEMORY)", "secure_delete(ON)")
	if err != nil {
		return err
	}
	defer c.Close()
	tx := &Tx{ctx: ctx, conn: c, writes: true}
	if err := tx.run(expireInSnapshot, now); err != nil {
		return err
	}
	for _, rule := range snapshotRules {
		if err := tx.run(rule); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) vacuumInto(ctx context.Context, path string) error {
	c, err := s.writer.take(ctx)
	if err != nil {
		return failed(ctx, err)
	}
	defer s.writer.give(c)
	tx := &Tx{ctx: ctx, conn: c, store: s, writes: true}
	return retryBusy(ctx, func() error { return tx.run("VACUUM INTO ?", path) })
}

// Contents is what a snapshot holds.
type Contents struct {
	Messages, Outgoing int64
}

// CheckSnapshot checks that a snapshot is intact, has a supported schema
// version, belongs to aceID and contains no seeds. It reads every page and
// changes nothing. Code: storage_failed.
func CheckSnapshot(ctx context.Context, path, aceID string) (c Contents, err error) {
	conn, err := sqlconn.Open(sqlconn.FileURI(path), coded, "query_only(ON)")
	if err != nil {
		return c, err
	}
	defer conn.Close()
	tx := &Tx{ctx: ctx, conn: conn}
	var whole, bound string
	var version, seeds int
	for _, q := range []struct {
		query string
		into  any
	}{
		{"PRAGMA integrity_check(1)", &whole},
		{"PRAGMA user_version", &version},
		{"SELECT value FROM note WHERE name = 'identity'", &bound},
		{"SELECT count(*) FROM prekey", &seeds},
		{"SELECT count(*) FROM message", &c.Messages},
		{"SELECT count(*) FROM outbox", &c.Outgoing},
	} {
		if _, err := tx.get(q.query, nil, q.into); err != nil {
			return c, err
		}
	}
	switch {
	case whole != "ok":
		return c, fault.New(fault.StorageFailed, "the copy of the store is damaged: %.200q", whole)
	case version > len(migrations):
		return c, newer("the copy of the store", version)
	case version < 1:
		return c, fault.New(fault.StorageFailed, "the copy of the store has schema version %d", version)
	case bound != aceID:
		return c, fault.New(fault.StorageFailed, "the copy of the store belongs to %.80q, not to %s", bound, aceID)
	case seeds != 0:
		return c, fault.New(fault.StorageFailed, "the copy of the store has %d seeds", seeds)
	}
	return c, nil
}

package store

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/sqlconn"
)

// ManyFailures of a handler at one message are no passing trouble: the pauses
// between them come to more than eight minutes.
const ManyFailures = 10

// ManyCutOffs are so many attempts at one message without an outcome that its handler
// may be what ends the listener. With the one begun last, which does not count, they
// are fewer than the five starts after which systemd gives up by default.
const ManyCutOffs = 3

// Condition is how a store on disk is.
type Condition struct {
	Exists   bool
	Bytes    int64 // of the database
	LogBytes int64 // of the write-ahead log beside it
	Damage   string
	// Removed and Emptied are true if a store that was in use is missing or empty.
	Removed, Emptied bool
	RecreatedAt      int64 // when this store replaced a removed one, or 0
	// Unread is why it cannot be read now, which says nothing of damage: no room on
	// the disk, a disk that fails, or another process that has it (lock_busy).
	Unread error
	// Version is that of the schema. One of an older program is brought to ours
	// when the store is opened. What follows is read only of one that is ours.
	Version, OurVersion int
	Identity            string // whose store it is, "" for nobody's yet
	Unhandled           int64
	GivenUp             int64 // of these, those that a handler gets no more
	Failing             int64 // of these, those that it still gets after ManyFailures or more
	CutOff              int64 // of these, those that it still gets after ManyCutOffs or more
	Pending             int64 // messages of the Outbox without an outcome
	Overdue             int64 // of these, the attempts that should have been made
	Postponed           int64 // of these, those that a clock which was ahead has put off
	Ending              int64 // of these, first attempted so long ago that their time ends
	Quarantined         int64
	NewestAt            int64 // the latest time at which a message came or was queued, 0 for none
}

// Examine looks at the store at path from outside, without its vault key and
// without changing it, as far as it can be read at now: what reads wrong is its Damage,
// and what keeps it from being read is Unread. The attempts that were due at overdue or
// before count as overdue, the messages first attempted at ending or before as ending.
// All pages are read. Code: storage_failed.
func Examine(ctx context.Context, path string, now, overdue, ending int64) (c Condition, err error) {
	c.OurVersion = len(migrations)
	found, err := checkPresence(path)
	if err != nil {
		return c, err
	}
	c.Removed, c.Emptied = found.removed, found.emptied
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return c, fault.Wrap(fault.StorageFailed, err)
	}
	c.Exists, c.Bytes = true, info.Size()
	if log, err := os.Stat(path + "-wal"); err == nil {
		c.LogBytes = log.Size()
	}
	if err := ownerfile.CheckFile(path); err != nil || c.Emptied {
		return c, err
	}
	conn, err := sqlconn.Open(sqlconn.FileURI(path), coded, "busy_timeout(1000)", "query_only(ON)")
	if err != nil {
		c.fail(err)
		return c, nil
	}
	defer conn.Close()
	conn.KeepLog()
	if err := c.read(&Tx{ctx: ctx, conn: conn}, now, overdue, ending); err != nil {
		if ctx.Err() != nil {
			return c, ctx.Err()
		}
		c.fail(err)
	}
	return c, nil
}

// fail notes what reading ended with.
func (c *Condition) fail(err error) {
	if !sqlconn.IsDamage(err) {
		c.Unread = err
		return
	}
	c.Damage = err.Error()
}

func (c *Condition) read(tx *Tx, now, overdue, ending int64) error {
	var whole string
	if _, err := tx.get("PRAGMA quick_check(1)", nil, &whole); err != nil {
		return err
	}
	if whole != "ok" {
		c.Damage = whole
		return nil
	}
	if _, err := tx.get("PRAGMA user_version", nil, &c.Version); err != nil || c.Version != c.OurVersion {
		return err
	}
	for _, q := range []struct {
		query string
		args  []any
		into  any
	}{
		{"SELECT coalesce((SELECT value FROM note WHERE name = 'identity'), '')", nil, &c.Identity},
		{"SELECT coalesce((SELECT value FROM counter WHERE name = ?), 0)", []any{recreatedAt}, &c.RecreatedAt},
		{countUnhandled, nil, &c.Unhandled},
		{"SELECT count(*) FROM handling WHERE given_up <> 0", nil, &c.GivenUp},
		{"SELECT count(*) FROM handling WHERE given_up = 0 AND failures >= ?", []any{ManyFailures}, &c.Failing},
		{"SELECT count(*) FROM handling WHERE given_up = 0 AND attempts - failures - running >= ?", []any{ManyCutOffs}, &c.CutOff},
		{"SELECT count(*) FROM outbox WHERE state = 'pending'", nil, &c.Pending},
		{"SELECT count(*) FROM outbox WHERE state = 'pending' AND next_attempt_at <= ?", []any{overdue}, &c.Overdue},
		{"SELECT count(*) FROM outbox WHERE " + postponed, []any{now, LongestDelay}, &c.Postponed},
		{"SELECT count(*) FROM outbox WHERE state = 'pending' AND attempts > 0 AND first_attempt_at <= ?", []any{ending}, &c.Ending},
		{"SELECT count(*) FROM quarantine", nil, &c.Quarantined},
		{"SELECT max(coalesce((SELECT max(received_at) FROM message), 0), coalesce((SELECT max(created_at) FROM outbox), 0))", nil, &c.NewestAt},
	} {
		if _, err := tx.get(q.query, q.args, q.into); err != nil {
			return err
		}
	}
	return nil
}

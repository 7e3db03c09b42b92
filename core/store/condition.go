package store

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/sqlconn"
	"github.com/ace-toolkit/ace/core/wire"
)

// ManyFailures is the number of handler failures for one message that counts as
// persistent. The delays between them total more than eight minutes.
const ManyFailures = 10

// ManyCutOffs is the number of interrupted attempts for one message which
// suggests that its handler kills the listener. Including the running attempt,
// that is below systemd's default limit of five starts.
const ManyCutOffs = 3

// Condition describes the health of a store on disk.
type Condition struct {
	Exists   bool
	Bytes    int64 // of the database
	LogBytes int64 // of its write-ahead log
	Damage   string
	// Removed and Emptied are true if a store that was in use is missing or empty.
	Removed, Emptied bool
	RecreatedAt      int64 // when this store replaced a removed one, or 0
	// Unread is why the store cannot be read now: a full or failing disk, or
	// another process's lock (lock_busy). It does not imply damage.
	Unread error
	// Version is the store's schema version, and OurVersion is this release's.
	// Open migrates an older store. The fields below are set only if both match.
	Version, OurVersion int
	Identity            string // the store's owner, or "" if it is not bound yet
	Unhandled           int64  // without the quiet messages
	GivenUp             int64  // unhandled messages that are no longer retried, without Skipped
	Skipped             int64  // unhandled messages that were expired or too old for the handler
	Failing             int64  // unhandled messages still retried after ManyFailures or more
	CutOff              int64  // unhandled messages still retried after ManyCutOffs or more
	Pending             int64  // Outbox messages without an outcome
	Overdue             int64  // pending messages whose attempt is overdue
	Postponed           int64  // pending messages postponed by a clock that was ahead
	Ending              int64  // pending messages that are about to expire
	Quarantined         int64
	NewestAt            int64 // when the latest message was received or queued, or 0
}

// Examine reads every page of the store at path and reports its condition at
// now. It needs no vault key and changes nothing. Corruption is reported in
// Damage and other read failures in Unread. Attempts due at or before overdue
// count as Overdue. Messages first attempted at or before ending count as
// Ending, as do those whose deadline is no later than the expiry of such a message.
// Code: storage_failed.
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
	conn, err := sqlconn.Open(existingURI(path), coded, "busy_timeout(1000)", "query_only(ON)")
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

// fail records a read error as Damage or Unread.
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
		{countWaiting, nil, &c.Unhandled},
		{"SELECT count(*) FROM handling WHERE given_up <> 0 AND last_error NOT IN (?, ?)", []any{SkippedExpired, SkippedTooOld}, &c.GivenUp},
		{"SELECT count(*) FROM handling WHERE given_up <> 0 AND last_error IN (?, ?)", []any{SkippedExpired, SkippedTooOld}, &c.Skipped},
		{"SELECT count(*) FROM handling WHERE given_up = 0 AND failures >= ?", []any{ManyFailures}, &c.Failing},
		{"SELECT count(*) FROM handling WHERE given_up = 0 AND attempts - failures - running >= ?", []any{ManyCutOffs}, &c.CutOff},
		{"SELECT count(*) FROM outbox WHERE state = 'pending' AND NOT control", nil, &c.Pending},
		{"SELECT count(*) FROM outbox WHERE state = 'pending' AND NOT control AND next_attempt_at <= ? AND NOT " + awaitsParts, []any{overdue}, &c.Overdue},
		{"SELECT count(*) FROM outbox WHERE " + postponed, []any{now, LongestDelay}, &c.Postponed},
		{"SELECT count(*) FROM outbox WHERE state = 'pending' AND NOT control AND iif(deadline <> 0, deadline <= ?1 + ?2, attempts > 0 AND first_attempt_at <= ?1)",
			[]any{ending, int64(wire.OfflineWindowSeconds)}, &c.Ending},
		{"SELECT count(*) FROM quarantine", nil, &c.Quarantined},
		{"SELECT max(coalesce((SELECT max(received_at) FROM message), 0), coalesce((SELECT max(created_at) FROM outbox), 0))", nil, &c.NewestAt},
	} {
		if _, err := tx.get(q.query, q.args, q.into); err != nil {
			return err
		}
	}
	return nil
}

package relaydb

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/wire"
)

// All in seconds.
const (
	// maxClockGap is how far the clock may be ahead of the stored time at startup
	// before it is distrusted.
	maxClockGap = 3600
	// clockSaveInterval is how stale the stored time may become.
	clockSaveInterval = 600
	// nonceLife is the longest time for which a nonce must be remembered.
	nonceLife = 2*wire.TimestampWindowSeconds + 1
)

// expiryClock decides when data is deleted. It follows the wall clock, but never
// runs faster than Options.Elapsed, so a jump forward deletes nothing.
//
// At startup, a wrong clock cannot be told from a long outage. If the wall clock
// is far ahead of the stored time, the expiry clock therefore continues from the
// stored time. This hold lasts for the lifetime of a packet. By then, everything
// that was queued before it has really expired.
type expiryClock struct {
	elapsed   func() int64 // seconds since startup; nil trusts the wall clock
	opened    int64        // the wall clock at startup
	gap       int64        // how far that was ahead of the stored time; 0 without a hold
	holdUntil int64        // on the expiry clock
	saved     atomic.Int64 // the stored time
}

// startClock sets the expiry clock from the stored marks.
func (d *DB) startClock(ctx context.Context, marks map[string]int64, now int64) error {
	c, elapsed := &d.clock, d.options.Elapsed
	if elapsed == nil {
		return nil
	}
	start := elapsed()
	c.opened, c.elapsed = now, func() int64 { return elapsed() - start }
	stored := marks[markClock]
	c.saved.Store(stored)
	if stored == 0 { // not swept yet, or written by an earlier release
		if _, err := d.read(ctx, selectLastQueued, []any{wire.OfflineWindowSeconds, wire.ContactRequestTTLSeconds}, &stored); err != nil {
			return err
		}
	}
	if stored == 0 || now-stored <= maxClockGap {
		return nil
	}
	c.gap, c.holdUntil = now-stored, marks[markHold]
	if c.holdUntil <= stored { // otherwise the hold began before this restart
		c.holdUntil = stored + wire.OfflineWindowSeconds
	}
	return nil
}

// selectLastQueued finds when the newest packet was queued, or 0.
const selectLastQueued = `
SELECT max(coalesce((SELECT max(expires_at) FROM entries WHERE stranger = 0) - ?, 0),
           coalesce((SELECT max(expires_at) FROM entries WHERE stranger = 1) - ?, 0))`

// at returns the expiry time for the wall clock time now.
func (c *expiryClock) at(now int64) int64 {
	if c.elapsed == nil {
		return now
	}
	t := c.opened + c.elapsed()
	if t-c.gap < c.holdUntil {
		t -= c.gap
	}
	return min(now, t)
}

// noncesAt is like at, but a hold lasts only for the lifetime of a nonce.
func (c *expiryClock) noncesAt(now int64) int64 {
	if c.elapsed == nil || c.elapsed() <= nonceLife {
		return c.at(now)
	}
	return min(now, c.opened+c.elapsed())
}

// saveClock stores the expiry time if the stored one is stale.
func (d *DB) saveClock(ctx context.Context, at int64) error {
	c := &d.clock
	if age := at - c.saved.Load(); c.elapsed == nil || max(age, -age) < clockSaveInterval {
		return nil
	}
	err := d.setMarks(ctx, map[string]int64{markClock: at, markHold: c.holdUntil})
	if err == nil {
		c.saved.Store(at)
	}
	if errors.Is(err, DiskFull) {
		return nil // the sweep must go on to free space
	}
	return err
}

// ClockGap returns how many seconds the clock was ahead of the store's last
// recorded time when it was opened, or 0 if that was at most an hour. The deletion
// of expired data is delayed by this much, for at most seven days of running time.
// It needs [Options.Elapsed].
func (d *DB) ClockGap() int64 { return d.clock.gap }

package relaydb

import (
	"context"
	"math"
	"time"

	"github.com/ace-toolkit/ace/relaysvc/packetlog"
)

// MoveAll moves all packets out of the packet log into the database.
func (d *DB) MoveAll(ctx context.Context) error {
	for more := true; more; {
		if err := d.write(ctx, func(t *tx) error {
			var err error
			more, err = t.moveSome(packetlog.Segment{End: math.MaxInt64})
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// WithSegments sets the packet log's segment size.
func (o Options) WithSegments(size int64) Options {
	o.segmentSize = size
	return o
}

// WithGroupsAhead sets how many groups may be written while a sync is pending.
func (o Options) WithGroupsAhead(n int) Options {
	o.groupsAhead = n
	return o
}

// LogFiles returns the files of the packet log.
func (d *DB) LogFiles() []string { return d.log.Paths() }

// Tidy waits until deleted packets are erased and sparse segments are
// compacted. It also returns if the store closes, or after 30 seconds.
func (d *DB) Tidy() {
	for deadline := time.Now().Add(30 * time.Second); d.untidy() && time.Now().Before(deadline); {
		d.eraser.note()
		time.Sleep(5 * time.Millisecond)
	}
}

func (d *DB) untidy() bool {
	if some, err := d.eraseable(); err != nil || some {
		return err == nil
	}
	for _, s := range d.log.Segments() {
		if live := d.usage.of(s); !s.Last && s.End <= d.log.Synced() && live*sparse < s.End-s.Start {
			return true
		}
	}
	return false
}

// MoveOne moves the live packets out of the first sparse segment.
func (d *DB) MoveOne() { d.eraser.moveOne() }

// HandedOver returns how many groups wait for the syncer, excluding those being
// synced.
func (d *DB) HandedOver() int { return len(d.syncer.groups) }

// HoldEraser blocks the eraser, as a reader does.
func (d *DB) HoldEraser() (release func()) {
	r := d.grace.enter()
	return func() { d.grace.leave(r) }
}

// Turn returns a value that changes each time the eraser starts to wait for
// readers.
func (d *DB) Turn() any {
	d.grace.mu.Lock()
	defer d.grace.mu.Unlock()
	return d.grace.current
}

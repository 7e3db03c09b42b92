// Package pgdb is the relay's store on PostgreSQL, which any number of relay
// instances can share. Its methods behave as those of [relaydb.DB] and use the
// same types and refusals.
//
// Writes run at READ COMMITTED. Each one first locks the identity's row in queues
// and then reads in a new statement, because the locking statement sees other
// tables as they were before it waited. The lock order is: queues by identity,
// handle skeleton, claiming network, networks, network_queued.
//
// The store keeps no session state, so it works behind a transaction pooler.
package pgdb

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Options configure a store.
type Options struct {
	// Options has the settings shared with the SQLite store. Before is not used.
	// If Elapsed is set, Clock is also compared with the database's clock.
	relaydb.Options
	// URL is the connection URL. It may contain a password.
	URL string
	// URLFile is the file that URL was read from, or "". It is read again for each
	// connection.
	URLFile string
	// DBPath is where the instance's data folder would have a SQLite store, or "".
	// The folder records the store, so that its loss is noticed.
	DBPath string
	// Maintenance opens the database without changing it. Only the methods that
	// check or transfer the whole store may be called.
	Maintenance bool
	// ListenURL is a direct connection for notifications. Default: URL.
	ListenURL string
	// MaxBytes is the amount of live data at which Full is true; 0 for no limit.
	MaxBytes int64
	// Clock returns the time in Unix seconds.
	Clock func() int64
	// Log receives changes in the state of the connection. It may be nil.
	Log *slog.Logger
}

// DB is an open store. Its methods may be called from any goroutine.
type DB struct {
	options  Options
	log      *slog.Logger
	pool     *pool
	control  *pool      // for the lease and notifications, which must not wait for requests
	listener *connector // of the listening connection
	id       int64      // of this instance
	channel  string     // for notifications
	started  int64      // the clock when Elapsed was 0

	known                  atomic.Pointer[knownStore]
	diskFullAt             atomic.Pointer[time.Time]
	limitReported          atomic.Pointer[time.Time]
	generation             atomic.Int64 // at the last write
	restoredAt, lastBackup atomic.Int64
	offset                 atomic.Int64 // seconds by which the database's clock is ahead
	damaged                atomic.Int64
	packetBytes            atomic.Int64
	uploadBytes            atomic.Int64

	jobs    chan []*job
	lease   lease
	hints   hints
	copying sync.Mutex // held while a backup is made

	running context.Context
	stop    context.CancelFunc
	tasks   sync.WaitGroup
	once    sync.Once
}

// Open connects to the database, checks its settings and creates the schema if it
// is missing. It fails with [relaydb.ErrLost] if the data folder has used a store that
// the database does not hold. Call [DB.Start] to serve as an instance. No error
// contains the password. Codes: invalid_argument, storage_failed.
func Open(ctx context.Context, o Options) (*DB, error) {
	d := &DB{options: o, log: o.Log, id: rand.Int64(), jobs: make(chan []*job)}
	if d.log == nil {
		d.log = slog.New(slog.DiscardHandler)
	}
	if o.Elapsed != nil {
		d.started = o.Clock() - o.Elapsed()
	}
	known, err := readKnown(o.DBPath)
	if err != nil {
		return nil, err
	}
	d.known.Store(known)
	d.lease.init()
	d.hints.init()
	if err := d.connect(); err != nil {
		return nil, err
	}
	d.running, d.stop = context.WithCancel(context.Background())
	if err := d.setUp(ctx); err != nil {
		_ = d.Close()
		return nil, err
	}
	d.tasks.Go(d.writeBatches)
	return d, nil
}

// Close gives up the lease and closes the connections.
func (d *DB) Close() error {
	d.once.Do(func() {
		d.stop()
		d.tasks.Wait()
		d.resign()
		d.pool.close()
		d.control.close()
	})
	return nil
}

// checkTimeout is shorter than the timeouts of health probes and of the service
// watchdog, so an unresponsive database does not make the process look hung.
const checkTimeout = 4 * time.Second

// Check reports whether the database commits writes. Code: storage_failed.
func (d *DB) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return d.transact(ctx, d.pool, func(t *tx) error {
		// A row lock is logged, so the commit waits for the disk and any standby.
		t.exec("SELECT FROM relay FOR KEY SHARE")
		return nil
	})
}

// Err returns nil, because no failure of the database is permanent.
func (d *DB) Err() error { return nil }

// Broken returns a channel that is never closed; see [DB.Err].
func (d *DB) Broken() <-chan struct{} { return nil }

// RestoredAt returns when the store was last restored, failed over or restarted, or 0.
func (d *DB) RestoredAt() int64 { return d.restoredAt.Load() }

// LastBackup returns the time of the last intact backup by any instance, or 0.
func (d *DB) LastBackup() int64 { return d.lastBackup.Load() }

// diskFullTime is how long the store counts as full after the server has run out of
// disk space. Only another write can show that there is room again.
const diskFullTime = 10 * time.Second

// Full reports whether the live data had reached MaxBytes a few seconds ago, or a
// recent write failed because the server's disk is full.
func (d *DB) Full() bool {
	if at := d.diskFullAt.Load(); at != nil && time.Since(*at) < diskFullTime {
		return true
	}
	return d.options.MaxBytes > 0 && d.LiveBytes() >= d.options.MaxBytes
}

// LiveBytes returns the size of the packets, documents and uploads a few seconds ago.
// It is measured only if MaxBytes is set.
func (d *DB) LiveBytes() int64 { return d.PacketBytes() + d.uploadBytes.Load() }

// PacketBytes is [DB.LiveBytes] without the uploads.
func (d *DB) PacketBytes() int64 { return d.packetBytes.Load() }

// maxSkew is how far an instance's clock may be from the database's, in seconds.
// Two instances can differ by twice that, so nonces are kept that much longer.
const maxSkew = 30

// checkClock compares the database's time with the clock readings taken before and
// after the query that returned it.
func (d *DB) checkClock(database, before, after int64) error {
	if d.options.Elapsed == nil {
		return nil
	}
	offset := database - min(max(database, before), after)
	d.offset.Store(offset)
	if max(offset, -offset) > maxSkew {
		return fault.New(fault.StorageFailed, "the clocks of this machine and the database differ by %d s, more than %d s; synchronise both", max(offset, -offset), maxSkew)
	}
	return nil
}

// expiry returns the time up to which data may be deleted: the earliest of the wall
// clock, the monotonic clock and the database's clock.
func (d *DB) expiry(now int64) int64 {
	if d.options.Elapsed == nil {
		return now
	}
	return min(now, d.started+d.options.Elapsed(), now+d.offset.Load())
}

package pgdb

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// No instance may send a frame after an identity has unregistered
// (07#registration), even one that cannot be reached. An instance therefore sends
// frames only while it holds a lease, and each renewal first ends its revoked
// streams. A revocation waits until the streams are gone, or until every lease that
// could have missed it has run out.
const (
	renewEvery = time.Second
	leaseTime  = 4 * time.Second // from the start of a renewal
	revokeWait = 5 * time.Second
	// pollEvery is the interval of the search for entries whose notification was lost.
	pollEvery = 5 * time.Second
	// pollFast replaces both intervals while notifications or renewals fail.
	pollFast = 250 * time.Millisecond
)

// lease is this instance's right to serve its streams.
type lease struct {
	name, limits string
	until        atomic.Pointer[time.Time]
	renew        chan struct{} // holds a token to renew now

	generation int64 // at the last renewal; used by the renewing goroutine only
	polled     time.Time

	mu      sync.Mutex
	lastID  int64
	streams map[int64]*Stream // by ID; guarded by mu, as what follows
	owners  map[int64][]*Stream
	left    []int64 // streams whose rows are to be deleted
}

func (l *lease) init() {
	l.until.Store(&time.Time{})
	l.renew, l.streams, l.owners = make(chan struct{}, 1), map[int64]*Stream{}, map[int64][]*Stream{}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Leased reports whether this instance may send a frame now.
func (d *DB) Leased() bool { return time.Now().Before(*d.lease.until.Load()) }

// Start makes the store an instance that can serve streams. name is shown to the
// operator. limits describes the settings that all instances should have in
// common. Code: storage_failed.
func (d *DB) Start(ctx context.Context, name, limits string) error {
	d.lease.name, d.lease.limits = name, limits
	if err := d.renewLease(ctx); err != nil {
		return err
	}
	var other string
	// The lock waits for a restore or migration that began before the lease.
	if err := d.write(ctx, func(t *tx) error {
		t.exec(lockSchema)
		_, err := t.row("SELECT name FROM live_instances WHERE limits <> $1 LIMIT 1", []any{limits}, &other)
		return err
	}); err != nil {
		return err
	}
	if other != "" {
		d.log.Warn("another instance has different limits; each instance applies its own", "instance", other)
	}
	d.tasks.Go(d.keepLease)
	d.tasks.Go(d.sendHints)
	d.tasks.Go(d.receiveHints)
	return nil
}

// keepLease renews the lease until the store closes.
func (d *DB) keepLease() {
	var failure error
	for {
		pause := renewEvery
		if failure != nil || !d.hints.arriving.Load() {
			pause = pollFast
		}
		select {
		case <-time.After(pause):
		case <-d.lease.renew:
		case <-d.running.Done():
			return
		}
		err := d.renewLease(context.Background())
		d.reportRenewal(failure, err)
		if failure == nil && errors.Is(err, context.DeadlineExceeded) {
			// The server may have gone silent. Each connection to it would fail a request.
			d.pool.conns.Reset()
			d.control.conns.Reset()
		}
		failure = err
		if !d.Leased() {
			d.lease.endAll()
		}
	}
}

// reportRenewal logs the result of a renewal if its kind differs from the last one.
func (d *DB) reportRenewal(last, err error) {
	switch {
	case errors.Is(err, relaydb.ErrLost):
		if !errors.Is(last, relaydb.ErrLost) {
			d.log.Error("refusing all writes; stop the instances and run ace relay restore, with --adopt if the database holds the right data", "error", err)
		}
	case err != nil && (last == nil || sqlState(err) != sqlState(last)):
		d.log.Error("the database is unavailable; retrying", "error", explain(err))
	case err == nil && last != nil:
		d.log.Warn("the database is available again")
	}
}

// streamRow is the stored state of one of this instance's streams.
type streamRow struct {
	id, lastSeq int64
	revoked     bool
}

func (d *DB) renewLease(ctx context.Context) error {
	l, start := &d.lease, time.Now()
	deadline := start.Add(leaseTime)
	if d.Leased() { // return in time to end the streams
		deadline = *l.until.Load()
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	l.mu.Lock()
	left := slices.Clone(l.left)
	l.mu.Unlock()
	due := start.Sub(l.polled) >= pollEvery
	poll := d.hints.missed.Swap(false) || due || !d.hints.arriving.Load()
	var rows []streamRow
	var known bool
	var generation int64
	if err := d.transact(ctx, d.control, func(t *tx) (err error) {
		if due {
			d.maintain(t)
		}
		rows, known, err = d.writeLease(t, left, poll)
		generation = t.generation
		return err
	}); err != nil {
		return err
	}
	if due {
		l.polled = start
	}
	// In each of these cases a stream's row, and with it a revocation, may be lost.
	if !known || !d.Leased() || generation != l.generation {
		l.endAll()
	}
	l.generation = generation
	l.apply(rows, len(left))
	l.until.Store(new(start.Add(leaseTime)))
	return nil
}

// writeLease records a renewal. It returns the revoked streams, or all of them with
// poll, and whether the instance still had its row.
func (d *DB) writeLease(t *tx, left []int64, poll bool) (rows []streamRow, known bool, err error) {
	t.exec("SET LOCAL synchronous_commit = off") // a lost renewal only shortens the lease
	t.each("UPDATE instances SET seen_at = clock_timestamp() WHERE id = $1 RETURNING true", []any{d.id}, []any{&known}, func() {})
	t.exec("INSERT INTO instances VALUES ($1, $2, $3, clock_timestamp()) ON CONFLICT DO NOTHING", d.id, d.lease.name, d.lease.limits)
	t.exec("DELETE FROM streams WHERE instance = $1 AND id = ANY ($2)", d.id, left)
	t.exec("SELECT pg_notify($1, $2)", d.channel, d.hintPrefix())
	var r streamRow
	t.each("SELECT id, last_seq, revoked FROM streams JOIN queues USING (identity) WHERE instance = $1 AND (revoked OR $2)",
		[]any{d.id, poll}, []any{&r.id, &r.lastSeq, &r.revoked}, func() { rows = append(rows, r) })
	err = t.flush()
	return rows, known, err
}

// maintain removes dead instances and measures the live data.
func (d *DB) maintain(t *tx) {
	t.exec("DELETE FROM instances WHERE id IN (SELECT id FROM instances WHERE seen_at < now() - interval '10 s' FOR UPDATE SKIP LOCKED)")
	if d.options.MaxBytes > 0 {
		var size int64
		t.each("SELECT ((SELECT coalesce(sum(bytes), 0) FROM network_queued) + (SELECT coalesce(sum(stored), 0) FROM networks))::bigint",
			nil, []any{&size}, func() { d.packetBytes.Store(size) })
		t.each("SELECT coalesce(sum(size), 0)::bigint FROM uploads", nil, []any{&size}, func() { d.uploadBytes.Store(size) })
	}
}

// apply acts on the rows of a renewal that deleted the first streams in left.
func (l *lease) apply(rows []streamRow, deleted int) {
	var revoked []*Stream
	l.mu.Lock()
	l.left = slices.Delete(l.left, 0, deleted)
	for _, r := range rows {
		switch s := l.streams[r.id]; {
		case s == nil: // its Join committed after reporting a failure
			l.left = append(l.left, r.id)
		case r.revoked:
			revoked = append(revoked, s)
		case r.lastSeq != s.lastSeq:
			s.lastSeq = r.lastSeq
			s.wake()
		}
	}
	l.mu.Unlock()
	endStreams(revoked)
}

func (l *lease) endAll() {
	l.mu.Lock()
	all := slices.Collect(maps.Values(l.streams))
	l.mu.Unlock()
	endStreams(all)
}

func endStreams(streams []*Stream) {
	for _, s := range streams {
		s.end()
		s.Leave()
	}
}

// wake notifies the streams of an identity.
func (l *lease) wake(identity int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.owners[identity] {
		s.wake()
	}
}

// resign deletes the instance's row. If that fails, the row expires.
func (d *DB) resign() {
	if !d.Leased() {
		return
	}
	d.lease.until.Store(&time.Time{})
	d.lease.endAll()
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	_ = d.control.exec(ctx, "DELETE FROM instances WHERE id = $1", d.id)
}

// Instance is a running relay process.
type Instance struct {
	Name    string
	Streams int
}

// Instances lists the instances that hold a lease.
func (d *DB) Instances(ctx context.Context) (all []Instance, err error) {
	var n Instance
	err = d.each(ctx, "SELECT name, (SELECT count(*) FROM streams WHERE instance = n.id) FROM live_instances n ORDER BY name",
		nil, []any{&n.Name, &n.Streams}, func() bool { all = append(all, n); return true })
	return all, err
}

// TooManyStreams is the refusal of a stream beyond the limit of its identity.
const TooManyStreams relaydb.Refusal = "this identity has too many open streams"

var errNoLease = errors.New("this instance has lost contact with the database")

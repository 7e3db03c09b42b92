package relaysvc

import (
	"context"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// committed observes a commit of the store.
func (m *metrics) committed(c relaydb.Commit) {
	m.decisions.Add(uint64(c.Decisions))
	m.fsync.Observe(c.Took.Seconds())
	m.write.Observe(c.Whole.Seconds())
}

// sawKEL notes the length of a verified KEL.
func (m *metrics) sawKEL(events int) {
	for {
		most := m.kelEvents.Load()
		if int64(events) <= most || m.kelEvents.CompareAndSwap(most, int64(events)) {
			return
		}
	}
}

// storeWatch caches the store's figures, so that frequent scrapes add no load.
type storeWatch struct {
	mu    sync.Mutex
	taken time.Time // mu guards this and the fields below
	stats relaydb.Stats
	err   error
}

// statsFresh is how long they are cached.
const statsFresh = 2 * time.Second

func (w *storeWatch) get(ask func() (relaydb.Stats, error)) (relaydb.Stats, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.taken.IsZero() || time.Since(w.taken) >= statsFresh {
		w.stats, w.err = ask()
		w.taken = time.Now()
	}
	return w.stats, w.err
}

// writeStore writes the store's metrics. If the store is down, it omits the
// gauges, so that stale values are not mistaken for current ones.
func (s *Server) writeStore(ctx context.Context, e *exposition, now int64) {
	m := s.metrics
	e.counter("store_decisions_total", "Committed store operations.", &m.decisions)
	e.histogram("store_fsync_seconds", "Time to sync one batch of operations.", m.fsync)
	e.histogram("store_write_seconds", "Transaction time of one batch of operations.", m.write)
	stats, err := s.storeStats(ctx, now)
	if err != nil {
		e.gauge("store_up", "Whether the store accepts writes and reads.", 0)
		return
	}
	e.gauge("store_up", "Whether the store accepts writes and reads.", 1)
	e.gauge("queue_entries", "Queued packets, including those from strangers.", float64(stats.Entries))
	e.gauge("queue_bytes", "Total size of queued packets.", float64(stats.Bytes))
	e.gauge("queue_oldest_age_seconds", "Age of the oldest queued packet.", float64(stats.OldestAge))
	e.gauge("stranger_entries", "Packets queued without a permit.", float64(stats.StrangerEntries))
	registrations := e.family("registrations", "gauge", "Identities by state; registered includes suspended.")
	registrations.add(float64(stats.Registered), "state", "registered")
	registrations.add(float64(stats.Suspended), "state", "suspended")
	registrations.add(float64(stats.Retired), "state", "retired")
	e.gauge("nonce_cache_entries", "Nonces remembered.", float64(stats.Nonces))
	limits := s.limits()
	e.gauge("network_bytes_ratio_max", "Highest quota usage of any client network, from 0 to 1.",
		max(float64(stats.NetworkStored)/float64(limits.NetworkStored), float64(stats.NetworkQueued)/float64(limits.NetworkQueued)))
	e.gauge("quarantined_entries", "Corrupt packets in quarantine.", float64(stats.Quarantined))
	e.family("corrupt_rows_total", "counter", "Packets that did not match their digest.").add(float64(stats.Damaged))
	e.gauge("store_size_bytes", "Total size of the store's files.", float64(stats.FileSize+stats.LogSize+stats.PacketLogSize))
	if used, err := s.uploads.Usage(ctx); err == nil {
		e.gauge("uploads", "Stored uploads, including unfinished ones.", float64(used.Count))
		e.gauge("upload_bytes", "Total size of the uploads, including bytes that have not arrived.", float64(used.Bytes))
	}
}

// storeStats returns the store's figures if it is up. Reads can be served from
// memory while the disk hangs, so it probes with a write first.
func (s *Server) storeStats(ctx context.Context, now int64) (relaydb.Stats, error) {
	probing, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := s.Probe(probing); err != nil {
		return relaydb.Stats{}, err
	}
	return s.metrics.store.get(func() (relaydb.Stats, error) {
		// The result is cached for other clients, so this one must not cancel it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
		defer cancel()
		return s.db.Stats(ctx, now)
	})
}

// writeDisk writes the metrics that need no response from the store.
func (s *Server) writeDisk(e *exposition) {
	if free, err := s.disk.free(); err == nil && s.cluster == nil {
		e.gauge("disk_free_bytes", "Bytes free on the disk of the store.", float64(free))
	}
	var full float64
	if s.storeFull() {
		full = 1
	}
	e.gauge("store_full", "Whether the relay refuses new data because its store is full.", full)
	var used int64
	if s.cluster != nil {
		used = s.cluster.LiveBytes()
	}
	e.gauge("database_live_bytes", "Bytes that count against database.max_bytes, 0 without that limit.", float64(used))
	e.gauge("database_max_bytes", "The setting database.max_bytes, 0 for no limit.", float64(s.config.Database.MaxBytes))
	e.gauge("disk_floor_bytes", "Free bytes below which the relay refuses new data.", float64(s.limits().DiskFloor))
	e.gauge("kel_events_max", "Events of the longest key event log seen since the start.", float64(s.metrics.kelEvents.Load()))
	e.gauge("last_backup_timestamp_seconds", "Unix time of the last intact backup, 0 for none.", float64(s.db.LastBackup()))
}

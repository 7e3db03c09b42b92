package relaysvc

import (
	"math"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// Limits restrict the resources that clients can use. Rates are per minute and
// allow a burst of one minute's worth. Addresses are limited only by client
// network (07#client-networks), and streams are not limited by address at all
// (07#listen).
type Limits struct {
	// QueueEntries and QueueBytes bound a recipient's queue of packets sent
	// with a permit. Default: 10,000 and 512 MiB, so that one sender's share
	// holds a file of 100 MiB.
	QueueEntries, QueueBytes int64
	// SenderEntries and SenderBytes bound one sender's share of a recipient's
	// queue. Default: half of the queue's limits.
	SenderEntries, SenderBytes int64
	// NetworkStored and NetworkQueued are byte budgets for the identities that
	// registered from one client network. NetworkStored covers registrations,
	// descriptors, card records, wake registrations and horizons. NetworkQueued
	// covers the packets queued for them. Default: 256 MiB and 2 GiB.
	NetworkStored, NetworkQueued int64
	// BlockPeers caps the peers whose blocks are tracked for an identity, at
	// least MIN_BLOCK_CAP. Default: 4096.
	BlockPeers int
	// StreamsPerIdentity and Streams bound open listen streams. Default: 16
	// and 10,000.
	StreamsPerIdentity, Streams int
	// Publications is the rate of registrations, descriptors and card records from
	// one client network. Default: 1200.
	Publications int64
	// StrangersFrom and StrangersTo are the rates of packets without a permit from
	// one client network and to one recipient. Default: 600 and 300.
	StrangersFrom, StrangersTo int64
	// Connections bounds the connections open at the same time, and the
	// requests in progress over HTTP/2. Default: 20,000.
	Connections int
	// BodyMemory is the size in bytes of each of three memory pools: request
	// bodies; inbox pages and streams; and the unauthenticated directory and
	// lookups. Default: 256 MiB.
	BodyMemory int64
	// DiskFloor is the free space in bytes below which the relay refuses packets
	// and documents. The reserve lets operations that free space still run.
	// Default: 256 MiB.
	DiskFloor int64
}

func (l *Limits) check() error {
	if l.BlockPeers != 0 && l.BlockPeers < wire.MinBlockCap {
		return fault.New(fault.InvalidArgument, "the limit of %d blocked peers is below the minimum of %d", l.BlockPeers, wire.MinBlockCap)
	}
	setDefault(&l.QueueEntries, 10_000)
	setDefault(&l.QueueBytes, 512<<20)
	setDefault(&l.SenderEntries, max(1, l.QueueEntries/2))
	setDefault(&l.SenderBytes, max(1, l.QueueBytes/2))
	setDefault(&l.NetworkStored, 256<<20)
	setDefault(&l.NetworkQueued, 2<<30)
	setDefault(&l.Connections, 20_000)
	setDefault(&l.BodyMemory, 256<<20)
	setDefault(&l.DiskFloor, 256<<20)
	setDefault(&l.BlockPeers, 4096)
	setDefault(&l.StreamsPerIdentity, 16)
	setDefault(&l.Streams, 10_000)
	setDefault(&l.Publications, 1200)
	setDefault(&l.StrangersFrom, 600)
	setDefault(&l.StrangersTo, 300)
	return nil
}

func setDefault[T int | int64](field *T, value T) {
	if *field == 0 {
		*field = value
	}
}

// rounding is the tolerance for floating-point error in a bucket, so that a
// client that waits for Retry-After is not refused again.
const rounding = 1e-9

// maxBuckets limits the limiter's memory, at about 100 bytes per bucket.
const maxBuckets = 1 << 18

// limiter is a rate limiter. A key names a kind of event and a client network or
// identity.
type limiter struct {
	mu      sync.Mutex
	buckets map[string]bucket // guarded by mu
}

// bucket records how much of the allowance was spent as of time at.
type bucket struct {
	spent float64
	at    int64
}

func newLimiter() *limiter { return &limiter{buckets: map[string]bucket{}} }

// allow counts one event for key, or fails with rate_limited and counts nothing.
func (l *limiter) allow(key string, perMinute, now int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.buckets[key].after(perMinute, now)
	if _, known := l.buckets[key]; known {
		// Update even on refusal, so that refilling resumes if the clock was set
		// back.
		l.buckets[key] = b
	}
	if over := b.spent + 1 - float64(perMinute); over > rounding {
		e := fault.New(relayapi.RateLimited, "more than %d requests per minute", perMinute)
		e.RetryAfter = int64(math.Ceil(over * 60 / float64(perMinute)))
		return e
	}
	l.makeRoom(maxBuckets, now)
	b.spent++
	l.buckets[key] = b
	return nil
}

// makeRoom evicts buckets when there are most of them: first the expired ones,
// then arbitrary ones until an eighth is free. This lets some extra requests
// through, but an attacker with many networks cannot exhaust memory. The caller
// holds mu.
func (l *limiter) makeRoom(most int, now int64) {
	if len(l.buckets) < most {
		return
	}
	l.drop(now)
	for key := range l.buckets {
		if len(l.buckets) <= most-most/8 {
			return
		}
		delete(l.buckets, key)
	}
}

// after returns b refilled up to now, at a constant rate.
func (b bucket) after(perMinute, now int64) bucket {
	passed := max(0, now-b.at)
	return bucket{spent: max(0, b.spent-float64(passed)*float64(perMinute)/60), at: now}
}

// forget drops the counts that are older than a minute.
func (l *limiter) forget(now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drop(now)
}

func (l *limiter) drop(now int64) {
	for key, b := range l.buckets {
		if now-b.at > 60 {
			delete(l.buckets, key)
		}
	}
}

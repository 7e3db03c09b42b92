//go:build !failpoint

package failpoint

import "time"

// Here marks a failpoint.
func Here(string) {}

// Store is called with the folder of the store before it is opened.
func Store(string) {}

// Clock returns the clock that the program goes by.
func Clock(now func() int64) func() int64 { return now }

// Sync is called before each fsync of the packet log. An error replaces the
// fsync.
func Sync() error { return nil }

// Segment returns the length of the packet log's segments, in bytes.
func Segment(size int64) int64 { return size }

// Cost returns the N of scrypt for new key files.
func Cost(n int) int {
	if cheap {
		return leastCost
	}
	return n
}

// Every returns the time between two sweeps.
func Every(d time.Duration) time.Duration { return d }

// Second returns the unit of a listener's reconnect and refetch delays.
func Second() time.Duration { return time.Second }

// Silence returns how long a relay may be silent.
func Silence(d time.Duration) time.Duration { return d }

// Stopwatch returns the monotonic clock that the relay checks its wall clock against.
func Stopwatch(elapsed func() int64) func() int64 { return elapsed }

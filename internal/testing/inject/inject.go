//go:build failpoint

package failpoint

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/faultdisk"
)

// point is this process's active failpoint.
type point struct {
	name string
	nth  int64
	seen atomic.Int64
}

var armed = sync.OnceValue(func() *point {
	name, nth, _ := strings.Cut(os.Getenv("ACE_FAILPOINT"), ":")
	p := &point{name: name}
	if name != "" {
		p.nth = number(nth)
	}
	return p
})

// reached counts a pass of the named place and reports whether the failpoint
// triggers.
func (p *point) reached(name string) bool { return p.name == name && p.seen.Add(1) == p.nth }

// Here marks a failpoint. It kills the process if the failpoint triggers.
func Here(name string) {
	if armed().reached(name) {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}

// Store is called with the folder of the store before it is opened.
func Store(dir string) {
	p := armed()
	if p.name != SyncError {
		return
	}
	faultdisk.Watch(dir, func(op faultdisk.Op) int32 {
		if op.Kind == faultdisk.Sync && p.reached(SyncError) {
			return faultdisk.FsyncFailed
		}
		return faultdisk.OK
	})
}

// Sync is called before each fsync of the packet log. An error replaces the
// fsync.
func Sync() error {
	p := armed()
	if p.reached(SyncError) || p.reached(PacketSyncError) {
		return errors.New("failpoint: the disk fails")
	}
	return nil
}

// Segment returns the length of the packet log's segments, in bytes.
func Segment(size int64) int64 {
	if text, ok := os.LookupEnv("ACE_FAILPOINT_SEGMENT"); ok {
		return number(text)
	}
	return size
}

// Clock returns the clock that the program goes by.
func Clock(now func() int64) func() int64 {
	ahead := int64(0)
	if text, ok := os.LookupEnv("ACE_FAILPOINT_CLOCK"); ok {
		ahead = number(text)
	}
	return func() int64 { return now() + ahead }
}

// Cost returns the N of scrypt for new key files.
func Cost(n int) int {
	if text, ok := os.LookupEnv("ACE_FAILPOINT_SCRYPT"); ok {
		return int(number(text))
	}
	if cheap {
		return leastCost
	}
	return n
}

// Every returns the time between two sweeps.
func Every(d time.Duration) time.Duration { return duration("ACE_FAILPOINT_SWEEP", d) }

// Second returns the unit of a listener's reconnect and refetch delays.
func Second() time.Duration { return duration("ACE_FAILPOINT_SECOND", time.Second) }

// Silence returns how long a relay may be silent.
func Silence(d time.Duration) time.Duration { return duration("ACE_FAILPOINT_SILENCE", d) }

func duration(name string, otherwise time.Duration) time.Duration {
	text, ok := os.LookupEnv(name)
	if !ok {
		return otherwise
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		panic(err)
	}
	return d
}

func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("failpoint: %q is no number", text))
	}
	return n
}

// Stopwatch returns the monotonic clock that the relay checks its wall clock
// against. With ACE_FAILPOINT_TRUST_CLOCK it returns nil, so that a test can let
// days pass by setting the clock forward.
func Stopwatch(elapsed func() int64) func() int64 {
	if _, ok := os.LookupEnv("ACE_FAILPOINT_TRUST_CLOCK"); ok {
		return nil
	}
	return elapsed
}

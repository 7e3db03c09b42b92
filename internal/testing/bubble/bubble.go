// Package bubble runs tests under testing/synctest in a way that is safe for the race
// detector.
//
// In Go 1.26, a timer that is already due runs on the thread that sets or reads it. All
// timers of a bubble share one state of the detector (unlockAndRun in runtime/time.go).
// Two threads therefore corrupt that state, and the process crashes. With one processor,
// timers cannot overlap. The detector still finds races, because it looks for missing
// synchronisation and not for accesses at the same instant.
package bubble

import (
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

// Test is synctest.Test. Under the race detector, the process uses one processor until its
// last bubble has ended.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if detectsRaces() {
		enter()
		defer leave()
	}
	synctest.Test(t, f)
}

var detectsRaces = sync.OnceValue(func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
})

var running struct {
	sync.Mutex
	bubbles    int
	processors int // GOMAXPROCS before the first bubble
}

func enter() {
	running.Lock()
	defer running.Unlock()
	if running.bubbles++; running.bubbles == 1 {
		running.processors = runtime.GOMAXPROCS(1)
	}
}

func leave() {
	running.Lock()
	defer running.Unlock()
	if running.bubbles--; running.bubbles == 0 {
		runtime.GOMAXPROCS(running.processors)
	}
}

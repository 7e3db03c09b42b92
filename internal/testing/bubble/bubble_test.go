package bubble_test

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// With synctest.Test in place of bubble.Test, this test crashes the race detector.
func TestDueTimersInSeveralGoroutines(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	t.Cleanup(func() {
		if after := runtime.GOMAXPROCS(0); after != before {
			t.Errorf("GOMAXPROCS is %d after the bubbles, want %d", after, before)
		}
	})
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				start := time.Now()
				var workers sync.WaitGroup
				for range 4 {
					workers.Go(fireDueTimers)
				}
				workers.Wait()
				if passed := time.Since(start); passed != 0 {
					t.Errorf("the bubble's clock moved by %v", passed)
				}
			})
		})
	}
}

func fireDueTimers() {
	for range 5000 {
		fired := make(chan struct{})
		time.AfterFunc(0, func() { close(fired) })
		<-fired
		<-time.After(0)
	}
}

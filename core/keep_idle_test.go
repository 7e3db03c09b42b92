package core_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// An idle Keep checks once a minute, and still sends a message and runs upkeep on time.
func TestIdleKeepWaitsForChanges(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bob, peer, _, relay := withSilentRelay(t)
		relay.clock.stood.Store(0) // the clock follows virtual time
		var checks, upkeeps atomic.Int64
		changes := make(chan struct{}, 1)
		ctx, stop := context.WithCancel(t.Context())
		var keeping sync.WaitGroup
		defer keeping.Wait()
		defer stop()
		keeping.Go(func() {
			bob.Keep(ctx, core.KeepOptions{
				Changes:  changes,
				PutOff:   func() bool { checks.Add(1); return false },
				OnUpkeep: func(core.UpkeepReport) { upkeeps.Add(1) },
			})
		})
		time.Sleep(5 * time.Minute)
		checks.Store(0)
		if time.Sleep(10 * time.Minute); checks.Load() > 11 {
			t.Errorf("%d checks in 10 idle minutes", checks.Load())
		}
		if time.Sleep(45*time.Minute + time.Second); upkeeps.Load() != 2 {
			t.Errorf("%d upkeep runs in an hour", upkeeps.Load())
		}
		time.Sleep(5 * time.Minute)
		bob.mustEnqueue(peer, "x")
		changes <- struct{}{}
		if time.Sleep(16 * time.Second); peer.pullTexts() != 1 {
			t.Error("the message was not sent within one interval")
		}
	})
}

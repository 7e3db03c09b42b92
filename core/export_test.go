package core

import (
	"context"
	"time"
)

// TestOnlyUpkeepDelay returns the seconds between two upkeep runs.
var TestOnlyUpkeepDelay = upkeepDelay

// TestOnlyJitter returns the seconds by which that delay is shortened.
var TestOnlyJitter = jitter

// TestOnlyKeepInterval is how often Keep checks what is due, in seconds.
const TestOnlyKeepInterval = int64(keepInterval / time.Second)

// TestOnlySoon reports whether upkeep is retried early.
func (r UpkeepReport) TestOnlySoon() bool { return r.needsRetry() }

// TestOnlyTick returns a function that runs one tick of Keep and waits for the work it starts.
func (e *Endpoint) TestOnlyTick(ctx context.Context, o KeepOptions) (tick func()) {
	k := &maintenanceLoop{e: e, o: o, free: make(chan struct{}, maxConcurrentPasses)}
	return func() {
		k.startDue(ctx)
		k.passes.Wait()
	}
}

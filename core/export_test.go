package core

import (
	"context"
	"time"
)

// TestOnlyUpkeepDelay is the time between two passes of upkeep, for tests alone.
var TestOnlyUpkeepDelay = upkeepDelay

// TestOnlyJitter is by how much it is shortened.
var TestOnlyJitter = jitter

// TestOnlyKeepInterval is how often Keep looks at what is due, in seconds.
const TestOnlyKeepInterval = int64(keepInterval / time.Second)

// TestOnlySoon reports whether another pass of upkeep comes soon.
func (r UpkeepReport) TestOnlySoon() bool { return r.needsRetry() }

// TestOnlyLooks returns one look of a Keep, which waits for the pass that it begins.
func (e *Endpoint) TestOnlyLooks(ctx context.Context, o KeepOptions) (look func()) {
	k := &maintenanceLoop{e: e, o: o, free: make(chan struct{}, maxConcurrentPasses)}
	return func() {
		k.startDue(ctx)
		k.passes.Wait()
	}
}

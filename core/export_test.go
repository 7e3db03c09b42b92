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

// TestOnlyKeep is Keep that looks at each tick.
func (e *Endpoint) TestOnlyKeep(ctx context.Context, o KeepOptions, tick <-chan time.Time) {
	e.keep(ctx, o, tick)
}

// TestOnlyPatience sets how long who receives waits for a receipt to leave, 0 for as
// long as the program does.
func (c *Config) TestOnlyPatience(d time.Duration) { c.testOnlyPatience = d }

// TestOnlyAfter sets what makes the timer after which a stream fetches again.
func (c *Config) TestOnlyAfter(after func(time.Duration, func()) *time.Timer) {
	c.testOnlyAfter = after
}

// TestOnlyServe is another pass at a peer.
func (e *Endpoint) TestOnlyServe(peer string) { e.slow.begin(peer, "", map[string]bool{}) }

// TestOnlyServes reports whether a pass is at a peer.
func (e *Endpoint) TestOnlyServes(peer string) bool {
	e.slow.mu.Lock()
	defer e.slow.mu.Unlock()
	_, under := e.slow.underWay[peer]
	return under
}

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

package core

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

const (
	// upkeepInterval is the maximum time between upkeep runs, in seconds
	// (05#delivery-permits, Upkeep). Each interval is shortened by a random amount
	// between upkeepMargin and upkeepJitter. That spreads the load of endpoints
	// started together, and allows for Keep's polling delay.
	upkeepInterval = presence.UpkeepInterval
	upkeepMargin   = 60
	upkeepJitter   = 600
	// upkeepRetry is the delay after an incomplete run or a retryable failure. It
	// doubles with each consecutive one.
	upkeepRetry = 60
	// keepInterval is how often Keep checks for due work. Keep polls the clock
	// because timers stop while a machine sleeps.
	keepInterval = 15 * time.Second
	// maxConcurrentPasses limits concurrent outbox passes. A pass can wait minutes for
	// unresponsive relays, and must not delay messages that become due meanwhile.
	maxConcurrentPasses = 8
)

// KeepOptions configures [Endpoint.Keep].
type KeepOptions struct {
	NoUpkeep bool               // only retry messages; upkeep runs elsewhere
	OnUpkeep func(UpkeepReport) // if not nil, called with the report of each upkeep run
	// PutOff, if not nil, postpones upkeep for as long as it returns true. Use it
	// when the endpoint's Config is outdated and publishing would overwrite what
	// another process has published.
	PutOff func() bool
	// Changes, if not nil, must receive a value after any process has changed the store.
	// Keep then stops polling the store while there is nothing to send.
	Changes <-chan struct{}
}

// Keep maintains the endpoint and blocks until ctx is done. It attempts outbox
// messages as they become due, and those that no relay has accepted as soon as their
// route works again. It runs [Endpoint.Upkeep] immediately, then at
// least every 3600 seconds, and whenever this or another process finds that the
// relay has lost the registration. Failed work is retried.
func (e *Endpoint) Keep(ctx context.Context, o KeepOptions) {
	k := &maintenanceLoop{e: e, o: o, free: make(chan struct{}, maxConcurrentPasses)}
	defer k.passes.Wait()
	if ctx.Err() == nil {
		k.startDue(ctx)
	}
	for ctx.Err() == nil {
		k.runUntilIdle(ctx)
		k.awaitWork(ctx)
	}
}

// maintenanceLoop is the state of one Keep call. It runs at most one upkeep at a time,
// concurrently with several outbox passes.
type maintenanceLoop struct {
	e      *Endpoint
	o      KeepOptions
	passes sync.WaitGroup
	free   chan struct{} // semaphore for outbox passes

	mu        sync.Mutex
	upkeeping bool  // mu guards this field and those below
	next      int64 // when upkeep is due
	failed    int   // consecutive upkeep runs that needed a retry
	published bool  // a descriptor was published at or since the last check
}

// startDue starts upkeep if it is due, or else an outbox pass if a slot is free.
func (k *maintenanceLoop) startDue(ctx context.Context) {
	if k.upkeepIsDue(ctx) {
		k.passes.Go(func() { k.upkeep(ctx) })
		return
	}
	select {
	case k.free <- struct{}{}:
	default:
		return
	}
	k.passes.Go(func() {
		_, _ = k.e.RetryDue(ctx)         // failures are recorded in the entries and retried
		_ = k.e.sendPendingReceipts(ctx) // the next pass repeats it
		<-k.free
	})
}

// upkeepIsDue reports whether upkeep is due and, if so, marks it as running.
func (k *maintenanceLoop) upkeepIsDue(ctx context.Context) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.upkeeping || k.o.NoUpkeep || k.o.PutOff != nil && k.o.PutOff() {
		return false
	}
	now := k.e.config.Clock()
	lost := k.descriptorIsLost(ctx)
	// Setting the clock back must not delay upkeep.
	k.upkeeping = now >= k.next || k.next > now+upkeepInterval || k.e.presence.TakeUpkeepRequest() || lost
	return k.upkeeping
}

// descriptorIsLost reports whether the store shows that the relay has lost the
// descriptor. It reports each loss once; a failed publication follows the normal
// retry schedule. The caller holds mu.
func (k *maintenanceLoop) descriptorIsLost(ctx context.Context) bool {
	var own store.Document
	err := k.e.store.View(ctx, func(tx *store.Tx) (err error) {
		own, _, err = tx.Own(store.OwnDescriptor)
		return err
	})
	if err != nil {
		return false // try again at the next check
	}
	wasPublished := k.published
	k.published = own.Relay != ""
	return wasPublished && !k.published
}

func (k *maintenanceLoop) upkeep(ctx context.Context) {
	began := k.e.config.Clock()
	report, err := k.e.Upkeep(ctx)
	if err == nil && k.o.OnUpkeep != nil {
		k.o.OnUpkeep(report)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.upkeeping = false
	k.published = k.published || report.Published.Descriptor
	k.failed++
	if err == nil && !report.needsRetry() {
		k.failed = 0
	}
	k.next = began + upkeepDelay(k.failed, jitter())
}

// needsRetry reports whether the run left work undone or had a retryable failure.
func (r UpkeepReport) needsRetry() bool {
	if r.left > 0 {
		return true
	}
	for _, f := range r.Failures {
		if fault.CodeOf(f.Err).Retryable() {
			return true
		}
	}
	return false
}

// upkeepDelay returns the seconds until the next run, given the number of
// consecutive runs that needed a retry.
func upkeepDelay(failed int, jitter int64) int64 {
	most := upkeepInterval - jitter
	if failed == 0 {
		return most
	}
	return backoff.Delay(failed, upkeepRetry, most)
}

// jitter returns a number in [upkeepMargin, upkeepJitter).
func jitter() int64 {
	return upkeepMargin + int64(binary.BigEndian.Uint32(suite.RandomBytes(4)))%(upkeepJitter-upkeepMargin)
}

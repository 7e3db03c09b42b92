package core

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
)

const (
	// upkeepInterval is the longest time between two passes, in seconds
	// (05#delivery-permits, Upkeep). From upkeepMargin to upkeepJitter of it is left
	// out by chance, so that endpoints started together do not ask their relay
	// together, and that a pass is not late for Keep having just looked.
	upkeepInterval = 3600
	upkeepMargin   = 60
	upkeepJitter   = 600
	// upkeepRetry is when a pass is repeated in which something was left, or failed
	// that may pass. It doubles with each pass of that kind in a row.
	upkeepRetry = 60
	// keepInterval is how often Keep looks at what is due. It looks at the clock,
	// since timers stand still while a machine sleeps.
	keepInterval = 15 * time.Second
	// passesAtOnce bounds the passes over the Outbox under way. One that waits for
	// relays which say nothing can take minutes, and what falls due meanwhile does
	// not wait for it.
	passesAtOnce = 8
)

// KeepOptions say what Keep does beside the attempts that fall due.
type KeepOptions struct {
	NoUpkeep bool               // no upkeep: somebody else sees to it
	OnUpkeep func(UpkeepReport) // is told of each pass; nil: nobody
	// PutOff is asked before each pass and puts it off while it says so: what the
	// configuration says of the identity is no longer so, and publishing it would
	// undo what somebody else has published. nil: never.
	PutOff func() bool
}

// Keep makes the attempts of the Outbox that fall due, and runs upkeep at once,
// then at least every 3600 seconds, and when the relay turned out to know nothing
// of the identity, to this process or another, until ctx ends. What fails is tried
// again.
func (e *Endpoint) Keep(ctx context.Context, o KeepOptions) {
	ticker := time.NewTicker(keepInterval)
	defer ticker.Stop()
	e.keep(ctx, o, ticker.C)
}

// keep is Keep that looks at what is due at once and at each tick.
func (e *Endpoint) keep(ctx context.Context, o KeepOptions, tick <-chan time.Time) {
	k := &keeper{e: e, o: o, free: make(chan struct{}, passesAtOnce)}
	defer k.passes.Wait()
	for ctx.Err() == nil {
		k.look(ctx)
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
}

// keeper is one Keep: upkeep, one pass at a time, and passes over the Outbox beside
// it and beside each other.
type keeper struct {
	e      *Endpoint
	o      KeepOptions
	passes sync.WaitGroup
	free   chan struct{} // holds one for each pass over the Outbox under way

	mu        sync.Mutex
	upkeeping bool  // guarded by mu, as what follows
	next      int64 // when upkeep is due
	failed    int   // passes of it in a row with a failure that may pass
	stood     bool  // a descriptor stood at the relay at the last look, or has since
}

// look begins the pass that is due. One over the Outbox alone it leaves out while
// enough are under way.
func (k *keeper) look(ctx context.Context) {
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
		_, _ = k.e.RetryDue(ctx) // a failure is in the entry and tried again
		<-k.free
	})
}

// upkeepIsDue reports whether it is, and takes down that it is under way then.
func (k *keeper) upkeepIsDue(ctx context.Context) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.upkeeping || k.o.NoUpkeep || k.o.PutOff != nil && k.o.PutOff() {
		return false
	}
	now := k.e.config.Clock()
	lost := k.descriptorIsLost(ctx)
	// A clock set back delays nothing.
	k.upkeeping = now >= k.next || k.next > now+upkeepInterval || k.e.forgotten.Swap(false) || lost
	return k.upkeeping
}

// descriptorIsLost reports whether the store says that a descriptor which stood at the
// relay does no longer. It does so once for each loss: a pass that cannot publish is
// repeated in its own time. The caller holds mu.
func (k *keeper) descriptorIsLost(ctx context.Context) bool {
	var own store.Document
	err := k.e.store.View(ctx, func(tx *store.Tx) (err error) {
		own, _, err = tx.Own(store.OwnDescriptor)
		return err
	})
	if err != nil {
		return false // the next look asks again
	}
	stood := k.stood
	k.stood = own.Relay != ""
	return stood && !k.stood
}

func (k *keeper) upkeep(ctx context.Context) {
	began := k.e.config.Clock()
	report, err := k.e.Upkeep(ctx)
	if err == nil && k.o.OnUpkeep != nil {
		k.o.OnUpkeep(report)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.upkeeping = false
	k.stood = k.stood || report.Published.Descriptor
	k.failed++
	if err == nil && !report.mayPass() {
		k.failed = 0
	}
	k.next = began + upkeepDelay(k.failed, jitter())
}

// mayPass reports whether something was left, or failed that need not fail again.
func (r UpkeepReport) mayPass() bool {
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

// upkeepDelay is the time until the next pass, after the given number of passes
// in a row with a failure that may pass.
func upkeepDelay(failed int, jitter int64) int64 {
	most := upkeepInterval - jitter
	if failed == 0 {
		return most
	}
	return min(upkeepRetry<<min(failed-1, 6), most)
}

// jitter returns a number in [upkeepMargin, upkeepJitter).
func jitter() int64 {
	return upkeepMargin + int64(binary.BigEndian.Uint32(suite.RandomBytes(4)))%(upkeepJitter-upkeepMargin)
}

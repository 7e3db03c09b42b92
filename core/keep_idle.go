package core

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/store"
)

// idleInterval is how often an idle Keep checks whether upkeep is due.
const idleInterval = upkeepMargin * time.Second

// wakeDelay is how long after a change of the store Keep looks for failed messages that have
// become due, perhaps through another process. The changes in that time share one check.
const wakeDelay = time.Second

// runUntilIdle does the work of Keep until ctx is done or there is nothing to do.
func (k *maintenanceLoop) runUntilIdle(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	working, stop := context.WithCancel(ctx)
	defer stop()
	workers.Go(func() { k.e.retryRecovered(working) })
	workers.Go(func() { k.e.TransferFiles(working) })
	ticker := time.NewTicker(keepInterval)
	defer ticker.Stop()

	var wakeCheck <-chan time.Time
	for changes, changed := k.o.Changes, false; ; {
		select {
		case <-ctx.Done():
			return
		case _, open := <-changes:
			if !open {
				changes = nil
			}
			changed = true
			k.e.WakeTransfers()
			if wakeCheck == nil {
				wakeCheck = time.After(wakeDelay)
			}
			continue
		case <-wakeCheck:
			wakeCheck = nil
			if k.hasDueFailures(ctx) {
				k.startDue(ctx)
			}
			continue
		case <-ticker.C:
		}
		if !changed && k.isIdle(ctx) {
			return
		}
		changed = false
		k.startDue(ctx)
	}
}

// hasDueFailures reports whether a message whose last attempt failed is due.
func (k *maintenanceLoop) hasDueFailures(ctx context.Context) (due bool) {
	_ = k.e.store.View(ctx, func(tx *store.Tx) (err error) { // after an error, the next tick sends it
		due, err = tx.EarlyRetries().AnyDue(k.e.config.Clock())
		return err
	})
	return due
}

// isIdle reports whether the store has nothing to send.
// Without KeepOptions.Changes, only polling finds new work, so Keep is never idle.
func (k *maintenanceLoop) isIdle(ctx context.Context) bool {
	if k.o.Changes == nil {
		return false
	}
	k.mu.Lock()
	due := k.next <= k.e.config.Clock() || k.e.presence.UpkeepRequested()
	busy := k.upkeeping || k.failed > 0 || due && !k.o.NoUpkeep
	k.mu.Unlock()
	if busy {
		return false
	}
	var held int
	var pending []store.Due
	var files, receipts []string
	err := k.e.store.View(ctx, func(tx *store.Tx) (err error) {
		if pending, err = tx.OutboxDue(math.MaxInt64); err != nil {
			return err
		}
		if held, err = tx.CountHeld(0); err != nil {
			return err
		}
		if receipts, err = tx.PendingReceiptPeers(math.MaxInt64); err != nil {
			return err
		}
		files, err = tx.FilePeers()
		return err
	})
	return err == nil && len(pending)+held+len(files)+len(receipts) == 0
}

// awaitWork returns when ctx is done, the store has changed, a listener has connected or
// upkeep has started.
func (k *maintenanceLoop) awaitWork(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.o.Changes:
			return
		case <-k.e.reconnected:
			k.e.routeMayWork() // for retryRecovered, which finds a relay that is behind
			return
		case <-time.After(idleInterval):
		}
		if k.upkeepIsDue(ctx) {
			k.passes.Go(func() { k.upkeep(ctx) })
			return
		}
	}
}

package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// Values of UpkeepFailure.Step.
const (
	UpkeepKey          = "key"
	UpkeepRegistration = "registration"
	UpkeepDescriptor   = "descriptor"
	UpkeepCard         = "card"
	UpkeepBlock        = "block"
	UpkeepPermit       = "permit"
	UpkeepOutbox       = "outbox"
	UpkeepPrune        = "prune"
)

// UpkeepReport is the result of one [Endpoint.Upkeep] run.
type UpkeepReport struct {
	Published Published
	Blocks    int   // blocks and unblocks settled with the relay
	Permits   int   // permit refreshes sent
	Relayed   int   // queued messages accepted by a relay
	Pruned    int64 // expired rows deleted
	KeyEnds   int64 // when the signing key expires, or 0 for never; upkeep cannot replace it
	Withdrawn bool  // the owner has unregistered the identity: nothing was published
	Failures  []UpkeepFailure

	left int // peers whose permit refresh waits for a slow relay
}

// UpkeepFailure is a step that failed. The next upkeep tries it again.
type UpkeepFailure struct {
	Step string
	Peer string // ACE ID of the affected peer, or ""
	Err  error
}

// upkeep is the state of one Upkeep run.
type upkeep struct {
	publication
	mu     sync.Mutex // guards report while permit refreshes run
	report UpkeepReport
	rest   func() // waits for refreshes to slow relays; nil if there are none

	attempting atomic.Bool // the outbox step has started
}

// Upkeep runs the maintenance that an endpoint needs at startup and at least
// every 3600 seconds (05#delivery-permits, Upkeep). [Endpoint.Keep] schedules
// it.
//
// It registers and publishes if necessary, and resends unconfirmed blocks. It
// refreshes permits after a key change, after prekeys are lost, and before the
// permits expire. It then attempts due messages and deletes expired data.
//
// Steps that need a registration are skipped if the identity is unregistered or
// its signing key has expired. An expired key is always reported as a failure,
// because only the owner can replace it (01#operational-signatures).
//
// A failed step is listed in the report and does not stop later steps. Upkeep
// returns an error only if ctx is done, the clock is invalid, or the store
// cannot be read (storage_failed).
func (e *Endpoint) Upkeep(ctx context.Context) (UpkeepReport, error) {
	now, err := e.now()
	if err != nil {
		return UpkeepReport{}, err
	}
	u := &upkeep{publication: publication{Endpoint: e, now: now, done: Published{Relay: e.config.Relay, Handle: e.handle()}}}
	if u.report.Withdrawn, err = e.Withdrawn(ctx); err != nil {
		return u.finish(), err
	}
	unsigned := e.config.Identity.CheckSigning(e.config.Identity.SigningTime(now))
	u.failed(UpkeepKey, "", unsigned)
	for _, step := range []struct {
		name       string
		registered bool // it needs a registration, and a signature
		do         func(context.Context) error
	}{
		{UpkeepRegistration, true, u.registerOnDemand},
		{UpkeepDescriptor, true, u.publishDescriptor},
		{UpkeepCard, true, u.publishCard},
		{UpkeepBlock, true, u.registerBlocks},
		{UpkeepPermit, true, u.refreshPermits}, // after the descriptor, which the requests carry
		{UpkeepOutbox, false, u.attemptDue},    // always runs, so that entries record why they wait
		{UpkeepPrune, false, u.prune},
	} {
		if step.registered && (u.report.Withdrawn || unsigned != nil) {
			continue
		}
		err := step.do(ctx)
		if ctx.Err() != nil {
			return u.finish(), ctx.Err()
		}
		u.failed(step.name, "", err)
	}
	return u.finish(), ctx.Err()
}

// finishPermits waits for the permit refreshes in flight.
func (u *upkeep) finishPermits() {
	if u.rest != nil {
		u.rest()
		u.rest = nil
	}
}

func (u *upkeep) finish() UpkeepReport {
	u.finishPermits()
	u.report.Published = u.done
	if d := u.config.Identity.State().Delegated(); d != nil {
		u.report.KeyEnds = d.NotAfter
	}
	return u.report
}

func (u *upkeep) failed(step, peer string, err error) {
	if err == nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.report.Failures = append(u.report.Failures, UpkeepFailure{Step: step, Peer: peer, Err: err})
}

func (u *upkeep) registerBlocks(ctx context.Context) error {
	due, err := u.unsettledBlocks(ctx)
	for _, b := range due {
		_, err := u.registerBlock(ctx, b, u.now)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			u.report.Blocks++
		}
		u.failed(UpkeepBlock, b.Peer, err)
	}
	return err
}

// refreshPermits sends the due permit refreshes. Those to slow relays continue
// in the background, so that they do not delay messages to other peers.
func (u *upkeep) refreshPermits(ctx context.Context) error {
	due, err := u.node.RefreshesDue(ctx, u.now)
	if err == nil && len(due) > 0 {
		err = u.node.CheckOwnDescriptor(ctx, u.now) // else each of them would fail
	}
	if err != nil {
		return err
	}
	peers := make([]string, len(due))
	for i, row := range due {
		peers[i] = row.Peer
	}
	var sent, relayed atomic.Int64
	wait := u.eachPeerInReach(ctx, peers, func(ctx context.Context, peer string, step func()) (slow bool, err error) {
		var due bool
		slow = u.timed(func() { due, err = u.refreshIfDue(ctx, peer) })
		if ctx.Err() != nil {
			return slow, ctx.Err()
		}
		if err == nil && !due {
			return slow, nil // already sent ahead of a message
		}
		u.failed(UpkeepPermit, peer, err)
		if err != nil {
			return slow, nil
		}
		sent.Add(1)
		if slow || !u.attempting.Load() {
			return slow, nil
		}
		n, slow, err := u.attemptAfterRefresh(ctx, peer, step)
		relayed.Add(n)
		if ctx.Err() == nil {
			u.failed(UpkeepOutbox, peer, err)
		}
		return slow, ctx.Err()
	})
	u.rest = func() {
		left, err := wait()
		if ctx.Err() == nil {
			u.failed(UpkeepPermit, "", err)
		}
		u.report.left, u.report.Permits = left, int(sent.Load())
		u.report.Relayed += int(relayed.Load())
	}
	return nil
}

// attemptAfterRefresh sends the due messages of a peer that the outbox pass
// skipped during its permit refresh, without waiting for other peers' refreshes.
func (u *upkeep) attemptAfterRefresh(ctx context.Context, peer string, step func()) (accepted int64, slow bool, err error) {
	var due []store.Due
	err = u.store.View(ctx, func(tx *store.Tx) (err error) {
		due, err = tx.OutboxDue(u.now)
		return err
	})
	due = slices.DeleteFunc(due, func(d store.Due) bool { return d.Peer != peer })
	if err != nil || len(due) == 0 {
		return 0, false, err
	}
	return u.attemptTo(ctx, peer, due, step)
}

// refreshIfDue sends a peer's permit refresh if it is still due at the current
// time.
func (e *Endpoint) refreshIfDue(ctx context.Context, peer string) (due bool, err error) {
	now, err := e.now()
	if err != nil {
		return false, err
	}
	if due, err = e.node.RefreshDue(ctx, peer, now); err != nil || !due {
		return due, err
	}
	return true, e.refreshPermit(ctx, peer, now)
}

// refreshPermit sends an admitted peer a request with a fresh permit.
func (e *Endpoint) refreshPermit(ctx context.Context, aceID string, now int64) error {
	request, err := e.contactRequest(ctx, aceID, now)
	if err != nil {
		return err
	}
	_, err = e.node.SendRequest(ctx, request, now)
	return err
}

// refreshBefore sends a due permit refresh ahead of the first message signed
// with a new key. Until the refresh arrives, the peer cannot send receipts: its
// permit is void, and without one a closed relay queue accepts no packets and an
// open one only a few. After a loss of prekeys, receipts would arrive but could
// not be decrypted. The next upkeep retries a failed refresh.
func (e *Endpoint) refreshBefore(ctx context.Context, peer string, now int64) {
	if due, err := e.node.RefreshDue(ctx, peer, now); err == nil && due {
		_ = e.refreshPermit(ctx, peer, now)
	}
}

func (e *Endpoint) refreshBeforeMessage(ctx context.Context, messageID string, now int64) error {
	var entry store.OutboxEntry
	err := e.store.View(ctx, func(tx *store.Tx) (err error) {
		entry, _, err = tx.Outbox(messageID)
		return err
	})
	if err == nil && entry.State == store.Pending {
		e.refreshBefore(ctx, entry.Peer, now)
	}
	return err
}

// attemptDue attempts due messages, and makes a second pass for peers whose
// permit refresh was in flight.
func (u *upkeep) attemptDue(ctx context.Context) (err error) {
	u.attempting.Store(true)
	var left int
	u.report.Relayed, left, err = u.retryDue(ctx, u.now)
	if err != nil || left == 0 || u.rest == nil {
		return err
	}
	u.finishPermits()
	relayed, _, err := u.retryDue(ctx, u.now)
	u.report.Relayed += relayed
	return err
}

// prune deletes expired data after checking the clock against the relay. A clock
// set far ahead would otherwise delete everything.
func (u *upkeep) prune(ctx context.Context) (err error) {
	if u.config.Identity.CheckSigning(u.config.Identity.SigningTime(u.now)) != nil {
		return nil // the clock may be wrong, and no request can be signed to check it
	}
	switch err := u.checkClock(ctx, u.now); {
	case remoteError(err) == string(fault.StaleTimestamp):
		return err
	case err != nil: // the clock is unconfirmed; earlier steps have reported the error
		if err := u.node.DeleteEndedSeeds(ctx, u.now); err != nil {
			return err
		}
		return u.store.Scrub(ctx)
	}
	if u.report.Pruned, err = u.node.Prune(ctx, u.now); err != nil {
		return err
	}
	if err := u.pruneThreads(ctx, u.now); err != nil {
		return err
	}
	inbox, err := u.pruneKept(ctx) // after threads, which retain their messages
	u.report.Pruned += inbox
	if err != nil {
		return err
	}
	return u.store.Scrub(ctx)
}

package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// The steps of upkeep, by which an [UpkeepFailure] names them.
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

// UpkeepReport is what one pass of upkeep did.
type UpkeepReport struct {
	Published Published
	Blocks    int   // decisions that the relay answered for good
	Permits   int   // permit refreshes sent
	Relayed   int   // queued messages that a relay took
	Pruned    int64 // rows removed whose time was over
	KeyEnds   int64 // when the signing key ends, which only its owner can replace; 0: never
	Withdrawn bool  // the owner has unregistered the identity: nothing was published
	Failures  []UpkeepFailure

	left int // peers whose permit refresh waits for a slow relay
}

// UpkeepFailure is a step that failed. The next upkeep tries it again.
type UpkeepFailure struct {
	Step string
	Peer string // ACE ID of whom it was about, "" for nobody
	Err  error
}

// upkeep is one pass.
type upkeep struct {
	publication
	mu     sync.Mutex // of the report while permits are under way
	report UpkeepReport
	rest   func() // waits for the permits whose relays take long; nil: there are none

	attempting atomic.Bool // the Outbox has had its turn, or has it now
}

// Upkeep does once what an endpoint does on start and at least every 3600 seconds
// (05#delivery-permits, Upkeep): it registers and publishes where that is due,
// registers block decisions that the relay has not confirmed, sends permit
// refreshes after a new delegation, after a loss of the prekeys and before permits end,
// makes the attempts of the Outbox that are due, and removes what has ended. For an identity
// that its owner has unregistered it leaves out all that needs a registration, and so
// it does behind the end of the signing key, which is a failure of the report whether
// anything was due or not: only the owner can mend it (01#operational-signatures). No
// other step keeps the next from being made; what failed is in the report. The error
// is the end of ctx, a clock that cannot be read, or storage_failed for a store that
// cannot be.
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
		{UpkeepPermit, true, u.refreshPermits}, // behind the descriptor, which the requests carry
		{UpkeepOutbox, false, u.attemptDue},    // whose entries say why they wait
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

// finishPermits waits for the permits that are under way.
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

// refreshPermits leaves those under way whose relays take long: the messages behind
// them do not wait (agentlink: different recipients never wait for each other).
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
			return slow, nil // it went ahead of a message meanwhile
		}
		u.failed(UpkeepPermit, peer, err)
		if err != nil {
			return slow, nil
		}
		sent.Add(1)
		if slow || !u.attempting.Load() {
			return slow, nil
		}
		n, slow, err := u.attemptBehindRefresh(ctx, peer, step)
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

// attemptBehindRefresh attempts what is due to a peer whom the pass over the Outbox
// leaves out for his permit refresh: it does not wait for the refreshes of others.
func (u *upkeep) attemptBehindRefresh(ctx context.Context, peer string, step func()) (accepted int64, slow bool, err error) {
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

// refreshIfDue sends a peer its permit refresh as of when its turn comes, unless it
// has gone meanwhile.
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

// refreshBefore sends a peer its permit refresh, when one is due, ahead of the
// first message that is signed with the new key. Behind such messages the peer
// could receipt none of them before it has come: the permit it holds is void, and
// without one a closed relay queue takes nothing and an open one a few packets.
// After a loss of the prekeys its receipts would come, and none of them open. What
// fails is the next upkeep's to repeat.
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

// attemptDue makes the attempts for those as well whose permit refresh was under way,
// once that is over.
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

// prune removes what has ended, by a clock that the relay has taken: one that is far
// ahead would end all of it, for good.
func (u *upkeep) prune(ctx context.Context) (err error) {
	if u.config.Identity.CheckSigning(u.config.Identity.SigningTime(u.now)) != nil {
		return nil // the clock may be why, and nobody can be asked
	}
	switch err := u.checkClock(ctx, u.now); {
	case remoteError(err) == string(fault.StaleTimestamp):
		return err
	case err != nil: // the steps before have told: nobody says that the clock is right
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
	inbox, err := u.pruneKept(ctx) // behind the threads, which keep their messages
	u.report.Pruned += inbox
	if err != nil {
		return err
	}
	return u.store.Scrub(ctx)
}

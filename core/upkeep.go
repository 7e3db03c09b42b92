package core

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/internal/sender"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/sys/progress"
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
	upkeepFeature      = "feature"
	upkeepRecord       = "record"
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
	Away      []string // contacts that could not be sent a due permit refresh because they are away

	left int // peers whose permit refresh was left to a later run
}

// UpkeepFailure is a step that failed. The next upkeep tries it again.
type UpkeepFailure struct {
	Step string
	Peer string // ACE ID of the affected peer, or ""
	Err  error
}

// upkeep is the state of one Upkeep run.
type upkeep struct {
	*Endpoint
	now         int64
	publication *presence.Publication

	mu     sync.Mutex // guards report while permit refreshes run
	report UpkeepReport

	refreshes []string // peers whose permit refresh is due
}

// Upkeep runs the maintenance that an endpoint needs at startup and at least
// every 3600 seconds (05#delivery-permits, Upkeep). [Endpoint.Keep] and
// [Endpoint.ClaimUpkeep] schedule it.
//
// It registers and publishes if necessary, and resends unconfirmed blocks. It
// refreshes permits after a key change, after prekeys are lost, and when they are
// two days old. It then attempts due messages, asks lapsed contacts to reconnect and
// deletes expired data. A contact who is away is not a failure.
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
	u := &upkeep{Endpoint: e, now: now, publication: e.presence.Begin(now)}
	if u.report.Withdrawn, err = e.Withdrawn(ctx); err != nil {
		return u.finish(), err
	}
	unsigned := e.config.Identity.CheckSigning(e.config.Identity.SigningTime(now))
	u.failed(UpkeepKey, "", unsigned)
	for _, step := range []struct {
		name       string
		registered bool // the step needs a registration and a valid signing key
		atRelay    bool // the step needs a home relay
		do         func(context.Context) error
	}{
		{UpkeepRegistration, true, true, u.publication.RegisterOnDemand},
		{UpkeepDescriptor, true, true, u.publication.PublishDescriptor},
		{UpkeepPermit, true, false, u.markLapses},
		{UpkeepCard, true, true, u.publication.PublishCard},
		{UpkeepBlock, true, true, u.registerBlocks},
		{upkeepRecord, false, false, u.recordDone},    // before the steps that wait for peers
		{UpkeepPermit, true, false, u.listRefreshes},  // after the descriptor, which the requests carry
		{UpkeepOutbox, false, false, u.sendDue},       // always runs, so that entries record why they wait
		{UpkeepOutbox, true, false, u.releaseUploads}, // after the outbox, which expires files
		{UpkeepOutbox, true, false, u.sendPendingReceipts},
		{UpkeepPermit, true, false, u.repeatRequests},
		{upkeepFeature, true, false, u.features.Turn},
		{UpkeepPrune, false, false, u.prune},
	} {
		if step.registered && (u.report.Withdrawn || unsigned != nil) || step.atRelay && e.config.Relay == "" {
			continue
		}
		if u.failed(step.name, "", step.do(ctx)); ctx.Err() != nil {
			break
		}
	}
	return u.finish(), ctx.Err()
}

func (u *upkeep) finish() UpkeepReport {
	u.report.Published = Published(u.publication.Result())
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
	due, err := u.publication.UnsettledBlocks(ctx)
	for _, b := range due {
		_, err := u.publication.RegisterBlock(ctx, b)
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

// listRefreshes finds the due permit refreshes. The outbox step sends them.
func (u *upkeep) listRefreshes(ctx context.Context) error {
	due, away, err := u.node.PlanRefreshes(ctx, u.now)
	if err == nil && len(due) > 0 {
		err = u.node.CheckOwnDescriptor(ctx, u.now) // without a descriptor, every refresh would fail
	}
	if err == nil {
		u.refreshes, u.report.Away = due, away
	}
	return err
}

// minRequests is how many requests a step starts even if its caller's time is spent, so that
// upkeep makes progress on any line.
const minRequests = 8

// requestJobs returns the jobs that send each peer a request, and records the peers that are
// away. A slow line extends the timeout of run only for the requests that are in flight.
func (u *upkeep) requestJobs(run context.Context, peers []string, request func(context.Context, string) error) []sender.Job {
	var started atomic.Int64
	return peerJobs(peers, func(ctx context.Context, peer string) error {
		if started.Add(1) > minRequests && progress.Extended(run) {
			return nil
		}
		err := request(ctx, peer)
		if isAway(err) {
			_ = u.node.NoteAway(ctx, peer, u.now) // without the record, the next run asks again
		}
		return err
	})
}

// sendDue sends and reports the due permit refreshes, and attempts the due messages.
func (u *upkeep) sendDue(ctx context.Context) (err error) {
	u.report.left = len(u.refreshes)
	u.report.Relayed, err = u.attemptDue(ctx, u.now, func([]sender.Job) []sender.Job { return u.requestJobs(ctx, u.refreshes, u.refresh) })
	return err
}

func (u *upkeep) refresh(ctx context.Context, peer string) error {
	due, err := u.refreshIfDue(ctx, peer)
	if ctx.Err() != nil {
		return err
	}
	if !isAway(err) {
		u.failed(UpkeepPermit, peer, err)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.report.left--
	switch {
	case isAway(err):
		u.report.Away = append(u.report.Away, peer)
	case due && err == nil:
		u.report.Permits++
	}
	return err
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
	err = e.replyOrRefresh(ctx, peer, now)
	e.afterRefresh(ctx, peer, err, now)
	return true, err
}

// replyOrRefresh sends a fresh permit in the pending reply to a peer, or else in a request.
func (e *Endpoint) replyOrRefresh(ctx context.Context, peer string, now int64) error {
	if err := e.presence.NoteDisclosure(ctx); err != nil {
		return err
	}
	if pending, err := e.node.RepeatReply(ctx, peer, now); pending || err != nil {
		return err
	}
	return e.refreshPermit(ctx, peer, now)
}

// refreshPermit sends an admitted peer a request with a fresh permit.
func (e *Endpoint) refreshPermit(ctx context.Context, aceID string, now int64) error {
	request, err := e.contactRequest(ctx, aceID, now)
	if err == nil {
		err = e.presence.NoteDisclosure(ctx)
	}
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
func (e *Endpoint) refreshBefore(ctx context.Context, peer string) error {
	_, err := e.refreshIfDue(ctx, peer)
	return err
}

// prune deletes expired data after checking the clock against the relay. A clock
// set far ahead would otherwise delete everything.
func (u *upkeep) prune(ctx context.Context) (err error) {
	if u.config.Identity.CheckSigning(u.config.Identity.SigningTime(u.now)) != nil {
		return nil // the clock may be wrong, and no request can be signed to check it
	}
	switch err := u.presence.CheckClock(ctx, u.now); {
	case relayerr.Remote(err) == string(fault.StaleTimestamp):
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
	err = u.store.Update(ctx, func(tx *store.Tx) error { return tx.PrunePendingReceipts(u.now - wire.OfflineWindowSeconds) })
	if err != nil {
		return err
	}
	if err := u.features.Prune(ctx); err != nil {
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
	if err := u.store.ReconcileFiles(ctx, nil); err != nil {
		return err
	}
	return u.store.Compact(ctx)
}

// UpkeepClaim is the result of [Endpoint.ClaimUpkeep].
type UpkeepClaim struct {
	Due  bool  // the caller should run upkeep now
	Last int64 // when upkeep last brought the home relay up to date, in any process
}

// ClaimUpkeep schedules upkeep for programs that run too briefly for [Endpoint.Keep]. If
// the result is Due, call [Endpoint.Pull] to fetch receipts and then [Endpoint.Upkeep].
// Upkeep is due an hour after the last successful run, for one caller every ten minutes.
// It is never due if it would publish the identity at a temporary relay.
//
// Codes: storage_failed, lock_busy.
func (e *Endpoint) ClaimUpkeep(ctx context.Context) (c UpkeepClaim, err error) {
	claim, err := e.presence.ClaimUpkeep(ctx)
	return UpkeepClaim(claim), err
}

// recordDone records the run for [Endpoint.ClaimUpkeep] if its steps at the home relay
// have succeeded. Failures of peers' relays do not count: they have their own schedule.
func (u *upkeep) recordDone(ctx context.Context) error {
	if u.report.HomeFailure() != nil {
		return nil
	}
	if err := u.noteOnline(ctx); err != nil { // first, because it reads the time of the last run
		return err
	}
	return u.presence.UpkeepDone(ctx, u.now)
}

// HomeFailure returns the first failure that can make the identity unreachable: that of
// its key, registration, descriptor or card. It returns nil if there is none, or if
// one of several relays has worked.
func (r UpkeepReport) HomeFailure() error {
	for _, f := range r.Failures {
		switch f.Step {
		case UpkeepKey, UpkeepRegistration, UpkeepDescriptor, UpkeepCard:
			if !presence.IsPartial(f.Err) {
				return f.Err
			}
		}
	}
	return nil
}

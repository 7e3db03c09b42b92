package app

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

const (
	// BeforeSendTimeout limits the part of upkeep that delays a message.
	BeforeSendTimeout = 3 * time.Second
	// upkeepTimeout limits the upkeep that follows a send or a pull.
	upkeepTimeout = 8 * time.Second
	// overdueSeconds is the age of the last upkeep from which a failure is a warning.
	overdueSeconds = 86400
	// freshSeconds is the age up to which a descriptor is good enough for a reply.
	freshSeconds = 86400
	// upkeepFetch is the UpkeepFailure.Step of the fetch that precedes upkeep.
	upkeepFetch = "fetch"
)

// Upkeep fetches what waits at the home relay and then runs [core.Endpoint.Upkeep], so
// that confirmed messages are not retried. Fetched messages stay unhandled.
func (s *Session) Upkeep(ctx context.Context) (core.UpkeepReport, error) {
	return s.upkeep(ctx, (*core.Endpoint).Pull)
}

// puller is [core.Endpoint.Pull], or [core.Endpoint.PullMessages] for a command that sends
// and must not wait for the download of a file.
type puller func(*core.Endpoint, context.Context, int, func(core.Event)) (core.PullReport, error)

func (s *Session) upkeep(ctx context.Context, pull puller) (u core.UpkeepReport, err error) {
	s.removeHandlerCopies()
	var unfetched error
	retried := s.WithRetries(ctx, func() {
		first := s.publishIfOld(ctx)
		unfetched = s.fetchReceipts(ctx, pull)
		u, err = s.Endpoint().Upkeep(ctx)
		p := &u.Published
		p.Registered, p.Descriptor, p.Card = cmp.Or(first.Registered, p.Registered), first.Descriptor || p.Descriptor, first.Card || p.Card
	})
	u.Relayed += retried
	if unfetched != nil && u.HomeFailure() == nil { // otherwise both have the same cause
		u.Failures = append(u.Failures, core.UpkeepFailure{Step: upkeepFetch, Err: unfetched})
	}
	return u, err
}

// fetchReceipts is the fetch of upkeep. It does nothing if another process receives,
// or if the identity cannot fetch.
func (s *Session) fetchReceipts(ctx context.Context, pull puller) error {
	if withdrawn, err := s.Endpoint().Withdrawn(ctx); err != nil || withdrawn || s.Relay() == "" || s.keyHasExpired() {
		return err
	}
	if err := s.CheckPolicy(ctx); err != nil {
		return err
	}
	r, err := pull(s.Endpoint(), ctx, 0, nil)
	if r.Delivered > 0 {
		s.app.Say("fetched %s meanwhile; see ace inbox", view.Count(r.Delivered, "message"))
	}
	if r.ContactRequests > 0 {
		s.app.Say("fetched %s meanwhile; see ace contact requests", view.Count(r.ContactRequests, "contact request"))
	}
	if errors.Is(err, fault.LockBusy) {
		return nil
	}
	return err
}

// UpkeepAroundSend runs the upkeep that is due, in two parts. It does at once what the
// message depends on: it replaces an old descriptor and fetches new permits. The
// caller sends and then calls finish, which does the rest.
func (s *Session) UpkeepAroundSend(ctx context.Context) (finish func()) {
	finishUpkeep := s.upkeepBeforeSend(ctx)
	return func() {
		finishUpkeep()
		s.SendWoken(ctx)
		s.warnOfOtherInstallation(ctx)
	}
}

// SendWoken spends a few seconds on the queued messages that this process has made due, for
// example by fetching a peer's new descriptor.
func (s *Session) SendWoken(ctx context.Context) {
	ctx, cancel := ShareOf(ctx, BeforeSendTimeout)
	defer cancel()
	_ = s.Endpoint().FeatureHost().SendQueued(ctx) // the messages stay due
}

func (s *Session) upkeepBeforeSend(ctx context.Context) (finish func()) {
	claim, err := s.Endpoint().ClaimUpkeep(ctx)
	if err != nil { // the send reports a broken store
		return func() {}
	}
	if !claim.Due {
		s.handleOverdue(ctx, claim, errTriedRecently)
		return func() {}
	}
	if len(s.Neighbours(ctx)) > 0 { // the mesh node runs upkeep, and a silent relay must not delay a link
		return func() {}
	}
	catchUp := func(ctx context.Context) error {
		s.publishIfOld(ctx)
		ctx, cancel := context.WithTimeout(ctx, upkeepTimeout) // a send does not wait for a file to arrive
		defer cancel()
		return s.fetchReceipts(ctx, (*core.Endpoint).PullMessages)
	}
	before, cancel := context.WithTimeout(ctx, share(ctx, BeforeSendTimeout))
	defer cancel()
	failed := catchUp(before)
	return func() {
		limited, cancel := ShareOf(ctx, upkeepTimeout)
		defer cancel()
		if failed != nil { // the relay may be slow, or hold many receipts
			s.WithRetries(limited, func() { failed = catchUp(limited) })
		}
		switch {
		case failed == nil:
			failed = s.maintain(limited)
		case fault.CodeOf(failed).Category() == fault.Transient:
			s.Endpoint().RetryDue(limited) // peers' relays may be up; failures are recorded in the entries
		}
		s.handleOverdue(ctx, claim, failed)
	}
}

// UpkeepOrRetry is the periodic work of a command that keeps sending. It runs upkeep if
// that is due. Otherwise it retries the due messages, after fetching their receipts.
func (s *Session) UpkeepOrRetry(ctx context.Context) {
	if claim, _ := s.Endpoint().ClaimUpkeep(ctx); claim.Due {
		u, _ := s.upkeep(ctx, (*core.Endpoint).PullMessages) // fails only if ctx is done or the store is broken
		s.handleOverdue(ctx, claim, u.HomeFailure())
		return
	}
	var due []store.OutboxEntry
	s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		due, err = tx.OutboxPending(s.Now())
		return err
	})
	if slices.ContainsFunc(due, func(e store.OutboxEntry) bool { return e.Relay != "" }) {
		s.WithRetries(ctx, func() { s.fetchReceipts(ctx, (*core.Endpoint).PullMessages) })
	}
	s.Endpoint().RetryDue(ctx) // failures are recorded in the entries
}

// UpkeepAroundPull runs the upkeep that is due, in two parts. The caller pulls and then
// calls finish with the error of [Session.Pull]. A failure is at most a warning.
func (s *Session) UpkeepAroundPull(ctx context.Context) (finish func(error)) {
	claim, err := s.Endpoint().ClaimUpkeep(ctx)
	if err != nil { // the pull reports a broken store
		return func(error) {}
	}
	if claim.Due {
		s.PublishBeforeReceiving(ctx)
	}
	return func(failed error) {
		defer s.warnOfOtherInstallation(ctx)
		switch {
		case errors.Is(failed, fault.LockBusy): // the receiver runs upkeep
			return
		case !claim.Due:
			failed = cmp.Or(failed, errTriedRecently)
		case failed == nil:
			limited, cancel := ShareOf(ctx, upkeepTimeout)
			defer cancel()
			failed = s.maintain(limited)
		}
		s.handleOverdue(ctx, claim, failed)
	}
}

// PublishBeforeReceiving replaces a descriptor that is more than a day old. It waits a
// few seconds for an unresponsive relay, and leaves a failure to the next upkeep.
func (s *Session) PublishBeforeReceiving(ctx context.Context) {
	ctx, cancel := ShareOf(ctx, BeforeSendTimeout)
	defer cancel()
	s.publishIfOld(ctx)
}

// RefreshPermits is [core.Endpoint.RefreshPermits], limited to a few seconds.
func (s *Session) RefreshPermits(ctx context.Context) (left int, err error) {
	ctx, cancel := ShareOf(ctx, upkeepTimeout)
	defer cancel()
	if left, err = s.Endpoint().RefreshPermits(ctx); left > 0 {
		// The descriptor carries the permits that no packet can. Upkeep retries a failure.
		_, _ = s.Endpoint().Publish(ctx, core.PublishOptions{Unasked: true})
	}
	s.SendWoken(ctx)
	return left, err
}

// maintain runs upkeep and returns the failure that can make the identity unreachable.
// Running out of time at a peer's relay is not such a failure.
func (s *Session) maintain(ctx context.Context) error {
	s.removeHandlerCopies()
	u, _ := s.Endpoint().Upkeep(ctx)
	return u.HomeFailure()
}

// publishIfOld replaces an old descriptor before a fetch. The answer to a permit refresh
// carries the descriptor, and a peer that fetches the answer after the descriptor has
// expired drops it with its permit (05#contact-requests). Upkeep repeats a failed
// publication and reports it.
func (s *Session) publishIfOld(ctx context.Context) (p core.Published) {
	status, err := s.Endpoint().Status(ctx, core.StatusOptions{Offline: true})
	fresh := !status.DescriptorStale && status.DescriptorExpires-s.Now() > wire.MaxDescriptorLifetime-freshSeconds
	if err != nil || fresh || status.Withdrawn || s.Relay() == "" {
		return p
	}
	// A wrong clock makes every descriptor look old.
	if status, err = s.Endpoint().Status(ctx, core.StatusOptions{}); err == nil && status.Answered && !status.Unclear && !status.KeysReplaced {
		p, _ = s.Endpoint().Publish(ctx, core.PublishOptions{Unasked: true})
	}
	return p
}

// ShareOf limits ctx to its [share]. Time in which a slow line moves bytes does not count.
func ShareOf(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	return progress.WithTimeout(ctx, share(ctx, most))
}

// share returns most, or a quarter of the time that ctx has left if that is less.
func share(ctx context.Context, most time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(most, time.Until(deadline)/4)
	}
	return most
}

var errTriedRecently = errors.New("the last attempt failed")

// handleOverdue warns if overdue upkeep has failed. Unless it timed out, the next command
// tries again without the usual pause: after an absence, that is often the last command
// for days, run just after the owner has connected to a network or replaced an expired key.
func (s *Session) handleOverdue(ctx context.Context, claim core.UpkeepClaim, failed error) {
	age := s.Now() - claim.Last
	if failed == nil || age < overdueSeconds {
		return
	}
	timedOut := errors.Is(failed, context.DeadlineExceeded)
	if claim.Due && !timedOut {
		// If the store fails, the pause applies.
		_ = s.Endpoint().Store().Update(ctx, func(tx *store.Tx) error { return tx.SetUpkeepTried(0) })
	}
	// An expired key and an unregistered identity have their own warnings. An interrupted command needs none.
	if s.keyHasExpired() || errors.Is(failed, core.ErrWithdrawn) || errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	cause := failed.Error()
	if timedOut {
		cause = s.Relay() + " did not respond in time"
	}
	s.app.Warn("the renewal of your entry at the relay is overdue by %s: %s. After 7 days without it, peers cannot reach you. To try again, run %s",
		view.Count(age/86400, "day"), cause, s.app.CommandLine(s.Identity().Name, "maintain"))
}

// KeyEnds returns when the signing key expires, or 0 if it does not.
func (s *Session) KeyEnds() int64 {
	if d := s.Keys().Identity.State().Delegated(); d != nil {
		return d.NotAfter
	}
	return 0
}

func (s *Session) keyHasExpired() bool { return !s.Keys().Identity.State().Usable(s.Now()) }

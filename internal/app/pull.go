package app

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// PullResult is what [Session.Pull] did.
type PullResult struct {
	core.PullReport
	Answered []core.Contact // contacts that were established or declined
	Withheld int            // messages that the policy withheld
	Relayed  int            // queued messages that a relay accepted
}

// Pull fetches up to most entries from the relay, or all if most is 0, and retries
// the messages that are due. It calls on for each event. It takes the role from a
// background receiver, and fails with lock_busy beside a listener.
func (s *Session) Pull(ctx context.Context, most int, on func(core.Event)) (r PullResult, err error) {
	unknownPrekey := false
	record := func(e core.Event) {
		on(e)
		switch {
		case e.Contact != nil:
			r.Answered = append(r.Answered, *e.Contact)
		case e.Withheld != nil:
			r.Withheld++
		case e.Dropped != nil && e.Dropped.Code == string(fault.UnknownPrekey):
			unknownPrekey = true
		}
	}
	r.Relayed = s.WithRetries(ctx, func() { r.PullReport, err = s.fetchWithRole(ctx, most, record) })
	if err == nil && unknownPrekey {
		err = s.app.publishIfLost(ctx, s)
	}
	if err != nil && fault.CodeOf(err).Category() != fault.Transient {
		return r, pullEnded(ctx, err)
	}
	relayed, failed := s.Endpoint().RetryDue(ctx) // peers' relays may be up while ours is down
	if failed == nil && ctx.Err() == nil {
		s.sendFileParts(ctx)
	}
	if err = cmp.Or(err, failed); err != nil {
		return r, pullEnded(ctx, err)
	}
	if r.Stopped != "" {
		return r, apperr.SetHint(fault.New(r.Stopped, "a message could not be processed and remains at the relay"), "check the store and the keys with ace doctor")
	}
	r.Relayed += relayed
	return r, nil
}

// fetchWithRole holds the receive role while it fetches. It releases the role while the
// process is suspended, and then fetches the rest.
func (s *Session) fetchWithRole(ctx context.Context, most int, on func(core.Event)) (total core.PullReport, err error) {
	role := s.newRole()
	err = s.app.Options.Suspend.Run(ctx, func(ctx context.Context) (err error) {
		if most > 0 && total.Fetched >= most {
			return nil
		}
		defer func() {
			releaseErr := role.Release()
			err = cmp.Or(err, releaseErr)
		}()
		if err := takeOver(ctx, role, yieldTimeout); err != nil {
			return err
		}
		defer s.useRole(role)()
		report, err := s.Fetch(ctx, max(most-total.Fetched, 0), on)
		total = addCounts(report, total)
		return err
	})
	return total, err
}

// addCounts returns r with the counts of an earlier report added.
func addCounts(r, earlier core.PullReport) core.PullReport {
	r.Fetched += earlier.Fetched
	r.Delivered += earlier.Delivered
	r.Duplicates += earlier.Duplicates
	r.Receipts += earlier.Receipts
	r.ContactRequests += earlier.ContactRequests
	r.Dropped += earlier.Dropped
	r.Rejected += earlier.Rejected
	r.AskedAgain += earlier.AskedAgain
	r.FilePackets += earlier.FilePackets
	r.Quarantined += earlier.Quarantined
	r.ReceiptsGivenUp += earlier.ReceiptsGivenUp
	return r
}

// pullEnded replaces err with a timeout error if --timeout expired.
func pullEnded(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return apperr.SetHint(apperr.ErrDeadline, "fetched messages are saved, and the rest remain at the relay; run ace pull again")
	}
	return err
}

// homeGrace is how long due retries wait for an operation on the home relay.
const homeGrace = 5 * time.Second

// WithRetries calls do, which uses the home relay. If do takes longer than homeGrace
// or half the remaining time, due messages are retried concurrently, because peers'
// relays may still be reachable. It returns how many were relayed that way.
func (s *Session) WithRetries(ctx context.Context, do func()) (relayed int) {
	grace := homeGrace
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, time.Until(deadline)/2)
	}
	taken := make(chan int, 1)
	timer := time.AfterFunc(grace, func() {
		n, _ := s.Endpoint().RetryDue(ctx) // the caller's own retries report the error
		taken <- n
	})
	do()
	if timer.Stop() {
		return 0
	}
	return <-taken
}

// sendFileParts continues the queued files as far as their recipients have room. A
// failure is a warning, because the files stay queued.
func (s *Session) sendFileParts(ctx context.Context) {
	limited, cancel := s.app.Deadline(ctx)
	defer cancel()
	if err := s.Endpoint().SendFiles(limited); err != nil && ctx.Err() == nil {
		s.app.Warn("a file stays queued: %s", termtext.Line(err.Error()))
	}
}

package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/progress"
)

// PullReport counts the results of [Endpoint.Pull].
type PullReport struct {
	Fetched, Delivered, Duplicates, Receipts, ContactRequests, Dropped, Rejected, Quarantined int

	// FilePackets counts the parts of files, and the receipts for them.
	FilePackets int

	// ReceiptsGivenUp counts packets that were processed, for example stored as
	// messages, but whose receipts could not be sent. Quarantined excludes them.
	ReceiptsGivenUp int

	Held     bool // the pull stopped for lack of capacity (Config.Capacity)
	Retrying bool // an entry must be fetched again

	// Stopped is the code of the local failure that caused Retrying, or "".
	Stopped fault.Code

	// Missed is why some of several relays could not be read or updated, or nil.
	Missed error
}

func (r *PullReport) add(result delivery.Result) {
	if result.Transfer && result.Outcome != delivery.Quarantined {
		r.FilePackets++
		return
	}
	switch result.Outcome {
	case delivery.Duplicate:
		r.Duplicates++
	case delivery.Dropped:
		r.Dropped++
	case delivery.Rejected:
		r.Rejected++
	case delivery.Quarantined:
		if result.Unreceipted {
			r.ReceiptsGivenUp++
			break
		}
		r.Quarantined++
	}
	if result.Message != nil {
		r.Delivered++
	}
	if result.Receipt != nil {
		r.Receipts++
	}
	if result.Request != nil {
		r.ContactRequests++
	}
}

// Pull receives the entries waiting at the identity's relays, up to max (0 means all),
// and returns. It calls on, which may be nil, with each event in order, after
// the change is stored. It holds the receive lock while it runs. The report is
// valid even with an error.
//
// With several relays, Pull fails only if all of them do, and it calls on from several
// goroutines, one call at a time.
//
// Codes: lock_busy, which names the holder, storage_failed, and those of
// 07#client-rules.
func (e *Endpoint) Pull(ctx context.Context, max int, on func(Event)) (PullReport, error) {
	return e.pullWith(on, func(r *receiver) error {
		if max > 0 {
			r.quota = max
		}
		if r.checkFormer(ctx); r.quota == 0 || len(r.relays) == 0 {
			return nil
		}
		defer r.startLoops(ctx)()
		return r.drainAll(ctx)
	})
}

// drainAll drains the current relays, and updates one that has missed changes.
func (r *receiver) drainAll(ctx context.Context) error {
	errs := r.presence.AtRelays(ctx, r.relays, func(ctx context.Context, relay string, responded func()) error {
		l := r.loops[slices.Index(r.relays, relay)]
		l.onPage = responded
		return l.drain(ctx)
	})
	failures := map[string]error{}
	for i, err := range errs {
		if err != nil && !isRelayFailure(err) {
			return err
		}
		failures[r.relays[i]] = err
	}
	missed := r.presence.JoinRelayErrors(r.relays, errs)
	if !slices.Contains(errs, nil) || errors.Is(ctx.Err(), context.Canceled) {
		return cmp.Or(missed, ctx.Err())
	}
	r.report.Missed = cmp.Or(missed, r.presence.CatchUp(ctx, failures))
	return nil
}

// pullWith runs a pull under the receive lock.
func (e *Endpoint) pullWith(on func(Event), pull func(*receiver) error) (_ PullReport, err error) {
	release, err := e.lockReceive()
	if err != nil {
		return PullReport{}, err
	}
	defer func() { err = errors.Join(err, release()) }() // also when on panics
	r := e.newReceiver(on)
	r.oneShot = true
	err = pull(r)
	return r.report, err
}

// drain runs the loop until its inbox is empty, and reports what remains unfinished.
func (l *inboxLoop) drain(ctx context.Context) error {
	err := l.run(ctx, waitForRequests)
	if err == nil && errors.Is(ctx.Err(), context.Canceled) {
		err = ctx.Err()
	}
	err = cmp.Or(err, l.saveCursor(ctx))
	defer l.reporting.take()()
	l.report.Held = l.report.Held || l.window.Last == delivery.Hold
	if l.window.Last == delivery.Retry {
		l.report.Retrying = true
		if l.window.Code.Category() == fault.Local {
			l.report.Stopped = l.window.Code
		}
	}
	return err
}

// waitForRequests is the waiter of Pull. It waits only for the background requests of
// unfinished entries, and has the inbox read again if one of them succeeded.
func waitForRequests(ctx context.Context, l *inboxLoop, failure error) error {
	if failure != nil || l.window.Last != delivery.Retry {
		return cmp.Or(failure, errDrained)
	}
	progressed := !l.window.Ended && (l.window.Ready || finish(ctx, l.reading))
	if err := l.advance(ctx); err != nil || !progressed || l.window.Last.Final() {
		return cmp.Or(err, errDrained)
	}
	return nil
}

// finish waits for a pull's background requests, but stops afterPull before ctx's
// deadline. It reports whether one succeeded and there is time to read the inbox again.
func finish(ctx context.Context, r *delivery.Reading) bool {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = progress.WithTimeout(ctx, time.Until(deadline)-afterPull)
		defer cancel()
	}
	return r.Finish(ctx) && ctx.Err() == nil
}

// afterPull is the time that a pull reserves for the caller's remaining work.
const afterPull = 2 * time.Second

package core

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/failpoint"
)

// PullReport counts what a pull did.
type PullReport struct {
	Fetched, Delivered, Duplicates, Receipts, ContactRequests, Dropped, Rejected, Quarantined int

	// ReceiptsGivenUp counts the packets that are done with, as messages in the inbox,
	// and were given up for want of a receipt alone. They are not among Quarantined.
	ReceiptsGivenUp int

	Held     bool // stopped for lack of capacity
	Retrying bool // something is to be fetched again

	// Stopped is the failure of this endpoint for which it is, "" for none.
	Stopped fault.Code
}

func (r *PullReport) add(result delivery.Result) {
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

// Pull drains the inbox once, at most max entries, 0 being all, and reports
// each event, in order, after it is durable. It holds the receive lock while it
// runs. The report is valid also beside an error. Codes: lock_busy, which names
// the holder, storage_failed, and those of 07#client-rules.
func (e *Endpoint) Pull(ctx context.Context, max int, on func(Event)) (report PullReport, err error) {
	release, err := e.lockReceive()
	if err != nil {
		return PullReport{}, err
	}
	defer func() { err = errors.Join(err, release()) }() // also when on panics
	return e.drain(ctx, max, on)
}

func (e *Endpoint) lockReceive() (release func() error, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	return e.store.LockReceive(e.config.ReceiveBy, now)
}

// lockListening is lockReceive for who listens. One that begins again, as after a
// failure or with other settings, has the role since it took it first, unless another
// process was found to have it in between.
func (e *Endpoint) lockListening() (release func() error, err error) {
	since, err := e.now()
	if err != nil {
		return nil, err
	}
	if before := e.listens.Load(); before != 0 {
		since = before
	}
	release, err = e.store.LockReceive(e.config.ReceiveBy, since)
	switch {
	case err == nil:
		e.listens.Store(since)
	case errors.Is(err, fault.LockBusy):
		e.listens.Store(0)
	}
	return release, err
}

// ListensSince returns when Listen or Poll took the receive lock first, in Unix
// seconds, 0 for not yet: for the Config of an endpoint that goes on in its place.
func (e *Endpoint) ListensSince() int64 { return e.listens.Load() }

// LockReceive takes the receive lock of the endpoint that has its store at the
// given path, without opening it: for what must not happen while somebody
// receives. Codes: lock_busy, which names the holder, and storage_failed.
func LockReceive(storePath, command string, now int64) (release func() error, err error) {
	return store.LockReceive(storePath, command, now)
}

func (e *Endpoint) drain(ctx context.Context, most int, on func(Event)) (PullReport, error) {
	var report PullReport
	observe := func(r delivery.Result) {
		report.add(r)
		e.tell(ctx, r, on)
	}
	reading := e.node.StartReading(ctx, e.config.Clock)
	defer reading.Stop()
	pulling := delivery.Pulling{Reading: reading, Max: most, Clock: e.config.Clock, On: observe}
	pulled, err := e.pullRegistered(ctx, pulling)
	for err == nil && finishes(ctx, reading, pulled) {
		before := pulled
		reading.Restart()
		pulled, err = e.pullRegistered(ctx, pulling)
		pulled.Fetched = max(before.Fetched, pulled.Fetched) // most of them again
		pulled.Through = cmp.Or(pulled.Through, before.Through)
	}
	if err == nil && ctx.Err() == nil {
		err = e.acknowledgeSettled(ctx, reading, &pulled)
	}
	if err == nil && errors.Is(ctx.Err(), context.Canceled) {
		err = ctx.Err()
	}
	if keepErr := e.keepCursor(ctx, pulled.Through); err == nil {
		err = keepErr
	}
	report.Fetched = pulled.Fetched
	report.Held = pulled.Last == delivery.Hold
	report.Retrying = pulled.Last == delivery.Retry
	if report.Retrying && pulled.Code.Category() == fault.Local {
		report.Stopped = pulled.Code
	}
	return report, err
}

// acknowledgeSettled keeps the next pull from beginning with the same receipts, where
// this one had the time for some of them alone.
func (e *Endpoint) acknowledgeSettled(ctx context.Context, r *delivery.Reading, pulled *delivery.Report) error {
	through, err := r.Settled(ctx)
	if err != nil || through == "" {
		return err
	}
	pulled.Through = through
	return e.net.Ack(ctx, through, e.config.Clock())
}

// finishes waits for what a pull has left to go on by itself, and reports whether to
// read from the start again settles more. It waits for no longer than the command has,
// and leaves some of that for what is to be done yet.
func finishes(ctx context.Context, r *delivery.Reading, pulled delivery.Report) bool {
	if pulled.Last != delivery.Retry || pulled.Ended {
		return false
	}
	if pulled.Ready {
		return true
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-afterPull))
		defer cancel()
	}
	return r.Finish(ctx) && ctx.Err() == nil
}

// afterPull is what a pull leaves of the time of its command.
const afterPull = 2 * time.Second

// mostRegistrations is how often in a row a receiver registers at a relay that does
// not know it afterwards. Once does not tell a relay that will not keep it from one
// that has lost its store again.
const mostRegistrations = 3

// pullRegistered pulls, and again after a registration when the relay needs one.
func (e *Endpoint) pullRegistered(ctx context.Context, p delivery.Pulling) (delivery.Report, error) {
	pulled, err := e.node.Pull(ctx, p)
	for n := 0; n < mostRegistrations && e.needsRegistration(ctx, err); n++ {
		if err := e.registerAgain(ctx); err != nil {
			return pulled, err
		}
		pulled, err = e.node.Pull(ctx, p)
	}
	return pulled, err
}

// cursor returns the stream ID through which an earlier pull or listener processed
// the inbox, "" for none.
func (e *Endpoint) cursor(ctx context.Context) (at string, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		at, err = tx.InboxCursor(e.config.Relay)
		return err
	})
	return at, err
}

// keepCursor notes through which stream ID the inbox is processed, "" for no more
// than before. It is for people alone: the relay keeps what it needs itself.
func (e *Endpoint) keepCursor(ctx context.Context, through string) error {
	if through == "" {
		return nil
	}
	return e.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return tx.SetInboxCursor(e.config.Relay, through) })
}

func (e *Endpoint) registerAgain(ctx context.Context) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	_, err = e.register(ctx, now)
	return err
}

func sleep(ctx context.Context, seconds int64) error {
	timer := time.NewTimer(time.Duration(seconds) * failpoint.Second())
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// tell reports the events of one result. They are durable, and not being able to
// read the store for a moment takes nothing from that.
func (e *Endpoint) tell(ctx context.Context, r delivery.Result, on func(Event)) {
	if on == nil {
		return
	}
	var events []Event
	_ = e.store.View(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		events, err = eventsOf(tx, r)
		return err
	})
	for _, event := range events {
		on(event)
	}
}

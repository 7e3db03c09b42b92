package core

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/failpoint"
)

// refetchSeconds is how long a listener waits before refetching an entry that ended in
// retry or hold. A shorter wait could use up MAX_FETCH_ATTEMPTS while the pin refresh
// is still rate-limited.
const refetchSeconds = wire.PinRefreshIntervalSeconds + 1

// lastRefetchSeconds is the delay from the second refetch on, for a packet that
// cannot be authenticated and does not block others. It outlasts a relay outage
// of a minute or two. That matters for permits, which unlike messages are not
// resent by their sender.
const lastRefetchSeconds = 5 * refetchSeconds

// resendSeconds is the first delay when only receipts failed to send. Most relay
// failures are over by then.
const resendSeconds = 1

// Listen receives from the home relay until ctx is done, and then returns nil.
// It calls on, which may be nil, with each event in order, after the change is
// stored. It holds the receive lock and reconnects after transient failures. It
// does not retry outgoing messages; run [Endpoint.Keep] for that.
//
// Codes: lock_busy, which names the holder; relay_unavailable after ten
// consecutive failures (07#client-rules); not_registered if registering again
// does not help; storage_failed.
func (e *Endpoint) Listen(ctx context.Context, on func(Event)) (err error) {
	release, err := e.lockListening()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }() // also when on panics
	l := &listening{Endpoint: e, on: orNoop(on), reading: e.node.StartReading(ctx, e.config.Clock)}
	defer l.reading.Stop()
	err = l.run(ctx)
	if ctx.Err() != nil {
		l.reading.Stop()
		// After a failure here, the next reader sees the entries as duplicates.
		if page, _ := e.advance(ctx, l.reading, l.observer(ctx)); page.Through != "" {
			l.processed(page.Through)
		}
		err = nil
	}
	return errors.Join(err, e.saveCursor(ctx, l.through))
}

// orNoop returns on, or a no-op if on is nil.
func orNoop(on func(Event)) func(Event) {
	if on == nil {
		return func(Event) {}
	}
	return on
}

// listening is the state of one Listen call.
type listening struct {
	*Endpoint
	on      func(Event)
	reading *delivery.Reading
	began   bool   // the first page of the inbox has been read
	through string // stream ID of the last entry acknowledged, "" for none

	registrations int  // since the last stream or acknowledgement
	refetched     bool // since the last entry was acknowledged
	connected     bool // the state last reported to the callback

	unfinished bool     // the acknowledgement window is not empty
	again      *refetch // the scheduled refetch, or nil
}

// refetch says why an entry has to be fetched again.
type refetch struct {
	delivery.Page
	at    time.Time // when it is due
	first bool      // it is the first refetch since the last acknowledgement
	due   bool      // the delay has already elapsed while streaming
}

func refetchOf(p delivery.Page) *refetch { return &refetch{Page: p} }

func (r *refetch) Error() string { return "an inbox entry will be fetched again: " + string(r.Code) }

// run catches up by reading pages, which is faster, and then follows the stream.
// It starts over whenever an entry must be fetched again.
func (l *listening) run(ctx context.Context) error {
	for {
		err := l.follow(ctx)
		var again *refetch
		switch {
		case errors.As(err, &again) && again.due:
		case errors.As(err, &again):
			delay := l.refetchDelay(again)
			l.retrying(again, delay)
			if err := sleep(ctx, delay); err != nil {
				return err
			}
		case l.registrations < maxRegistrations && l.needsRegistration(ctx, err):
			l.registrations++
			if err := l.registerWithBackoff(ctx); err != nil {
				return err
			}
		default:
			return err
		}
	}
}

// registerWithBackoff registers again, retrying transient failures with the stream's
// backoff. A relay that has just lost its store is likely to restart or be
// overloaded.
func (l *listening) registerWithBackoff(ctx context.Context) error {
	reconnect := relayclient.NewReconnect(delivery.InboxStart)
	for {
		err := l.registerAgain(ctx)
		if ctx.Err() != nil || fault.CodeOf(err).Category() != fault.Transient {
			return err
		}
		delay, over := backOff(reconnect, err)
		if over != nil {
			return over
		}
		l.retrying(err, delay)
		if err := sleep(ctx, delay); err != nil {
			return err
		}
	}
}

// backOff counts a transient failure and returns the delay in seconds, or an
// error after ten consecutive failures (07#client-rules).
func backOff(r *relayclient.Reconnect, err error) (seconds int64, ended error) {
	var f *fault.Error
	ending := relayclient.Ending{}
	if errors.As(err, &f) {
		ending.RetryAfter = f.RetryAfter
	}
	delay, over := r.Next(ending)
	if over != nil {
		return 0, fault.Wrapf(fault.CodeOf(over), err, "%v; last error", over)
	}
	const longest = 1 << 32 // seconds; more would overflow a Duration
	return min(delay, longest), nil
}

func (l *listening) refetchDelay(r *refetch) int64 {
	if r.Ready && !r.Ended {
		return resendSeconds // does not count as the first refetch
	}
	r.first = !l.refetched
	l.refetched = true
	switch {
	case r.Unreceipted && r.first && !r.Owed && !r.RateLimited:
		return resendSeconds
	case r.Unreceipted || r.first || r.Ended:
		return refetchSeconds
	}
	return lastRefetchSeconds
}

// follow reads the inbox from the start and then streams until a refetch is due.
// Streaming continues during the delay unless the entry blocks later ones.
func (l *listening) follow(ctx context.Context) error {
	l.checkFormer(ctx, 0, new(PullReport), l.on)
	l.reading.Restart()
	pulled, err := l.node.Pull(ctx, delivery.Pulling{
		Reading: l.reading, Clock: l.config.Clock, On: l.observer(ctx),
		Page: func(entries int) { l.begin(ctx, entries) },
	})
	if pulled.Through != "" {
		l.processed(pulled.Through)
	}
	switch {
	case err == nil && pulled.Ended:
		return refetchOf(pulled.Page)
	case err != nil && fault.CodeOf(err).Category() != fault.Transient:
		return err
	}
	// The stream retries after a transient failure and replays the remaining
	// entries.
	return l.stream(ctx, pulled.Page)
}

func (l *listening) observer(ctx context.Context) func(delivery.Result) {
	return func(r delivery.Result) { l.emit(ctx, r, l.on) }
}

// waitFor schedules a refetch of the page's unfinished entries, unless they only wait
// for pending receipts. They share the first entry's delay, which is shortened when an
// awaited pin arrives.
func (l *listening) waitFor(page delivery.Page) {
	l.unfinished = !page.Last.Final()
	if !l.unfinished || page.Pending || l.again != nil && l.again.Ready == page.Ready {
		return
	}
	if l.again != nil && l.again.first {
		l.refetched = false // the first delay has not elapsed yet
	}
	l.again = refetchOf(page)
	delay := l.refetchDelay(l.again)
	l.again.at = time.Now().Add(time.Duration(delay) * failpoint.Second())
	l.on(refetching(l.again, delay))
}

func refetching(why *refetch, delay int64) Event {
	return Event{Kind: EventConnection, Connection: &ConnectionEvent{State: "refetching", InSeconds: delay, Reason: why.Error()}}
}

// begin reports the backlog, once.
func (l *listening) begin(ctx context.Context, entries int) {
	if l.began {
		return
	}
	l.began = true
	at, _ := l.cursor(ctx) // informational only
	l.on(Event{Kind: EventBacklog, Backlog: &BacklogEvent{Cursor: at, Waiting: entries, More: entries == wire.MaxInboxPage}})
}

func (l *listening) processed(through string) {
	l.through, l.refetched, l.registrations = through, false, 0
	l.on(Event{Kind: EventCursor, Cursor: through})
}

func (l *listening) retrying(err error, delay int64) {
	l.connected = false
	l.on(Event{Kind: EventConnection, Connection: &ConnectionEvent{State: "reconnecting", InSeconds: delay, Reason: err.Error()}})
}

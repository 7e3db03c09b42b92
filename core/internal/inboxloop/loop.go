package inboxloop

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// maxRegistrations limits consecutive registrations at a relay that keeps
// forgetting the identity. One try cannot distinguish a relay that never keeps
// it from one that lost its store again.
const maxRegistrations = 3

// loop receives from one relay. It reads the inbox to its end, waits, and reads
// again. Pull, Listen and Poll differ only in their [waiter].
type loop struct {
	*receiver
	relay   string
	reading *delivery.Reading

	window    delivery.Page // the unfinished entries
	refetch   *refetch      // when they are fetched again, or nil
	refetched bool          // there was a refetch since the last acknowledgement
	resume    bool          // the next read continues behind the unfinished entries

	acking *ackInFlight // or nil

	onPage func() // if not nil, called when the relay starts to serve a page

	through, saved string // stream IDs of the last entry acknowledged, and the last one stored
	registrations  int    // since the last connection or acknowledgement
	backoff        *relayclient.Reconnect

	// Guarded by receiver.reporting.
	granted int    // the loop's share of receiver.quota
	state   string // the connection state last reported, or ""
	ended   error  // why the loop gave up, until it connects again
}

// waiter is called after each read of the inbox, with its transient failure or nil. It
// returns nil when the inbox is to be read again.
type waiter func(ctx context.Context, l *loop, failure error) error

// errDrained is how a waiter ends its loop without a failure.
var errDrained = errors.New("the inbox is drained")

// newLoop returns a loop whose reading the caller must stop.
func (r *receiver) newLoop(ctx context.Context, relay string) *loop {
	return &loop{
		receiver: r, relay: relay,
		reading: r.pipeline.StartReading(ctx, relay, r.Clock), backoff: newBackoff(),
	}
}

// run receives until the waiter or a permanent failure ends the loop. It registers
// again if a current relay has lost the identity or lacks its newest key.
func (l *loop) run(ctx context.Context, wait waiter) error {
	for {
		err := l.read(ctx)
		if err == nil || relayerr.Transient(err) {
			err = wait(ctx, l, err)
		}
		if l.registrations < maxRegistrations && l.Presence.IsCurrent(l.relay) && l.Presence.NeedsRegistration(ctx, l.relay, err) {
			l.registrations++
			err = l.registerAgain(ctx)
		}
		if errors.Is(err, errDrained) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// read processes the inbox page by page, to its end or to an entry that blocks all later
// ones.
func (l *loop) read(ctx context.Context) error {
	if !l.resume {
		l.reading.Restart()
		l.window, l.refetch = delivery.Page{}, nil
	}
	l.resume = false
	pages := l.Client.ReadInbox(ctx, l.relay)
	defer pages.Close()
	pages.Responded = l.onPage
	pulled, err := l.Node.Pull(ctx, delivery.Pulling{
		Net: inbox{loop: l, pages: pages}, Reading: l.reading, Clock: l.Clock, On: l.observer(ctx),
		Page: func(entries int) { l.begin(ctx, entries) }, Allow: l.allow,
	})
	if err == nil || pulled.Fetched > 0 {
		l.acknowledged(pulled.Page.Through)
		l.window = pulled.Page
	}
	return err
}

// begin reports the backlog once.
func (l *loop) begin(ctx context.Context, entries int) {
	defer l.reporting.take()()
	if l.began || l.oneShot || !l.Presence.IsCurrent(l.relay) {
		return
	}
	l.began = true
	var at string
	_ = l.Store.View(ctx, func(tx *store.Tx) (err error) { // informational only
		at, err = tx.InboxCursor(l.Relays[0])
		return err
	})
	l.on.Backlog(Backlog{Cursor: at, Waiting: entries, More: entries == wire.MaxInboxPage})
}

// allow returns how many entries, counted from the start of a read, the loop may
// process if it wants that many. Entries that are fetched again count once.
func (l *loop) allow(wanted int) int {
	defer l.reporting.take()()
	more := max(0, wanted-l.granted)
	if l.quota >= 0 {
		more = min(more, l.quota)
		l.quota -= more
	}
	l.granted += more
	l.report.Fetched += more
	return l.granted
}

// receive processes entries of a stream. While more are buffered, it acknowledges in the
// background, which saves a round trip per page.
func (l *loop) receive(ctx context.Context, entries []delivery.Entry, stream streamBuffer) error {
	if len(entries) == 0 {
		return nil
	}
	page, err := l.reading.Receive(ctx, entries, l.Clock, l.observer(ctx))
	if err == nil && len(stream.events) > 0 && page.Through != "" && page.Last.Final() {
		return l.startAck(ctx, page)
	}
	ackErr := l.acknowledge(ctx, page)
	return cmp.Or(err, ackErr)
}

// advance applies the results of background requests.
func (l *loop) advance(ctx context.Context) error {
	page, err := l.reading.Advance(ctx, l.observer(ctx))
	ackErr := l.acknowledge(ctx, page)
	return cmp.Or(err, ackErr)
}

// saveCursor stores the last acknowledged stream ID. The value is informational,
// because the relay tracks acknowledgements itself.
func (l *loop) saveCursor(ctx context.Context) error {
	if l.through == l.saved {
		return nil
	}
	l.saved = l.through
	return l.Store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return tx.SetInboxCursor(l.relay, l.through) })
}

// idle waits until the given time, which may be zero, or until the inbox must be read
// from its start. Meanwhile it processes the events of a stream, which may be zero, and
// applies the results of background requests every second. It returns errStreamEnded
// when the stream is closed.
func (l *loop) idle(ctx context.Context, until time.Time, stream streamBuffer) (err error) {
	defer func() {
		ackErr := l.awaitAck()
		err = cmp.Or(ackErr, err)
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var check time.Time
	for ctx.Err() == nil && !l.window.Ended {
		l.scheduleRefetch()
		if !l.window.Last.Final() && check.IsZero() {
			check = after(1)
		}
		timer.Stop()
		if next := earliest(until, check, l.refetch.time()); !next.IsZero() {
			timer.Reset(time.Until(next))
		}
		select {
		case <-ctx.Done():
		case first, open := <-stream.events:
			if !open {
				return errStreamEnded
			}
			if err := l.handle(ctx, first, stream); err != nil {
				return err
			}
		case <-timer.C:
			check = time.Time{}
			if err := l.advance(ctx); err != nil || hasPassed(l.refetch.time()) {
				return err
			}
			if hasPassed(until) {
				l.resume = !l.window.Last.Final()
				return nil
			}
		}
	}
	return ctx.Err()
}

// connect reports that the relay works.
func (l *loop) connect() {
	l.registrations, l.backoff = 0, newBackoff()
	l.setConnection(l, Connection{State: stateConnected})
}

// disconnect reports why nothing arrives for some seconds.
func (l *loop) disconnect(why error, seconds int64) {
	l.setConnection(l, Connection{State: stateReconnecting, InSeconds: seconds, Reason: why.Error()})
}

// pause is disconnect followed by the wait.
func (l *loop) pause(ctx context.Context, why error, seconds int64) error {
	l.disconnect(why, seconds)
	return sleep(ctx, seconds)
}

// registerAgain registers at the relay. A listener retries transient failures: a relay
// that has just lost its store is likely to restart or be overloaded.
func (l *loop) registerAgain(ctx context.Context) error {
	for retries := newBackoff(); ; {
		now, err := l.now()
		if err == nil {
			_, err = l.Presence.Register(ctx, l.relay, now)
		}
		if l.oneShot || ctx.Err() != nil || !relayerr.Transient(err) {
			return err
		}
		delay, over := backOff(retries, err)
		if over != nil {
			return over
		}
		if err := l.pause(ctx, err, delay); err != nil {
			return err
		}
	}
}

func newBackoff() *relayclient.Reconnect { return relayclient.NewReconnect(delivery.InboxStart) }

// backOff counts a transient failure and returns the delay in seconds, or an
// error after ten consecutive failures (07#client-rules).
func backOff(r *relayclient.Reconnect, err error) (seconds int64, ended error) {
	var ending relayclient.Ending
	if f, ok := errors.AsType[*fault.Error](err); ok {
		ending.RetryAfter = f.RetryAfter
	}
	delay, over := r.Next(ending)
	if over != nil {
		return 0, fault.Wrapf(fault.CodeOf(over), err, "%v; last error", over)
	}
	const longest = 1 << 32 // seconds; more would overflow a Duration
	return min(delay, longest), nil
}

// after returns the time in some seconds.
func after(seconds int64) time.Time {
	return time.Now().Add(time.Duration(seconds) * failpoint.Second())
}

func hasPassed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func sleep(ctx context.Context, seconds int64) error {
	return backoff.Sleep(ctx, time.Duration(seconds)*failpoint.Second())
}

// earliest returns the earliest of some times, ignoring zero ones.
func earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if first.IsZero() || !t.IsZero() && t.Before(first) {
			first = t
		}
	}
	return first
}

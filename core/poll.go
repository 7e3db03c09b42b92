package core

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
)

// Poll is like [Endpoint.Listen], for networks that block streaming. It drains
// the relay inbox repeatedly, waiting the given number of seconds between
// rounds. It holds the receive lock throughout and retries transient failures as
// Listen does (07#client-rules).
//
// Codes: those of Listen, and invalid_argument if the interval is below one
// second or above seven days.
func (e *Endpoint) Poll(ctx context.Context, seconds int64, on func(Event)) (err error) {
	if seconds < 1 || seconds > wire.OfflineWindowSeconds {
		return fault.New(fault.InvalidArgument, "the polling interval must be 1 to %d seconds, not %d", wire.OfflineWindowSeconds, seconds)
	}
	release, err := e.lockListening()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }()
	p := &polling{Endpoint: e, seconds: seconds, on: orNoop(on), reconnect: relayclient.NewReconnect(delivery.InboxStart), reading: e.node.StartReading(ctx, e.config.Clock)}
	defer p.reading.Stop()
	err = p.run(ctx)
	if ctx.Err() != nil {
		err = nil
	}
	return err
}

// polling is the state of one Poll call.
type polling struct {
	*Endpoint
	seconds   int64
	on        func(Event)
	reading   *delivery.Reading
	again     int64         // seconds until the refetch; 0 if none is scheduled or it is due
	window    delivery.Page // after the last round, or zero if that round failed
	began     bool          // the first page of the inbox has been read
	connected bool          // the last round reached the relay
	reconnect *relayclient.Reconnect
}

func (p *polling) run(ctx context.Context) error {
	for {
		wait, err := p.round(ctx)
		if err != nil {
			return err
		}
		if err := p.wait(ctx, wait); err != nil {
			return err
		}
	}
}

// wait sleeps until the next round. While entries are unfinished, it applies the results
// of background requests every second, and returns early if they call for a refetch.
func (p *polling) wait(ctx context.Context, seconds int64) error {
	for ; seconds > 0 && !p.window.Last.Final() && !p.window.Ended; seconds-- {
		if err := sleep(ctx, 1); err != nil {
			return err
		}
		page, err := p.advance(ctx, p.reading, func(r delivery.Result) { p.emit(ctx, r, p.on) })
		if page.Through != "" {
			p.on(Event{Kind: EventCursor, Cursor: page.Through})
		}
		if err = cmp.Or(err, p.saveCursor(ctx, page.Through)); err != nil {
			return err
		}
		failed := p.window.Pending && !page.Pending && !page.Last.Final()
		if p.window = page; page.Ready || failed {
			p.again = 0
			return nil
		}
	}
	return sleep(ctx, seconds)
}

// round drains the inbox once and returns the seconds until the next time.
func (p *polling) round(ctx context.Context) (wait int64, err error) {
	p.checkFormer(ctx, 0, new(PullReport), p.on)
	if p.again == 0 && !p.window.Pending {
		p.reading.Restart()
	}
	p.window = delivery.Page{}
	pulled, err := p.pullRegistered(ctx, delivery.Pulling{
		Reading: p.reading, Clock: p.config.Clock, Page: func(entries int) { p.begin(ctx, entries) },
		On: func(r delivery.Result) { p.emit(ctx, r, p.on) },
	})
	if pulled.Through != "" {
		p.on(Event{Kind: EventCursor, Cursor: pulled.Through})
	}
	if keepErr := p.saveCursor(ctx, pulled.Through); err == nil {
		err = keepErr
	}
	p.heard()
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err == nil:
		p.succeed()
	case fault.CodeOf(err).Category() != fault.Transient:
		return 0, err
	default:
		return p.fail(err)
	}
	p.window = pulled.Page
	return p.next(pulled.Page), nil
}

// next returns the seconds until the next round. Rounds skip an entry that
// awaits a refetch until it is due, unless it blocks later entries.
func (p *polling) next(page delivery.Page) (wait int64) {
	switch {
	case page.Ended:
		p.again = 0
		wait = max(p.seconds, refetchSeconds)
		p.reconnecting(wait, refetchOf(page))
		return wait
	case page.Ready:
		p.again = resendSeconds
		p.on(refetching(refetchOf(page), p.again))
	case p.again == 0 && !page.Last.Final() && !page.Pending:
		p.again = refetchSeconds
		p.on(refetching(refetchOf(page), p.again))
	}
	wait = p.seconds
	if p.again > 0 {
		wait = min(wait, p.again)
		p.again -= wait
	}
	return wait
}

// begin reports the backlog, once.
func (p *polling) begin(ctx context.Context, entries int) {
	if p.began {
		return
	}
	p.began = true
	at, _ := p.cursor(ctx) // informational only
	p.on(Event{Kind: EventBacklog, Backlog: &BacklogEvent{Cursor: at, Waiting: entries, More: entries == wire.MaxInboxPage}})
}

func (p *polling) succeed() {
	_, _ = p.reconnect.Next(relayclient.Ending{Progress: true, Clean: true}) // resets the failure count
	if !p.connected {
		p.connected = true
		p.on(Event{Kind: EventConnection, Connection: &ConnectionEvent{State: "connected"}})
	}
}

// fail reports a transient failure and returns the delay in seconds, or an error
// after ten consecutive failures.
func (p *polling) fail(err error) (wait int64, ended error) {
	delay, over := backOff(p.reconnect, err)
	if over != nil {
		return 0, over
	}
	delay = max(delay, p.seconds)
	p.reconnecting(delay, err)
	return delay, nil
}

// reconnecting reports why receiving is paused and for how long.
func (p *polling) reconnecting(wait int64, why error) {
	p.connected = false
	p.on(Event{Kind: EventConnection, Connection: &ConnectionEvent{State: "reconnecting", InSeconds: wait, Reason: why.Error()}})
}

// heard calls Config.Heard, if set.
func (e *Endpoint) heard() {
	if e.config.Heard != nil {
		e.config.Heard()
	}
}

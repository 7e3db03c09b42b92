package core

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/inboxloop"
	"github.com/ace-toolkit/ace/core/wire"
)

// Listen receives from the identity's relays until ctx is done, and then returns nil.
// It calls on, which may be nil, with each event in order, after the change is
// stored. It holds the receive lock and reconnects after transient failures. It
// does not retry outgoing messages; run [Endpoint.Keep] for that.
//
// With several relays, Listen fails only when all of them have. Files are downloaded in the
// background. Listen may call on from several goroutines, one call at a time.
//
// Codes: lock_busy, which names the holder; relay_unavailable after ten
// consecutive failures (07#client-rules); not_registered if registering again
// does not help; storage_failed.
func (e *Endpoint) Listen(ctx context.Context, on func(Event)) error {
	return e.whileListening(func() error {
		on := oneAtATime(on)
		return inboxloop.Listen(ctx, e.inboxConfig(), e.observer(on), e.listenerWork(on))
	})
}

// Poll is like [Endpoint.Listen], for networks that block streaming. It drains
// each relay's inbox repeatedly, waiting the given number of seconds between
// rounds. It holds the receive lock throughout and retries transient failures as
// Listen does (07#client-rules).
//
// Codes: those of Listen, and invalid_argument if the interval is below one
// second or above seven days.
func (e *Endpoint) Poll(ctx context.Context, seconds int64, on func(Event)) error {
	if seconds < 1 || seconds > wire.OfflineWindowSeconds {
		return fault.New(fault.InvalidArgument, "the polling interval must be 1 to %d seconds, not %d", wire.OfflineWindowSeconds, seconds)
	}
	return e.whileListening(func() error {
		on := oneAtATime(on)
		return inboxloop.Poll(ctx, e.inboxConfig(), seconds, e.observer(on), e.listenerWork(on))
	})
}

// whileListening calls listen under the receive lock.
func (e *Endpoint) whileListening(listen func() error) (err error) {
	release, err := e.lockListening()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }() // also when a callback panics
	return listen()
}

// observer turns what a listener observes into calls of on, which may be nil.
func (e *Endpoint) observer(on func(Event)) inboxloop.Observer {
	report := func(event Event) {
		if on != nil {
			on(event)
		}
	}
	return inboxloop.Observer{
		Result: func(ctx context.Context, r delivery.Result) {
			e.emit(ctx, r, on)
			e.noteFetched(ctx)
		},
		Connected:  e.routeMayWork,
		Connection: func(c inboxloop.Connection) { report(Event{Kind: EventConnection, Connection: (*ConnectionEvent)(&c)}) },
		Relay:      func(c inboxloop.Connection) { report(Event{Kind: EventRelay, Relay: (*ConnectionEvent)(&c)}) },
		Backlog:    func(b inboxloop.Backlog) { report(Event{Kind: EventBacklog, Backlog: (*BacklogEvent)(&b)}) },
		Cursor:     func(id string) { report(Event{Kind: EventCursor, Cursor: id}) },
	}
}

package inboxloop

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
)

// streamEvent passes an entry or a change of connection state from the stream's
// goroutine to the listener's.
type streamEvent struct {
	entry  delivery.Entry
	report func() // nil for an entry
}

var errStreamEnded = errors.New("the stream has ended")

// openStream reads the relay's stream in a goroutine, at most one page ahead. The channel
// is closed when the stream ends. closeStream stops the goroutine and returns its error.
func (l *loop) openStream(ctx context.Context) (_ <-chan streamEvent, closeStream func() error) {
	ctx, cancel := context.WithCancel(ctx)
	sequential := l.Sequential
	events := make(chan streamEvent, wire.MaxInboxPage-1)
	if sequential {
		events = make(chan streamEvent)
	}
	send := func(e streamEvent) {
		if events <- e; sequential {
			events <- streamEvent{report: func() {}} // received once e has been handled
		}
	}
	listener := relayclient.Listener{
		Since: l.reading.At(), Clock: l.Clock,
		Retrying: func(err error, delay int64) { send(streamEvent{report: func() { l.disconnect(err, delay) }}) },
		Handle: func(_ context.Context, e relayclient.Event) (processed bool, err error) {
			switch e.Type {
			case relayapi.EventConnected:
				send(streamEvent{report: l.connect})
			case relayapi.EventCatchup, relayapi.EventMessage:
				// If processing fails, the listener closes the stream and starts over.
				send(streamEvent{entry: delivery.Entry(e.Entry)})
				processed = true
			}
			return processed, ctx.Err()
		},
	}
	var ended error
	go func() {
		defer close(events)
		ended = l.Client.Listen(ctx, l.relay, listener)
	}()
	return events, func() error {
		cancel()
		for range events {
		}
		return ended
	}
}

// handle handles an event and those that are already buffered behind it, in order.
func (l *loop) handle(ctx context.Context, first streamEvent, buffered <-chan streamEvent) error {
	events := []streamEvent{first}
	for range len(buffered) {
		events = append(events, <-buffered)
	}
	var entries []delivery.Entry
	for _, e := range events {
		if e.report == nil {
			entries = append(entries, e.entry)
			continue
		}
		if err := l.receive(ctx, entries); err != nil || l.window.Ended {
			return err
		}
		entries = nil
		e.report()
	}
	return l.receive(ctx, entries)
}

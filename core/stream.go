package core

import (
	"cmp"
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/failpoint"
)

// streamEvent passes an entry or a change of connection state from the stream's
// goroutine to the listener's.
type streamEvent struct {
	entry  delivery.Entry
	report func() // nil for an entry
}

// stream follows the inbox from the last processed entry, until a refetch is due.
// Entries that arrive while others are processed share one commit and acknowledgement.
func (l *listening) stream(ctx context.Context, page delivery.Page) error {
	l.again = nil
	l.waitFor(page)
	former := l.nextFormerCheck(ctx)
	events, closeStream := l.openStream(ctx)
	defer closeStream()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var check time.Time // when to apply the results of background requests
	for ctx.Err() == nil {
		if l.unfinished && check.IsZero() {
			check = time.Now().Add(failpoint.Second())
		}
		restart := former
		if l.again != nil {
			restart = earliest(restart, l.again.at)
		}
		if timer.Stop(); !earliest(check, restart).IsZero() {
			timer.Reset(time.Until(earliest(check, restart)))
		}
		var err error
		select {
		case first, open := <-events:
			if !open {
				return closeStream()
			}
			err = l.handle(ctx, first, events)
		case <-timer.C:
			check = time.Time{}
			page, err = l.reading.Advance(ctx, l.observer(ctx))
			err = l.settle(ctx, page, err)
			if err == nil && !restart.IsZero() && !time.Now().Before(restart) {
				return &refetch{due: true}
			}
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// earliest returns the earlier of two times, ignoring a zero one.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// openStream reads the relay's stream in a goroutine, at most one page ahead. The channel
// is closed when the stream ends. closeStream stops the goroutine and returns its error.
func (l *listening) openStream(ctx context.Context) (_ <-chan streamEvent, closeStream func() error) {
	ctx, cancel := context.WithCancel(ctx)
	sequential := l.config.PeersAtOnce == 1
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
		Since: l.reading.At(), Clock: l.config.Clock,
		Retrying: func(err error, delay int64) { send(streamEvent{report: func() { l.retrying(err, delay) }}) },
		Handle: func(_ context.Context, e relayclient.Event) (processed bool, err error) {
			switch e.Type {
			case relayapi.EventConnected:
				send(streamEvent{report: l.streamConnected})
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
		ended = l.client.Listen(ctx, l.config.Relay, listener)
	}()
	return events, func() error {
		cancel()
		for range events {
		}
		return ended
	}
}

func (l *listening) streamConnected() {
	l.registrations = 0
	if !l.connected {
		l.connected = true
		l.on(Event{Kind: EventConnection, Connection: &ConnectionEvent{State: "connected"}})
	}
}

// handle handles an event and those that are already buffered behind it, in order.
func (l *listening) handle(ctx context.Context, first streamEvent, buffered <-chan streamEvent) error {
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
		if err := l.take(ctx, entries); err != nil {
			return err
		}
		entries = nil
		e.report()
	}
	return l.take(ctx, entries)
}

// take processes entries of the stream.
func (l *listening) take(ctx context.Context, entries []delivery.Entry) error {
	if len(entries) == 0 {
		return nil
	}
	page, err := l.reading.Receive(ctx, entries, l.config.Clock, l.observer(ctx))
	return l.settle(ctx, page, err)
}

// settle acknowledges a page's final prefix, even after a failure, and schedules the
// refetch of its unfinished entries.
func (l *listening) settle(ctx context.Context, page delivery.Page, failure error) error {
	err := cmp.Or(failure, l.acknowledge(ctx, &page))
	if page.Through != "" {
		l.processed(page.Through)
	}
	switch {
	case err != nil:
		return err
	case page.Ended:
		return refetchOf(page)
	}
	l.waitFor(page)
	return nil
}

package core

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

const (
	// restartSeconds is the pause before a loop starts again after ten failures, while
	// another relay works.
	restartSeconds = 30
	// refusedRestartSeconds is that pause after a permanent refusal.
	refusedRestartSeconds = 300
)

// receiver is one call of Pull, Listen or Poll. It runs an [inboxLoop] for each relay.
// The loops fetch concurrently and take turns in the receive pipeline.
type receiver struct {
	*Endpoint
	pipeline *delivery.Pipeline
	loops    []*inboxLoop // of the current relays, the home relay first
	oneShot  bool         // a pull, which reports no connection events
	on       func(Event)  // may be nil

	reporting turn // guards the fields below and the calls of on
	report    PullReport
	quota     int  // entries that may still be fetched; negative means all
	began     bool // the backlog has been reported
	connected bool // the overall state last reported
}

// turn is a mutex whose waiters count as blocked under testing/synctest. Its holder
// may call back into code that sleeps.
type turn chan struct{}

func (t turn) take() (release func()) {
	t <- struct{}{}
	return func() { <-t }
}

func (e *Endpoint) newReceiver(on func(Event)) *receiver {
	return &receiver{Endpoint: e, pipeline: e.node.NewPipeline(), on: on, reporting: make(turn, 1), quota: -1}
}

// startLoops creates the loops of the current relays. The caller must call stop.
func (r *receiver) startLoops(ctx context.Context) (stop func()) {
	for _, relay := range r.relays {
		r.loops = append(r.loops, r.newLoop(ctx, relay))
	}
	return func() {
		for _, l := range r.loops {
			l.reading.Stop()
		}
		if r.oneShot { // after Stop, which waits for replies in flight
			r.advanceAfterPull(ctx)
		}
	}
}

// follow receives from all relays until ctx is done, or until all of them have failed.
func (e *Endpoint) follow(ctx context.Context, on func(Event), wait waiter) (err error) {
	release, err := e.lockListening()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, release()) }() // also when on panics
	r := e.newReceiver(on)
	defer r.startLoops(ctx)()
	r.checkFormer(ctx)

	running, stop := context.WithCancelCause(ctx)
	var others sync.WaitGroup
	defer others.Wait()
	defer stop(nil)
	others.Go(func() { r.followFormer(running) })
	others.Go(func() { r.followPairings(running) })
	if len(r.loops) > 0 {
		for _, l := range r.loops[1:] {
			others.Go(func() { stop(r.keepRunning(running, l, wait)) })
		}
		stop(r.keepRunning(running, r.loops[0], wait))
	}
	others.Wait()
	if ctx.Err() == nil {
		err = context.Cause(running)
	}
	for _, l := range r.loops {
		if ctx.Err() != nil {
			l.reading.Stop()
			_ = l.advance(ctx) // after a failure, the next reader sees the entries as duplicates
		}
		err = errors.Join(err, l.saveCursor(ctx))
	}
	return err
}

// keepRunning runs a loop, and starts it again after its relay has failed as long as
// another relay has not.
func (r *receiver) keepRunning(ctx context.Context, l *inboxLoop, wait waiter) error {
	for {
		err := l.run(ctx, wait)
		if ctx.Err() != nil || !isRelayFailure(err) {
			return err
		}
		if err := r.giveUp(l, err); err != nil {
			return err
		}
		delay := int64(refusedRestartSeconds)
		if isTransient(err) {
			delay = restartSeconds
		}
		if err := l.pause(ctx, err, delay); err != nil {
			return err
		}
		l.registrations, l.backoff = 0, newBackoff()
	}
}

// giveUp records that a loop has ended. If all have, it returns the home relay's error.
func (r *receiver) giveUp(l *inboxLoop, err error) error {
	defer r.reporting.take()()
	l.ended = err
	for _, other := range r.loops {
		if other.ended == nil {
			return nil
		}
	}
	return r.loops[0].ended
}

func isTransient(err error) bool { return fault.CodeOf(err).Category() == fault.Transient }

// isRelayFailure reports whether err concerns one relay, so that another may work.
func isRelayFailure(err error) bool {
	return isTransient(err) || answered(err) || errors.Is(err, fault.BlockedAddress)
}

// setConnection reports a loop's connection state, and the overall state that follows
// from it: connected while any relay is, and reconnecting once none is.
func (r *receiver) setConnection(l *inboxLoop, c ConnectionEvent) {
	defer r.reporting.take()()
	up := c.State == stateConnected
	if r.oneShot || up && l.state == stateConnected {
		return
	}
	if l.state, c.Relay = c.State, l.relay; up {
		l.ended = nil
		r.routeMayWork()
	}
	if len(r.loops) > 1 {
		r.tell(Event{Kind: EventRelay, Relay: &c})
	}
	if up && r.connected {
		return
	}
	for _, other := range r.loops {
		if !up && other.state != stateReconnecting {
			return
		}
	}
	r.connected = up
	r.tell(Event{Kind: EventConnection, Connection: &c})
}

// progress reports an event that only listeners get.
func (r *receiver) progress(e Event) {
	if !r.oneShot {
		defer r.reporting.take()()
		r.tell(e)
	}
}

// tell calls on. The caller holds reporting.
func (r *receiver) tell(e Event) {
	if r.on != nil {
		r.on(e)
	}
}

// observer returns the function that counts and reports the pipeline's results.
func (r *receiver) observer(ctx context.Context) func(delivery.Result) {
	return func(result delivery.Result) {
		defer r.reporting.take()()
		if result.Pairing {
			r.notePairing()
		}
		r.report.add(result)
		r.emit(ctx, result, r.on)
	}
}

// emit reports the events of one result. It ignores store read errors, because
// the result is already durable.
func (e *Endpoint) emit(ctx context.Context, r delivery.Result, on func(Event)) {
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

// earliest returns the earliest of some times, ignoring zero ones.
func earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if first.IsZero() || !t.IsZero() && t.Before(first) {
			first = t
		}
	}
	return first
}

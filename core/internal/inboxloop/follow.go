package inboxloop

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/internal/relayerr"
)

const (
	// restartSeconds is the pause before a loop starts again after ten failures, while
	// another relay works.
	restartSeconds = 30
	// refusedRestartSeconds is that pause after a permanent refusal.
	refusedRestartSeconds = 300
)

// Listen receives over each relay's stream until ctx is done, or until all relays have
// failed. It runs background meanwhile, from when the former relays have been read.
func Listen(ctx context.Context, c Config, on Observer, background func(context.Context)) error {
	return newReceiver(c, on).follow(ctx, waitOnStream, background)
}

// Poll is [Listen] without streams. It waits the given seconds between reads of an inbox.
func Poll(ctx context.Context, c Config, seconds int64, on Observer, background func(context.Context)) error {
	return newReceiver(c, on).follow(ctx, waitInterval(seconds), background)
}

// follow receives from all relays until ctx is done, or until all of them have failed.
func (r *receiver) follow(ctx context.Context, wait waiter, background func(context.Context)) (err error) {
	defer r.startLoops(ctx)()
	r.checkFormer(ctx)

	running, stop := context.WithCancelCause(ctx)
	var others sync.WaitGroup
	defer others.Wait()
	defer stop(nil)
	others.Go(func() { r.followFormer(running) })
	others.Go(func() { background(running) })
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
func (r *receiver) keepRunning(ctx context.Context, l *loop, wait waiter) error {
	for {
		err := l.run(ctx, wait)
		if ctx.Err() != nil || !relayerr.OfOneRelay(err) {
			return err
		}
		if err := r.giveUp(l, err); err != nil {
			return err
		}
		delay := int64(refusedRestartSeconds)
		if relayerr.Transient(err) {
			delay = restartSeconds
		}
		if err := l.pause(ctx, err, delay); err != nil {
			return err
		}
		l.registrations, l.backoff = 0, newBackoff()
	}
}

// giveUp records that a loop has ended. If all have, it returns the home relay's error.
func (r *receiver) giveUp(l *loop, err error) error {
	defer r.reporting.take()()
	l.ended = err
	for _, other := range r.loops {
		if other.ended == nil {
			return nil
		}
	}
	return r.loops[0].ended
}

// waitOnStream is the waiter of Listen. It ignores a failed read, because the stream
// reconnects and replays the remaining entries.
func waitOnStream(ctx context.Context, l *loop, _ error) error {
	if !l.window.Ended {
		stream, closeStream := l.openStream(ctx)
		defer closeStream() // also when on panics
		err := l.idle(ctx, time.Time{}, stream)
		if ended := closeStream(); errors.Is(err, errStreamEnded) {
			return ended
		}
		if err != nil || !l.window.Ended {
			return err
		}
	}
	return l.awaitUnblocked(ctx, 0)
}

// waitInterval returns the waiter of Poll.
func waitInterval(seconds int64) waiter {
	return func(ctx context.Context, l *loop, failure error) error {
		if err := l.saveCursor(ctx); err != nil {
			return err
		}
		if l.Heard != nil {
			l.Heard()
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if failure != nil {
			delay, over := backOff(l.backoff, failure)
			if over != nil {
				return over
			}
			l.resume = !l.window.Last.Final() && !l.window.Ended
			return l.pause(ctx, failure, max(delay, seconds))
		}
		if !l.window.Ended {
			l.connect()
			if err := l.idle(ctx, after(seconds), streamBuffer{}); err != nil || !l.window.Ended {
				return err
			}
		}
		l.resume = false
		return l.awaitUnblocked(ctx, seconds)
	}
}

package app

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/termtext"
)

const (
	// A waiter checks the store after a tenth of the time that it has waited, within
	// these limits. A change by another process thus adds about 5% to a wait.
	minPollDelay = time.Millisecond
	maxPollDelay = 100 * time.Millisecond
	// receiveRetryDelay is the pause after a busy receive lock or a relay failure.
	receiveRetryDelay = time.Second
)

// Await receives until check returns true or an error, or ctx is cancelled. While
// another process receives for the identity, Await polls the store, and takes over
// when that process exits. It retries an unreachable relay.
func (s *Session) Await(ctx context.Context, check func(context.Context) (bool, error)) error {
	w := s.newWaiter(ctx)
	defer w.close()
	return w.until(ctx, check)
}

// waiter waits for one condition after another over one connection to the relay. It
// starts receiving when it first has to wait.
type waiter struct {
	session  *Session
	lifetime context.Context
	news     chan struct{}

	endpoint *core.Endpoint // the one that is receiving, or nil
	stop     context.CancelFunc
	ended    chan struct{}
	err      error // why receiving stopped; valid once ended is closed
}

// newWaiter returns a waiter that receives until ctx is cancelled or close is called.
func (s *Session) newWaiter(ctx context.Context) *waiter {
	return &waiter{session: s, lifetime: ctx, news: make(chan struct{}, 1)}
}

// receive starts receiving, unless the session's current endpoint already is.
func (w *waiter) receive() {
	if w.endpoint == w.session.Endpoint() {
		return
	}
	w.close()
	var ctx context.Context
	ctx, w.stop = context.WithCancel(w.lifetime)
	w.endpoint, w.ended = w.session.Endpoint(), make(chan struct{})
	release := w.session.hold()
	go func() {
		defer close(w.ended)
		defer release()
		w.err = cmp.Or(w.session.receiveWhile(ctx, w.news), context.Cause(ctx))
	}()
}

// close stops receiving. The next wait starts it again.
func (w *waiter) close() {
	if w.endpoint != nil {
		w.stop()
		<-w.ended
		w.endpoint = nil
	}
}

// until is [Session.Await].
func (w *waiter) until(ctx context.Context, check func(context.Context) (bool, error)) error {
	defer w.session.hold()()
	// A condition that is already true succeeds even after the deadline.
	if done, err := check(context.WithoutCancel(ctx)); done || err != nil {
		return err
	}
	w.receive()
	for start := time.Now(); ; {
		select {
		case <-w.news:
		case <-time.After(pollDelay(time.Since(start))):
		case <-w.ended:
			w.close()
			return w.err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		done, err := check(ctx)
		switch {
		case err != nil && ctx.Err() != nil:
			return context.Cause(ctx) // the cancellation caused err
		case done || err != nil:
			return err
		}
	}
}

func pollDelay(waited time.Duration) time.Duration {
	return min(max(waited/10, minPollDelay), maxPollDelay)
}

// receiveWhile receives whenever no other process does, and signals each event on
// news. It returns nil when ctx is cancelled, or the first permanent error.
func (s *Session) receiveWhile(ctx context.Context, news chan<- struct{}) error {
	for reported := false; ; {
		err := s.Listen(ctx, func(core.Event) {
			select {
			case news <- struct{}{}:
			default:
			}
		})
		transient := errors.Is(err, fault.LockBusy) || fault.CodeOf(err).Category() == fault.Transient
		if ctx.Err() != nil {
			return nil
		}
		if !transient {
			return err
		}
		if !reported {
			reported = true
			s.app.notify(LevelDetail, "cannot receive yet, retrying: %s", termtext.Line(err.Error()))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(receiveRetryDelay):
		}
	}
}

// The delay between calls in KeepAsking doubles within these limits.
const (
	minAskDelay = 100 * time.Millisecond
	maxAskDelay = 5 * time.Second
)

// KeepAsking polls ask until it returns true or a permanent error, or ctx is
// cancelled. After a timeout, the hint contains the last transient error.
func KeepAsking(ctx context.Context, ask func(context.Context) (bool, error)) error {
	var last error
	for delay := minAskDelay; ; delay = min(2*delay, maxAskDelay) {
		done, err := ask(ctx)
		switch {
		case ctx.Err() != nil:
		case done:
			return nil
		case err != nil && fault.CodeOf(err).Category() != fault.Transient:
			return err
		default:
			last = err
		}
		select {
		case <-ctx.Done():
			if cause := context.Cause(ctx); last == nil || !errors.Is(cause, apperr.ErrDeadline) {
				return cause
			}
			return apperr.Hintf(apperr.ErrDeadline, "last error: %s", termtext.Line(last.Error()))
		case <-time.After(delay):
		}
	}
}

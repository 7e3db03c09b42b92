package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/receiver"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// receiveRetrySeconds is the pause of a waiter after a relay failure.
const receiveRetrySeconds = 1

// Await receives until check returns true or an error, or ctx is cancelled. It receives
// in the background: while another process has the role, Await watches the store. It
// retries an unreachable relay.
func (s *Session) Await(ctx context.Context, check func(context.Context) (bool, error)) error {
	w := s.NewWaiter(ctx)
	defer w.Close()
	return w.Until(ctx, check)
}

// Waiter waits for one condition after another over one connection to the relay. It
// starts receiving when it first has to wait.
type Waiter struct {
	session  *Session
	lifetime context.Context
	news     chan struct{}

	endpoint   *core.Endpoint // the one that is receiving, or nil
	stop       context.CancelFunc
	stopUpkeep func()
	changes    <-chan struct{}
	ended      chan struct{}
	err        error // why receiving stopped; valid once ended is closed
}

// NewWaiter returns a waiter that receives until ctx is cancelled or Close is called.
func (s *Session) NewWaiter(ctx context.Context) *Waiter {
	return &Waiter{session: s, lifetime: ctx, news: make(chan struct{}, 1)}
}

// receive starts receiving, unless the session's current endpoint already is.
func (w *Waiter) receive() {
	if w.endpoint == w.session.Endpoint() {
		return
	}
	w.Close()
	var ctx context.Context
	ctx, w.stop = context.WithCancel(w.lifetime)
	w.endpoint, w.ended = w.session.Endpoint(), make(chan struct{})
	w.changes = w.session.watchStore(ctx)
	w.stopUpkeep = w.session.startUpkeep(w.lifetime)
	release := w.session.Hold()
	go func() {
		defer close(w.ended)
		defer release()
		err := w.session.receiveWhile(ctx, w.news)
		w.err = cmp.Or(err, context.Cause(ctx))
	}()
}

// close stops receiving. The next wait starts it again.
func (w *Waiter) Close() {
	if w.endpoint != nil {
		w.stopUpkeep()
		finish(w.stop, w.changes)
		<-w.ended
		w.endpoint = nil
	}
}

// until is [Session.Await].
func (w *Waiter) Until(ctx context.Context, check func(context.Context) (bool, error)) error {
	// A condition that is already true succeeds even after the deadline.
	if done, err := check(context.WithoutCancel(ctx)); done || err != nil {
		return err
	}
	w.receive()
	for {
		select {
		case <-w.news:
		case <-w.changes:
		case <-time.After(time.Second): // a condition can depend on the clock
		case <-w.ended:
			w.Close()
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

// receiveWhile receives in the background, and signals each event on news. It returns
// nil when ctx is cancelled, or the first permanent error.
func (s *Session) receiveWhile(ctx context.Context, news chan<- struct{}) error {
	var last string
	explain := func(level Level, text string) {
		if text != last {
			last = text
			s.app.notify(level, "%s", termtext.Line(text))
		}
	}
	follow := func(state *receiver.State) {
		switch {
		case state.Self:
		case state.Fault() != "":
			explain(LevelWarning, state.Fault())
		default:
			explain(LevelDetail, cmp.Or(state.Problem(), fmt.Sprintf("%q (pid %d) is receiving; waiting for its results", state.Holder.Command, state.Holder.PID)))
		}
	}
	role := s.newRole()
	receive := func(ctx context.Context) error {
		for s.publishConnecting(role, 0); ; {
			err := s.listenAs(ctx, role, 0, func(core.Event) {
				select {
				case news <- struct{}{}:
				default:
				}
			})
			if ctx.Err() != nil {
				return nil
			}
			if !errors.Is(err, fault.LockBusy) && fault.CodeOf(err).Category() != fault.Transient {
				return err
			}
			explain(LevelDetail, "cannot receive yet, retrying: "+err.Error())
			s.publishConnection(role, core.ConnectionEvent{State: receiver.Reconnecting, InSeconds: receiveRetrySeconds, Reason: err.Error()})
			if !sleep(ctx, receiveRetrySeconds) {
				return nil
			}
		}
	}
	return s.app.Options.Suspend.Run(ctx, func(ctx context.Context) error { return s.inBackground(ctx, role, receive, follow) })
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
	for attempt := 1; ; attempt++ {
		delay := backoff.Delay(attempt, minAskDelay, maxAskDelay)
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
		if backoff.Sleep(ctx, delay) != nil {
			if cause := context.Cause(ctx); last == nil || !errors.Is(cause, apperr.ErrDeadline) {
				return cause
			}
			return apperr.SetHint(apperr.ErrDeadline, "last error: %s", termtext.Line(last.Error()))
		}
	}
}

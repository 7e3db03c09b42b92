package app

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/termtext"
)

const (
	// pollInterval is how often the store is checked for changes by other processes.
	pollInterval = 250 * time.Millisecond
	// receiveRetryDelay is the pause after a busy receive lock or a relay failure.
	receiveRetryDelay = time.Second
)

// Await receives until check returns true or an error, or ctx is cancelled. While
// another process receives for the identity, Await polls the store, and takes over
// when that process exits. It retries an unreachable relay.
func (s *Session) Await(ctx context.Context, check func(context.Context) (bool, error)) error {
	defer s.hold()()
	// A condition that is already true succeeds even after the deadline.
	if done, err := check(context.WithoutCancel(ctx)); done || err != nil {
		return err
	}
	receiving, stop := context.WithCancel(ctx)
	news := make(chan struct{}, 1)
	failed := make(chan error, 1)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		failed <- s.receiveWhile(receiving, news)
	}()
	defer func() { stop(); <-ended }()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		select {
		case <-news:
		case <-poll.C:
		case err := <-failed:
			if err == nil {
				err = context.Cause(ctx)
			}
			return err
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
	for pause := minAskDelay; ; pause = min(2*pause, maxAskDelay) {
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
		case <-time.After(pause):
		}
	}
}

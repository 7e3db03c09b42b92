package cli

import (
	"context"
	"errors"
	"time"
)

// timeoutBehind has --timeout pass no sooner than the command has reached the place
// at which a test wants that, however slow the machine is.
func timeoutBehind(reached func() bool) timeoutFunc {
	return func(parent context.Context, d time.Duration, cause error) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancelCause(parent)
		late := lateContext{ctx, make(chan struct{})}
		go func() {
			defer close(late.done)
			for began := time.Now(); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				if passed := time.Since(began); passed >= d && reached() || passed >= d+patience {
					cancel(cause)
				}
			}
		}()
		return late, func() { cancel(nil); <-late.done }
	}
}

// lateContext ends as by a deadline. It has a channel of its own, so that contexts made
// of it ask for its error.
type lateContext struct {
	context.Context
	done chan struct{}
}

func (c lateContext) Done() <-chan struct{} { return c.done }

func (c lateContext) Err() error {
	select {
	case <-c.done:
	default:
		return nil
	}
	if errors.Is(context.Cause(c.Context), errDeadline) {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}

package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// ErrUnwritten takes precedence over a standard output error, because its hint
// explains what has already been changed.
var ErrUnwritten = errors.New("the invitation cannot be written")

// errOutput marks a failed write of a result.
var errOutput = errors.New("standard output")

// StreamError makes an error the last line of a stream and returns it.
func (a *Invocation) StreamError(err error) error {
	if a.Flags.JSON {
		a.PrintJSON(ErrorEvent{"error", a.report(err)})
	}
	return err
}

// ErrDrained reports that a stream shut down cleanly after a signal. It counts as
// success.
var ErrDrained = errors.New("drained")

// ErrorEvent is the last line of a JSON stream that failed.
type ErrorEvent struct {
	Event string        `json:"event"`
	Error apperr.Report `json:"error"`
}

// Finish reports the error of a command and returns the exit status.
func (a *Invocation) Finish(ctx context.Context, err error) (status int) {
	defer func() { a.endTrace(err, status) }()
	var reported *Reported
	switch {
	case err == nil, errors.Is(err, ErrDrained):
		return apperr.ExitOK
	case errors.Is(err, syscall.EPIPE):
		return apperr.ExitOK // the reader closed the pipe
	case errors.As(err, &reported):
		return reported.Status
	}
	err = CauseOf(ctx, err)
	a.printError(a.withMeantCommand(err))
	return apperr.ExitOf(err)
}

// CauseOf replaces err with the signal or timeout that caused it, and keeps its
// hint.
func CauseOf(ctx context.Context, err error) error {
	cause := err
	var signalled *apperr.StatusError
	switch {
	case errors.As(context.Cause(ctx), &signalled) && signalled.Code == apperr.CodeInterrupted:
		cause = signalled
	case fault.CodeOf(err) == "" && errors.Is(err, context.DeadlineExceeded):
		cause = fault.New(fault.RelayUnavailable, "timed out (see --timeout)")
	default:
		return err
	}
	var h *apperr.Hinted
	if errors.As(err, &h) {
		return apperr.SetHint(cause, "%s", h.Hint)
	}
	return cause
}

// WatchedWriter records the first write error and passes it to Failed, so that
// callers need not check each write.
type WatchedWriter struct {
	W      io.Writer
	Failed func(error)
	Err    error
}

// Write writes to W unless an earlier write failed.
func (w *WatchedWriter) Write(p []byte) (int, error) {
	if w.Err != nil {
		return 0, w.Err
	}
	n, err := w.W.Write(p)
	if err != nil {
		if w.Err = err; !errors.Is(err, errOutput) { // W may be a WatchedWriter too
			w.Err = fault.Wrap(fault.StorageFailed, fmt.Errorf("%w: %w", errOutput, err))
		}
		w.Failed(w.Err)
	}
	return n, w.Err
}

// PrintPanic reports a bug.
func (a *Invocation) PrintPanic(p any) {
	a.printError(fmt.Errorf("panic: %v", p))
	if a.Flags.Verbose > 0 {
		fmt.Fprintf(a.IO.Err, "%s", debug.Stack())
	}
}

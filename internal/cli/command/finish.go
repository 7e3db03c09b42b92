package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"syscall"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// ErrUnwritten is reported in place of a failure of standard output, since its hint
// says what stands.
var ErrUnwritten = errors.New("the invitation cannot be written")

// StreamError makes an error the last line of a stream and returns it.
func (a *Invocation) StreamError(err error) error {
	if a.Flags.JSON {
		a.PrintJSON(ErrorEvent{"error", apperr.NewReport(err, a.Options.Command)})
	}
	return err
}

// ErrDrained ends a stream that a signal ended in good order: that is success.
var ErrDrained = errors.New("drained")

// ErrorEvent is the last line of a JSON stream that failed.
type ErrorEvent struct {
	Event string        `json:"event"`
	Error apperr.Report `json:"error"`
}

// Finish reports the error of a command and returns the exit status.
func (a *Invocation) Finish(ctx context.Context, err error) (status int) {
	defer func() { a.endTrace(err, status) }()
	var said *Reported
	switch {
	case err == nil, errors.Is(err, ErrDrained):
		return apperr.ExitOK
	case errors.Is(err, syscall.EPIPE):
		return apperr.ExitOK // the reader has what it wanted
	case errors.As(err, &said):
		return said.Status
	}
	err = CauseOf(ctx, err)
	a.printError(err)
	return apperr.ExitOf(err)
}

// CauseOf returns why a command really failed: whatever failed after a signal
// failed because of it, and a step that --timeout cut off tells so. The next
// step to take stays.
func CauseOf(ctx context.Context, err error) error {
	cause := err
	var signalled *apperr.StatusError
	switch {
	case errors.As(context.Cause(ctx), &signalled) && signalled.Code == apperr.CodeInterrupted:
		cause = signalled
	case fault.CodeOf(err) == "" && errors.Is(err, context.DeadlineExceeded):
		cause = fault.New(fault.RelayUnavailable, "the time of --timeout passed")
	default:
		return err
	}
	var h *apperr.Hinted
	if errors.As(err, &h) {
		return apperr.Hintf(cause, "%s", h.Hint)
	}
	return cause
}

// WatchedWriter keeps the first error of a write and tells of it, so that the
// places that print need not look.
type WatchedWriter struct {
	W      io.Writer
	Failed func(error)
	Err    error
}

func (w *WatchedWriter) Write(p []byte) (int, error) {
	if w.Err != nil {
		return 0, w.Err
	}
	n, err := w.W.Write(p)
	if err != nil {
		w.Err = fault.Wrapf(fault.StorageFailed, err, "standard output")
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

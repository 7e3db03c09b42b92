package cli

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
)

// app is one run of the program: the application layer, the streams and the
// global flags.
type app struct {
	*App
	io    IO
	flags flags
	// confFaults are the configuration errors that the command tolerates.
	confFaults []error
	// answers has, for each command, a value of each type that it prints.
	answers map[*cobra.Command][]any
	// WholeTree builds all commands, for suggestions. It leaves the flags of this run alone.
	WholeTree func() *cobra.Command

	tracer *tracer // nil without --trace
}

// newInvocation prepares a run of the program on the given streams.
func newInvocation(o IO) *app {
	a := newInvocation(o)
	a.App = Unconfigured(Options{
		Process:      Process{In: o.In, Err: o.Err, Getenv: o.Getenv, Unsetenv: o.Unsetenv},
		Now:          o.Now,
		WithTimeout:  o.withTimeout,
		BeforeUnlock: o.catchSignals,
		OnOpen:       a.traceOpened,
	}, UI{Passphrase: a.promptPassphrase, Confirm: a.promptUnusual, Notify: a.printNotice})
	return a
}

func (a *app) promptPassphrase(ctx context.Context, identity string) ([]byte, error) {
	if !a.interactive() {
		return nil, NeedsPassphrase(identity)
	}
	return a.askPassphrase(ctx, "Passphrase of "+identity)
}

// promptUnusual asks on a terminal. A script gets a warning and continues.
func (a *app) promptUnusual(ctx context.Context, q Question) error {
	if !a.interactive() || a.flags.yes {
		a.warn("%s", q.Warning)
		return nil
	}
	return a.confirm(ctx, q.Warning+". "+q.Prompt)
}

// printNotice writes a notice to standard error. --quiet hides all notices, and
// --json hides all but warnings.
func (a *app) printNotice(n Notice) {
	switch {
	case a.flags.quiet:
	case n.Level == LevelWarning && a.flags.json:
		line, _ := json.Marshal(map[string]string{"warning": n.Text})
		fmt.Fprintf(a.io.Err, "%s\n", line)
	case n.Level == LevelWarning:
		fmt.Fprintf(a.io.Err, "%s %s\n", a.paint(inkWarning, "warning:", a.io.ErrTTY), n.Text)
	case !a.flags.json && (n.Level == LevelInfo || a.flags.verbose > 0):
		fmt.Fprintln(a.io.Err, n.Text)
	}
}

// printError writes an error to standard error: one JSON line, or one line of
// text and a hint.
func (a *app) printError(err error) {
	r := newReport(err, a.Options.Command)
	if a.flags.json {
		line, _ := json.Marshal(map[string]report{"error": r})
		fmt.Fprintf(a.io.Err, "%s\n", line)
		return
	}
	fmt.Fprintf(a.io.Err, "%s %s (%s)\n", a.paint(inkError, "ace:", a.io.ErrTTY), r.Message, r.Code)
	if r.ReportID != "" {
		fmt.Fprintf(a.io.Err, "report id: %s\n", r.ReportID)
	}
	if r.Hint != "" {
		fmt.Fprintf(a.io.Err, "%s %s\n", a.paint(inkHint, "hint:", a.io.ErrTTY), r.Hint)
	}
}

// withPeer runs f with the endpoint that open opens and the peer that find makes
// of what was typed, within the time of --timeout.
func (a *app) withPeer(ctx context.Context, open func(context.Context) (*session, error),
	find func(*session, context.Context, string) (string, error), typed string,
	f func(ctx context.Context, s *session, peer string) error) error {
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.deadline(ctx)
	defer cancel()
	peer, err := find(s, ctx, typed)
	if err != nil {
		return err
	}
	return f(ctx, s, peer)
}

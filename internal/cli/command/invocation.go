package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/redact"
)

// Invocation is one run of the program: the application layer, the streams and the
// global flags.
type Invocation struct {
	*app.App
	IO    IO
	Flags flags
	// Args is the command line without the program name.
	Args []string
	// Codes are the registration codes that the user gave. Options has the first.
	Codes []relayapi.RegistrationCode
	// ConfFaults are the configuration errors that the command tolerates.
	ConfFaults []error
	// Answers has, for each command, a value of each type that it prints.
	Answers map[*cobra.Command][]any
	// WholeTree builds all commands, for suggestions. It leaves the flags of this run alone.
	WholeTree func() *cobra.Command

	ctx      context.Context               // of the running command; cancels ReadArg
	session  atomic.Pointer[app.Session]   // provides peer names for output
	failures atomic.Pointer[takenFailures] // printed when the command ends
	tracer   *tracer                       // nil without --trace
}

// NewInvocation prepares a run of the program on the given streams.
func NewInvocation(o IO) *Invocation {
	a := &Invocation{IO: o, ctx: context.Background()}
	a.App = app.Unconfigured(app.Options{
		Process:      config.Process{In: o.In, Err: o.Err, Getenv: o.Getenv, Unsetenv: o.Unsetenv},
		Now:          o.Now,
		WithTimeout:  o.WithTimeout,
		Suspend:      o.Suspend,
		BeforeUnlock: o.CatchSignals,
		OnOpen:       a.opened,
		OnClose:      a.takeFailures,
		Background:   a.announceToOwner,
	}, app.UI{
		Passphrase:  a.promptPassphrase,
		Mistyped:    func() { fmt.Fprintln(a.IO.Err, "That did not work. Try again, or press Enter to give up.") },
		OfferUnlock: a.offerUnlock,
		Confirm:     a.promptUnusual,
		Notify:      a.printNotice,
	})
	return a
}

// Context returns the context of the running command.
func (a *Invocation) Context() context.Context { return a.ctx }

func (a *Invocation) promptPassphrase(ctx context.Context, identity string) ([]byte, error) {
	if !a.CanAskPassphrase() {
		return nil, app.NeedsPassphrase(identity)
	}
	return a.AskPassphrase(ctx, "Passphrase of "+view.Identity(identity))
}

// offerUnlock avoids the word "passphrase", which scripts wait for before they type.
func (a *Invocation) offerUnlock(commandLine string) {
	if a.CanAskPassphrase() {
		a.Say("to be asked only once per login, run %s", commandLine)
	}
}

// promptUnusual asks on a terminal. A script gets a warning and continues.
func (a *Invocation) promptUnusual(ctx context.Context, q app.Question) error {
	if !a.Interactive() || a.Flags.Yes {
		a.Warn("%s", q.Warning)
		return nil
	}
	return a.Confirm(ctx, q.Warning+". "+q.Prompt)
}

// printNotice writes a notice to standard error. --quiet hides all notices, and
// --json hides all but warnings.
func (a *Invocation) printNotice(n app.Remark) {
	n.Text = a.hideSecrets(n.Text)
	switch {
	case a.Flags.Quiet:
	case n.Level == app.LevelWarning && a.Flags.JSON:
		line, _ := json.Marshal(map[string]string{"warning": n.Text})
		fmt.Fprintf(a.IO.Err, "%s\n", line)
	case n.Level == app.LevelWarning:
		a.printLabelled(inkWarning, "warning:", n.Text)
	case !a.Flags.JSON && (n.Level == app.LevelInfo || a.Flags.Verbose > 0):
		fmt.Fprintln(a.IO.Err, n.Text)
	}
}

// printError writes an error to standard error: one JSON line, or one line of
// text and a hint.
func (a *Invocation) printError(err error) {
	r := a.report(err)
	if a.Flags.JSON {
		line, _ := json.Marshal(map[string]apperr.Report{"error": r})
		fmt.Fprintf(a.IO.Err, "%s\n", line)
		return
	}
	a.printLabelled(inkError, "ace:", r.Message+" ("+r.Code+")")
	if r.ReportID != "" {
		fmt.Fprintf(a.IO.Err, "report id: %s\n", r.ReportID)
	}
	if r.Hint != "" {
		a.printLabelled(inkHint, "hint:", r.Hint)
	}
}

// IsLooseData reports whether err is about a path in the data folder that is open to other users.
func (a *Invocation) IsLooseData(err error) bool {
	loose, ok := errors.AsType[*ownerfile.ModeError](err)
	return ok && ownerfile.Contains(a.DataDir(), loose.Path)
}

// report describes an error of the running command.
func (a *Invocation) report(err error) apperr.Report {
	if a.IsLooseData(err) {
		err = apperr.SetHint(err, "to correct all permissions in the data folder, run %s", a.CommandLine(a.Options.Identity, "doctor --fix"))
	}

	r := apperr.NewReport(err, a.Options.Command)
	r.Message, r.Hint = a.hideSecrets(r.Message), a.hideSecrets(r.Hint)
	return r
}

// hideSecrets removes the secrets of links and codes from a diagnostic. A link that was
// wrapped arrives as several arguments, and the diagnostic may quote only one of them.
func (a *Invocation) hideSecrets(text string) string {
	if link, err := pairing.Parse(strings.Join(a.Args, "\n")); err == nil {
		_, token, _ := strings.Cut(link.Reveal(), "#")
		text = redact.Parts(text, token)
	}
	return redact.Text(text)
}

// printLabelled writes a coloured label and text to standard error. The text is
// wrapped only on a terminal, so that a log has one line for each message.
func (a *Invocation) printLabelled(i ink, label, text string) {
	wrapped := view.Hang(label+" ", text, a.IO.ErrColumns)
	fmt.Fprintln(a.IO.Err, a.paint(i, label, a.IO.ErrTTY)+wrapped[len(label):])
}

// WithPeer opens a session, resolves typed with find, and calls f within --timeout.
func (a *Invocation) WithPeer(ctx context.Context, open func(context.Context) (*app.Session, error),
	find func(*peers.Service, context.Context, string) (string, error), typed string,
	f func(ctx context.Context, s *app.Session, peer string) error) error {
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	peer, err := find(peers.Of(s), ctx, typed)
	if err != nil {
		return err
	}
	return f(ctx, s, peer)
}

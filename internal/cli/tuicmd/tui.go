// Package tuicmd implements ace tui. It turns flags, environment and configuration
// into the options of package tui.
package tuicmd

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/internal/tui"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// options are the flags of ace tui. They override the table [tui].
type options struct {
	theme         string
	ascii, linear *bool // nil if the flag is not given
}

// NewTUICmd returns ace tui.
func NewTUICmd(a *command.Invocation) *cobra.Command {
	var o options
	c := &cobra.Command{
		Use:   "tui [flags]",
		Short: "Read, answer and decide in a full-screen inbox",
		Long: `Open a full-screen inbox with conversations, contact requests, approvals, the
outbox, trades and tasks. Press ? for the keys and q to quit.

The TUI receives messages while it is open. If ace listen is running, the TUI
shows what the listener receives instead. Viewing a message marks it as seen,
not as handled, so a handler still gets it. If you have no identity yet, the
TUI creates one.

Linear mode is for screen readers: it prints numbered lists and reads one
command per line. ACE_ACCESSIBLE=1, ACCESSIBLE=1 and TERM=dumb also select it.
For themes and key bindings, see [tui] in ace help config.`,
		Example: `  ace tui
  ace --as ops tui --theme light
  ace demo --tui                   # try it with sample conversations`,
	}
	f := c.Flags()
	f.StringVar(&o.theme, "theme", "", "use the colour theme `NAME`: auto, dark, light or ansi")
	a.CompleteOption(c, "theme", command.Fixed(theme.Names...))
	ascii := f.Bool("ascii", false, "draw borders and symbols with ASCII characters")
	linear := f.Bool("linear", false, "print line by line, for screen readers")
	return a.Leaf(c, 0, 0, nil, func(ctx context.Context, _ []string) error {
		if f.Changed("ascii") {
			o.ascii = ascii
		}
		if f.Changed("linear") {
			o.linear = linear
		}
		return o.open(ctx, a)
	})
}

// Open runs the TUI with the settings of the configuration.
func Open(ctx context.Context, a *command.Invocation) error { return options{}.open(ctx, a) }

// CheckTerminal returns a usage error if the TUI cannot use the invocation's streams.
func CheckTerminal(a *command.Invocation) error {
	const alternative = "ace inbox list prints the messages, and ace inbox --follow prints new ones"
	switch {
	case !a.IO.InTTY || !a.IO.OutTTY:
		return apperr.SetHint(apperr.Usagef("the TUI needs a terminal on standard input and output"), alternative)
	case a.Flags.JSON:
		return apperr.SetHint(apperr.Usagef("the TUI has no JSON output"), alternative)
	case a.Options.Passphrase.UsesStdin():
		return apperr.SetHint(apperr.Usagef("the TUI reads keys from standard input, so the passphrase cannot come from there"),
			"leave out the passphrase flag; the TUI asks for the passphrase")
	}
	return nil
}

func (o options) open(ctx context.Context, a *command.Invocation) error {
	settings, err := o.settings(a)
	if err != nil {
		return err
	}
	if err := CheckTerminal(a); err != nil {
		return err
	}
	appOptions := a.Options
	appOptions.BeforeUnlock = nil // the TUI handles signals itself
	settings.Create = func(ctx context.Context, id tui.NewIdentity) (string, error) {
		return createIdentity(ctx, a.Options, id)
	}
	return app.AsUsage(tui.Run(ctx, func(ui app.UI) (*app.App, error) { return app.New(appOptions, ui) }, settings))
}

func (o options) settings(a *command.Invocation) (tui.Options, error) {
	conf := a.Config().TUI
	if len(conf.Problems) > 0 {
		return tui.Options{}, conf.Problems[0]
	}
	name, err := userinput.Enum("--theme", cmp.Or(o.theme, conf.Theme, "auto"), theme.Names...)
	linear := conf.Linear || needsLinear(a.IO)
	return tui.Options{
		Theme: name, Keys: conf.Keys, Mouse: conf.Mouse, Bell: conf.Bell, Clipboard: conf.Clipboard,
		EnterSends: conf.EnterSends, HideRecoveryReminder: conf.HideRecoveryReminder,
		ASCII: *cmp.Or(o.ascii, &conf.ASCII), Linear: *cmp.Or(o.linear, &linear),
		NoColor: !a.Colored(true), UTC: a.NewPage(nil).UTC,
		In: a.IO.In, Out: terminal(a.IO.Out), Columns: a.IO.Columns, Password: a.IO.Password, Getenv: a.IO.Env,
	}, app.AsUsage(err)
}

// terminal returns the file behind w, which the TUI asks for the window size.
func terminal(w io.Writer) io.Writer {
	if watched, ok := w.(*command.WatchedWriter); ok {
		return terminal(watched.W)
	}
	return w
}

// needsLinear reports whether the environment asks for linear mode.
func needsLinear(o command.IO) bool {
	value := cmp.Or(o.Env("ACE_ACCESSIBLE"), o.Env("ACCESSIBLE"), "0")
	on, err := userinput.Bool("", value)
	return on || err != nil || o.Env("TERM") == "dumb" // other programs accept any value
}

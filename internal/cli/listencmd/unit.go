package listencmd

import (
	"context"
	"fmt"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
)

func newListenUnitCmd(a *command.Invocation) *cobra.Command {
	var o unitOptions
	c := &cobra.Command{
		Use:   "unit [--exec -- COMMAND...]",
		Short: "Print a systemd unit that runs ace listen",
		Long: `Print a systemd user unit that runs ace listen for this identity, or a system
unit with --system. The unit includes the flags and the handler that you give.
To install and start a user unit in one step, use ace service install.

The unit never contains the passphrase. A system unit gets --passphrase-file as
a credential. --passphrase-command also works. With the keyring, the service
waits until you have logged in. Handlers and passphrase commands run in the
current folder, so use a permanent one. They get your PATH, locale and umask.

The unit keeps your proxy and certificate variables; see ace help network.

Events go to the journal without message content (--no-content). Handler output
goes there too.

The unit sandboxes the service, unless it runs a handler program or a passphrase
command. If you configure a passphrase command later, print the unit again.`,
		Example: `  ace listen unit --exec -- ./answer >~/.config/systemd/user/ace-listen.service
  systemctl --user daemon-reload && systemctl --user enable --now ace-listen
  loginctl enable-linger`,
	}
	var system bool
	c.Flags().BoolVar(&system, "system", false, "print a system unit that runs as the current user")
	o.addFlags(c)
	return a.Leaf(c, 0, -1, nil, func(_ context.Context, args []string) error {
		if err := o.handlerOptions.check(a, args, c.ArgsLenAtDash()); err != nil {
			return err
		}
		return runListenUnit(a, o, system, args)
	})
}

// unitOptions are the flags of a listener that a service manager starts.
type unitOptions struct {
	notify  bool
	program string
	agent   string
	poll    int
	types   []string
	handlerOptions
}

func (o *unitOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.program, "program", "", "run the ace binary at `PATH` (default: this program)")
	f.BoolVar(&o.notify, "notify", false, notifyUsage)
	command.SecondsVar(f, &o.poll, "poll", pollUsage)
	f.StringSliceVar(&o.types, "types", nil, "print and handle only these message `TYPES`")
	f.StringVar(&o.agent, "agent", "", "listen as the agent `NAME`; . is the name of the project folder")
	command.NoEnv(f, "agent") // an agent that installs the service must not give it its own name
	o.handlerOptions.addFlags(c)
}

func runListenUnit(a *command.Invocation, o unitOptions, system bool, handler []string) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	l, err := o.listener(a, id, handler)
	if err != nil {
		return err
	}
	account := ""
	if system {
		u, err := user.Current()
		if err != nil {
			return err
		}
		account = u.Username
	}
	unit, err := l.Unit(account)
	if err != nil {
		return err
	}
	if err := warnIfNoPassphrase(a, id); err != nil {
		return err
	}
	_, err = fmt.Fprint(a.IO.Out, unit)
	return err
}

// listener describes the listener that the flags ask for.
func (o unitOptions) listener(a *command.Invocation, id *app.Identity, handler []string) (l service.Listener, err error) {
	if err := checkPoll(o.poll); err != nil {
		return l, err
	}
	if o.types, err = messageTypes(a, o.types); err != nil {
		return l, err
	}
	if l, err = a.Services().NewListener(id, handler); err != nil {
		return l, err
	}
	if o.program != "" {
		l.Program = o.program
	}
	if strings.Contains(o.program, "/") { // systemd looks up a bare name but refuses a relative path
		if l.Program, err = filepath.Abs(o.program); err != nil {
			return l, err
		}
	}
	if o.agent, err = a.AgentName(o.agent); err != nil {
		return l, err
	}
	if o.agent != "" {
		l.Options = append(l.Options, "--agent", o.agent)
	}
	if o.notify {
		l.Options = append(l.Options, "--notify")
	}
	if o.poll > 0 {
		l.Options = append(l.Options, "--poll", strconv.Itoa(o.poll))
	}
	if len(o.types) > 0 {
		l.Options = append(l.Options, "--types", strings.Join(o.types, ","))
	}
	l.Handler, err = o.handlerWords(a, handler)
	return l, err
}

// handlerWords returns the flags of the handler. It uses an absolute path, so that
// the service runs the program that this command has found.
func (o handlerOptions) handlerWords(a *command.Invocation, argv []string) ([]string, error) {
	if o.webhook.url != "" {
		return o.webhookWords(a)
	}
	if len(argv) == 0 {
		return nil, nil
	}
	how := "--exec"
	if o.execJSON {
		how = "--exec-json"
	}
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return nil, err
	}
	if path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	return slices.Concat([]string{how}, o.limitWords(), []string{"--", path}, argv[1:]), nil
}

// warnIfNoPassphrase warns if the unit cannot unlock the keys, or cannot at boot. The
// unit is still printed, because a source may be configured later.
func warnIfNoPassphrase(a *command.Invocation, id *app.Identity) error {
	switch s := a.ConfiguredSource(id.Name); {
	case a.Options.Passphrase.Given():
		return nil
	case s.Entry != "":
		a.Warn("the passphrase of %s is in your keyring, so after a reboot this unit receives nothing until you log in; "+
			"to start at boot, set a passphrase with ace identity passphrase and pass --passphrase-file", id.Name)
		return nil
	case s.Given() || len(s.Command) > 0:
		return nil
	}
	sealed, err := id.Store.Encrypted()
	switch {
	case !sealed:
	case unlock.Check() == nil:
		a.Warn("after each start, this unit receives nothing until you run %s; "+
			"to start without you, pass --passphrase-file or --passphrase-command", a.CommandLine(id.Name, "unlock"))
	default:
		a.Warn("this unit cannot start: the keys of %s need a passphrase, and a service cannot prompt or read your ACE_PASSPHRASE; "+
			"pass --passphrase-file or --passphrase-command, or configure a [passphrase] source", id.Name)
	}
	return err
}

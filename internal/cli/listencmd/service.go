package listencmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
)

// NewServiceCmd returns ace service, which manages the listener and the given servers.
func NewServiceCmd(a *command.Invocation, servers ...services.Server) *cobra.Command {
	install, status, uninstall := newServiceInstallCmd(a), newServiceStatusCmd(a), newServiceUninstallCmd(a)
	for _, s := range servers {
		addServerCmds(a, s, install, status, uninstall)
	}
	return a.Group(&cobra.Command{Use: "service", Short: "Receive messages in the background"}, install, status, uninstall, newServiceRenewCmd(a))
}

func newServiceInstallCmd(a *command.Invocation) *cobra.Command {
	var o unitOptions
	c := &cobra.Command{
		Use:   "install [--notify] [--exec -- COMMAND...]",
		Short: "Run the listener now and at every login",
		Long: `Run ace listen for this identity now and at every login, as a systemd user
service or a launchd agent. Without either service manager, it starts nothing
and prints a line for cron. If the command does not fit into a crontab, the line
runs a script that ace writes.

To change the flags, run the command again with all of them. It shows what
changes, and asks at a terminal before it removes a handler. After an upgrade,
run ace service renew instead.

The service cannot ask for a passphrase. It uses the keyring, a configured
source, or the --passphrase-file or --passphrase-command that you give here.
Without any of these, a systemd service waits until you run ace unlock.
Handlers and passphrase commands run in the current folder, with your PATH,
locale and umask.

If the new service does not start, the previous one is restored.

systemd stops the service when you log out, unless you run
loginctl enable-linger. For a system service, see ace listen unit.`,
		Example: `  ace service install --notify
  ace service install --passphrase-file ~/.ace-pass --exec -- ./answer`,
	}
	o.addFlags(c)
	var renew bool
	c.Flags().BoolVar(&renew, "renew", false, "update, enable and restart this listener; it keeps its program")
	return a.Leaf(c, 0, -1, []any{services.ServiceResult{}}, func(ctx context.Context, args []string) error {
		if renew {
			return renewService(ctx, a, c, args)
		}
		if err := o.handlerOptions.check(a, args, c.ArgsLenAtDash()); err != nil {
			return err
		}
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		l, err := o.listener(a, id, args)
		if err != nil {
			return err
		}
		r, err := a.Services().InstallListener(ctx, id, l)
		if err != nil {
			return err
		}
		return a.Print(r)
	})
}

func renewService(ctx context.Context, a *command.Invocation, c *cobra.Command, args []string) error {
	changes := len(args) > 0
	c.LocalFlags().VisitAll(func(f *pflag.Flag) { changes = changes || f.Changed && f.Name != "renew" })
	if changes {
		return apperr.Usagef("--renew keeps the flags and the handler of the service; to change them, omit --renew")
	}
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	r, err := a.Services().RenewListener(ctx, id)
	if err != nil {
		return err
	}
	return a.Print(r)
}

func newServiceRenewCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "renew",
		Short: "Update and restart all your services after an upgrade",
		Long: `Update and restart the listeners, API servers, web pages and relays that you
have installed as services, for all your identities. Each keeps its flags and
its handler, and runs this ace binary from now on. So does a handler that calls
ace. A service loses a sandbox that would confine your handler or passphrase
command. A disabled service stays disabled, and restarts only if it is running.

If one service does not start, the others still do, and the command exits with
30. Restart a system service with systemctl instead.`,
	}
	return a.Leaf(c, 0, 0, []any{services.RenewedServices{}}, func(ctx context.Context, _ []string) error {
		r, err := a.Services().RenewAll(ctx)
		if err != nil {
			return err
		}
		if err := a.Print(r); err != nil || !slices.ContainsFunc(r.Services, func(s services.RenewedService) bool { return s.Problem != nil }) {
			return err
		}
		return &command.Reported{Status: apperr.ExitLocal}
	})
}

func newServiceStatusCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether the service is installed and running",
		Long: `Show whether this identity's service is installed and running, which flags it
has and where its logs are. For the state of its connection, see ace status.`,
	}
	return a.Leaf(c, 0, 0, []any{services.ServiceResult{}}, func(ctx context.Context, _ []string) error {
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		mentionOthers(a, id.Name, "status")
		r := a.Services().ListenerState(ctx, id.Name)
		if r.Manager == nil && !r.Installed {
			if r.Cron, err = cronLine(a, id); err != nil {
				return err
			}
		}
		return a.Print(r)
	})
}

func cronLine(a *command.Invocation, id *app.Identity) (*string, error) {
	l, err := a.Services().NewListener(id, nil)
	if err != nil {
		return nil, err
	}
	line, err := a.Services().Cron(id.Name).Line(l)
	if err != nil {
		a.Say("for a line to use with cron, run %s", a.CommandLine(id.Name, "service install"))
		return nil, nil
	}
	return &line, nil
}

func newServiceUninstallCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "uninstall",
		Short: "Stop and remove the service",
		Long: `Stop and remove this identity's service. Keys and messages are kept. If your
crontab has the line that ace service install printed, that line is removed.
For an identity that you have renamed or destroyed, give its former name with
--as.`,
	}
	return a.Leaf(c, 0, 0, []any{services.ServiceResult{}}, func(ctx context.Context, _ []string) error {
		name, err := a.IdentityName()
		if err != nil {
			return err
		}
		if err := app.CheckName(name); err != nil {
			return err
		}
		ctx, cancel := a.Deadline(ctx)
		defer cancel()
		if err := a.Services().UninstallListener(ctx, name); err != nil {
			return err
		}
		mentionOthers(a, name, "uninstall")
		return a.Print(a.Services().ListenerState(ctx, name))
	})
}

package listencmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
)

// addServerCmds adds the commands of a server to install, status and uninstall of ace service.
func addServerCmds(a *command.Invocation, s services.Server, install, status, uninstall *cobra.Command) {
	name, results := "ace "+strings.Join(s.Command, " "), []any{services.ServerResult{}}
	report := func(ctx context.Context, identity string) error {
		return a.Print(a.Services().ServerState(ctx, identity, s))
	}
	c := &cobra.Command{
		Use:   s.Name + " [flags]",
		Short: "Run " + name + " now and at every login",
		Long: fmt.Sprintf(`Run %s for this identity now and at every login, as a systemd user
service or a launchd agent. It is separate from the listener's service, and gets
its passphrase in the same ways. To change its flags, run the command again with
all of them. If the new service does not start, the previous one is restored.

systemd stops the service when you log out, unless you run
loginctl enable-linger.`, name),
		Example: s.Example,
	}
	arguments := s.AddFlags(c)
	install.AddCommand(a.Leaf(c, 0, 0, results, func(ctx context.Context, _ []string) error {
		words, err := arguments()
		if err != nil {
			return err
		}
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		if err := a.Services().InstallServer(ctx, id, s, words); err != nil {
			return err
		}
		return report(ctx, id.Name)
	}))

	c = &cobra.Command{
		Use:   s.Name,
		Short: "Show whether " + name + " runs as a service",
		Long:  "Show whether the service of " + name + " is installed and running, and where\nits logs are.",
	}
	status.AddCommand(a.Leaf(c, 0, 0, results, func(ctx context.Context, _ []string) error {
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		return report(ctx, id.Name)
	}))

	c = &cobra.Command{
		Use:   s.Name,
		Short: "Stop and remove the service of " + name,
		Long:  "Stop and remove the service of " + name + ". The listener's service stays. For\nan identity that you have renamed or destroyed, give its former name with --as.",
	}
	uninstall.AddCommand(a.Leaf(c, 0, 0, results, func(ctx context.Context, _ []string) error {
		identity, err := a.IdentityName()
		if err != nil {
			return err
		}
		if err := app.CheckName(identity); err != nil {
			return err
		}
		limited, cancel := a.Deadline(ctx)
		defer cancel()
		if err := a.Services().UninstallServer(limited, identity, s); err != nil {
			return err
		}
		return report(ctx, identity)
	}))
}

// mentionOthers points to the commands for the other services that the user has installed.
func mentionOthers(a *command.Invocation, identity, verb string) {
	for _, s := range a.Services().Installed(identity) {
		switch {
		case s.ByHand:
			a.Say("%s is also defined in %s, which you manage with systemctl", s.Role.Title(), s.Path())
		case s.Role == service.RoleRelay && verb == "status":
			a.Say("your relay has a service of its own: ace relay status --data %s", view.ShellQuote(s.Data))
		case s.Role == service.RoleAPI, s.Role == service.RoleWeb:
			a.Say("the %s server has a service of its own: %s", s.Role, a.CommandLine(identity, "service "+verb+" "+string(s.Role)))
		}
	}
}

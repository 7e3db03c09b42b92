package relaycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

func newRelayInstallCmd(a *command.Invocation) *cobra.Command {
	var o relaySettings
	c := &cobra.Command{
		Use:   "install [flags of ace relay serve]",
		Short: "Keep your relay running in the background and across reboots",
		Long: `Run your relay as a service of your user, now and after every reboot. It keeps
its data folder, so its key, members and queued packets stay as they are. If ace
relay serve is running for that folder, the service takes over from it.

The service gets the flags and ACE_RELAY_* variables of the relay's last start.
To change them, or for a new relay, pass all the flags that ace relay serve
would need; the command shows what changes. --data alone only selects the relay.
After an upgrade, run ace service renew.

On Linux, the command installs a systemd user service and turns on lingering,
so that the relay runs while you are logged out. On macOS, it installs a launchd
agent, which runs while you are logged in. For a server with a dedicated user,
or for port 443, see ace relay unit.`,
		Example: `  ace relay install
  ace relay install --self-signed 192.168.1.20 --registration closed`,
	}
	o.addTo(c.Flags())
	return a.Leaf(c, 0, 0, []any{relayInstalled{}}, func(ctx context.Context, _ []string) error {
		given := false
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { given = given || f.Changed && f.Name != "data" })
		data, err := ownData(a, adminTarget{data: o.flags.Lookup("data").Value.String(), config: o.file})
		if err != nil {
			return err
		}
		l, found := lastLaunch(data)
		if given || !found {
			l = newLaunch(a, &o)
		}
		return runRelayInstall(ctx, a, data, l)
	})
}

// relayInstalled is the result of ace relay install.
type relayInstalled struct {
	URL          string `json:"url"`
	Data         string `json:"data"`
	Path         string `json:"path"` // the file that defines the service
	Logs         string `json:"logs"` // a command that shows its output
	StartsAtBoot bool   `json:"starts_at_boot"`
}

func (r relayInstalled) Render(p *view.Page) {
	if p.TTY {
		p.Line("The relay %s now runs in the background.", r.URL)
	} else {
		p.Row("relay", r.URL)
	}
	p.Row("data", r.Data)
	p.Row("service", r.Path)
	p.Row("logs", r.Logs)
	p.Row("starts at boot", view.YesNo(r.StartsAtBoot))
}

// ownData returns the absolute data folder of a relay that is not the system's service.
func ownData(a *command.Invocation, t adminTarget) (string, error) {
	if err := t.complete(a); err != nil {
		return "", err
	}
	if t.service.isSystem() {
		return "", apperr.SetHint(apperr.Usagef("this relay is a system service, defined in %s", t.service.File),
			"manage it with systemctl, or select another relay with --data DIR")
	}
	return filepath.Abs(t.data)
}

func runRelayInstall(ctx context.Context, a *command.Invocation, data string, l launch) error {
	if len(l.Secrets) > 0 {
		return apperr.SetHint(apperr.Usagef("a service cannot keep the secret in %s", strings.Join(l.Secrets, " and ")),
			"move it into a configuration file, unset the variable, and pass --config FILE with the relay's other flags")
	}
	loaded, problems := l.settings(data)
	if len(problems) == 0 {
		problems, _ = checkRelayFiles(a, loaded)
	}
	if err := relayProblems(problems); err != nil {
		return apperr.SetHint(err, "pass all the flags that ace relay serve needs, as in: ace relay install --self-signed HOST --registration closed")
	}
	socket, err := socketPath(data, loaded.AdminSocket)
	if err != nil {
		return err
	}
	program, err := services.Program()
	if err != nil {
		return err
	}
	c := services.Change{Service: a.Services().Relay(data)}
	s, relay := c.Service, l.relay(program, data)
	relay.StopTimeout = service.RelayStopTimeout(loaded)
	if c.Text, err = s.RelayText(relay); err != nil {
		return err
	}
	a.IO.CatchSignals()
	ctx, cancel := context.WithTimeout(ctx, relay.StopTimeout+services.RestartTimeout(s))
	defer cancel()
	if c.Before, err = s.State(ctx); err != nil {
		return services.ManagerError(fmt.Errorf("%s does not run services for you in this session", s.Kind()),
			"run the command in a login session, without su or sudo; or let your system run this at boot: "+l.shellLine(data))
	}
	if err := a.Services().Review(ctx, s, c.Text); err != nil {
		return err
	}
	last, found := lastLaunch(data)
	if !found {
		last = l
	}
	previous, _ := last.settings(data) // its files may have changed since
	previousURL := cmp.Or(readAddress(data).URL, previous.PublicURL)
	if c.Before.Phase != service.Running && storeHeld(data, a.Now()) != nil {
		c.Held = []service.Address{{Location: previous.Listen}, {Location: previous.OpsListen}}
		c.Takeover = func(ctx context.Context) error {
			return takeOver(ctx, a, data, cmp.Or(previous.AdminSocket, filepath.Join(data, adminSocket)))
		}
	}
	if err := a.Services().Apply(ctx, c); err != nil {
		after := "the relay is not running; to start it by hand: " + last.shellLine(data)
		if state, _ := s.State(ctx); state.Phase == service.Running || storeHeld(data, a.Now()) != nil {
			after = "the relay runs with its previous settings"
		}
		return apperr.SetHint(err, "%s; %s", apperr.NewReport(err, "").Hint, after)
	}
	if previousURL != "" && previousURL != loaded.PublicURL {
		admin := relayadmin.NewClient(socket)
		defer admin.Close()
		fingerprint := ""
		if status, _ := admin.Status(ctx); status.Certificate != nil { // the relay has just answered
			fingerprint = status.Certificate.Fingerprint
		}
		a.Warn("%s", moveNotice(previousURL, loaded.PublicURL, fingerprint))
	}
	err = s.StartAtBoot(ctx)
	if err != nil {
		a.Warn("the relay runs only while you are logged in: %v", err)
	}
	return a.Print(relayInstalled{URL: loaded.PublicURL, Data: data, Path: s.Path(), Logs: s.Logs(), StartsAtBoot: err == nil})
}

// takeOver drains a relay that has the store open, and waits until it has closed the store.
func takeOver(ctx context.Context, a *command.Invocation, data, socket string) error {
	admin := relayadmin.NewClient(socket)
	defer admin.Close()
	held := storeHeld(data, a.Now())
	if held == nil {
		return nil
	}
	a.Say("stopping the running relay, so that the service can take over")
	if err := admin.Drain(ctx, nil, nil); err != nil {
		return errors.Join(held, err)
	}
	for held != nil && backoff.Sleep(ctx, readyPoll) == nil {
		held = storeHeld(data, a.Now())
	}
	return held
}

func newRelayUninstallCmd(a *command.Invocation) *cobra.Command {
	var target adminTarget
	c := &cobra.Command{
		Use:   "uninstall",
		Short: "Stop and remove the service of ace relay install",
		Long: `Stop and remove the service that ace relay install has made. The relay's data
folder is kept, and lingering stays on.`,
	}
	target.addTo(c.Flags())
	return a.Leaf(c, 0, 0, []any{relayDone{}}, func(ctx context.Context, _ []string) error {
		data, err := ownData(a, target)
		if err != nil {
			return err
		}
		m := a.Services().Relay(data)
		ctx, cancel := context.WithTimeout(ctx, services.RestartTimeout(m))
		defer cancel()
		state, err := m.State(ctx)
		if !service.Installed(m) && state.Phase == service.Stopped {
			return a.Print(relayDone{"no service is installed", data})
		}
		if err != nil && storeHeld(data, a.Now()) != nil {
			return services.ManagerError(fmt.Errorf("%s does not answer in this session, so the relay cannot be stopped", m.Kind()),
				"run the command in a login session of this user, without su or sudo")
		}
		if err := m.Uninstall(ctx); err != nil {
			return services.ManagerError(err, "run the command again")
		}
		return a.Print(relayDone{"service removed", data})
	})
}

package services

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/systemd"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

// Server is an HTTP server of an identity that ace service can keep running. Each has a
// service of its own, apart from the listener's. Its command must send READY=1 to systemd
// once it listens; [Host.RunServer] does that.
type Server struct {
	Name    string   // its argument of ace service, such as "api"
	Command []string // such as "api", "serve"
	Example string   // of ace service install NAME
	// AddFlags adds the flags of ace service install NAME. arguments checks them, and
	// returns what the service passes to Command.
	AddFlags func(*cobra.Command) (arguments func() ([]string, error))
}

// ServerResult is the state of a server's service.
type ServerResult struct {
	Identity  string  `json:"identity"`
	Server    string  `json:"server"`
	Manager   *string `json:"manager"` // systemd or launchd; null if neither is running for this user
	Installed bool    `json:"installed"`
	Running   bool    `json:"running"`
	Problem   *string `json:"problem"` // why an installed service does not serve; otherwise null
	Path      *string `json:"path"`    // the file that defines the service; null if it is not installed
	Logs      *string `json:"logs"`    // a command that shows its output; likewise

	Flags    string           `json:"flags,omitempty"` // the chosen flags, for people
	Warnings []ServiceWarning `json:"warnings,omitempty"`
}

// Render writes the state.
func (r ServerResult) Render(p *view.Page) {
	if !p.TTY {
		p.Row("server", r.Server)
	}

	common := ServiceResult{
		Identity:  r.Identity,
		Manager:   r.Manager,
		Installed: r.Installed,
		Running:   r.Running,
		Problem:   r.Problem,
		Path:      r.Path,
		Logs:      r.Logs,
		Flags:     r.Flags,
		Warnings:  r.Warnings,
		role:      service.Role(r.Server),
	}
	common.Render(p)
}

// ServerState returns the state of a server's service.
func (h *Host) ServerState(ctx context.Context, identity string, server Server) ServerResult {
	r := h.stateOf(ctx, h.Service(service.Role(server.Name), identity))
	if r.Installed && r.locked {
		r.Problem = new("the server is waiting for " + h.App.CommandLine(identity, "unlock"))
		r.Warnings = r.Warnings[1:] // the first warning repeats the problem
	}

	return ServerResult{
		Identity:  identity,
		Server:    server.Name,
		Manager:   r.Manager,
		Installed: r.Installed,
		Running:   r.Running,
		Problem:   r.Problem,
		Path:      r.Path,
		Logs:      r.Logs,
		Flags:     r.Flags,
		Warnings:  r.Warnings,
	}
}

// InstallServer installs and starts the service of a server, with the given arguments.
func (h *Host) InstallServer(ctx context.Context, id *app.Identity, server Server, arguments []string) error {
	l, err := h.NewListener(id, nil)
	if err != nil {
		return err
	}
	l.Server = server.Command
	l.Options = arguments

	s := h.Service(service.Role(server.Name), id.Name)
	if !h.managerAnswers(ctx, s) {
		words := slices.Concat(server.Command, arguments)
		for i := range words {
			words[i] = view.ShellQuote(words[i])
		}
		return ManagerError(errors.New("neither systemd nor launchd runs services for you here"),
			"have your supervisor or container run: "+h.App.CommandLine(id.Name, strings.Join(words, " ")))
	}

	if err := h.checkUnattended(ctx, id); err != nil {
		return err
	}
	if err := h.checkServicePassphrase(ctx, id); err != nil {
		return err
	}
	return h.install(ctx, s, l)
}

// UninstallServer stops and removes the service of a server. It fails, and changes nothing,
// if the service may be running and cannot be stopped.
func (h *Host) UninstallServer(ctx context.Context, identity string, server Server) error {
	s := h.Service(service.Role(server.Name), identity)
	state, err := s.State(ctx)
	if isAbsent(s, state) {
		return nil // there is nothing to stop, so the manager need not answer
	}
	if err != nil {
		cause := fmt.Errorf("%s does not answer in this session, so the server cannot be stopped", s.Kind())
		return ManagerError(cause, loginSessionHint)
	}

	if err := s.Uninstall(ctx); err != nil {
		return ManagerError(err, "run the command again")
	}
	return nil
}

// unlockPoll is how often a service checks whether its identity has been unlocked.
const unlockPoll = time.Second

// AwaitUnlock tells systemd that the service waits for ace unlock because of cause. It returns
// when opening the identity is worth another attempt. The service holds no lock meanwhile.
func (h *Host) AwaitUnlock(ctx context.Context, manager systemd.Manager, cause error) error {
	h.App.Warn("%v; %s", cause, service.LockedStatus)
	manager.Notify("READY=1\nSTATUS=" + service.LockedStatus) // otherwise the start times out

	for {
		manager.Notify("WATCHDOG=1")
		if err := backoff.Sleep(ctx, unlockPoll); err != nil {
			return context.Cause(ctx)
		}

		id, err := h.App.CurrentIdentity()
		if err != nil {
			return nil // the caller gets this error when it opens the identity
		}
		if !h.App.UnlockWouldHelp(id) {
			return nil
		}
	}
}

// RestartToWait returns the error of a service whose new keys are locked. Its status makes
// systemd start the service again, which then waits.
func RestartToWait(err error) error {
	restart := &apperr.StatusError{Status: apperr.ExitLocal, Code: string(fault.IdentityUnavailable), Err: err}
	return apperr.SetHint(restart, "the keys have changed, so the service restarts and waits for ace unlock")
}

// RunServer opens the identity and calls run, which calls ready once it listens. Under
// systemd, it first waits for ace unlock if the keys need that.
func (h *Host) RunServer(ctx context.Context, run func(s *app.Session, ready func()) error) error {
	manager := systemd.Connect(h.App.Options.Process.TakeEnv)
	underSystemd := manager.Socket != ""
	open := h.App.OpenOnline
	if underSystemd {
		open = h.App.Unattended(open)
	}

	session, err := open(ctx)
	for underSystemd && app.NeedsUnlock(err) {
		if stopped := h.AwaitUnlock(ctx, manager, err); stopped != nil {
			return nil // systemd has stopped the waiting service, which is no failure
		}
		session, err = open(ctx)
	}
	if err != nil {
		return err
	}
	defer session.Close()

	err = run(session, func() { manager.Notify("READY=1\nSTATUS=serving") })
	if underSystemd && app.NeedsUnlock(err) {
		return RestartToWait(err)
	}
	return RestartIfBusy(manager, err)
}

// RestartIfBusy gives the error of a port that is in use a status after which systemd starts the
// service again. Started by hand, the command keeps the status of invalid usage.
func RestartIfBusy(manager systemd.Manager, err error) error {
	if manager.Socket == "" || !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	return &apperr.StatusError{Status: apperr.ExitLocal, Code: apperr.ServiceFailed, Err: err}
}

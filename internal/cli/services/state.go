package services

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// ServiceResult is the state of an identity's background service.
type ServiceResult struct {
	Identity  string  `json:"identity"`
	Manager   *string `json:"manager"` // systemd or launchd; null if neither is running for this user
	Installed bool    `json:"installed"`
	Running   bool    `json:"running"`
	Problem   *string `json:"problem"` // why an installed service is not running; otherwise null
	Path      *string `json:"path"`    // the file that defines the service; null if it is not installed
	Logs      *string `json:"logs"`    // a command that shows its output; likewise
	Cron      *string `json:"cron"`    // a crontab line to use instead; null if there is a manager, or if only an install can make it

	Flags    string           `json:"flags,omitempty"` // the chosen flags and the handler, for people
	Warnings []ServiceWarning `json:"warnings,omitempty"`

	role   service.Role
	locked bool
}

// ServiceWarning is a fault in how a service is installed, or a step that it waits for.
// The service may be running.
type ServiceWarning struct {
	Problem string `json:"problem"`
	Advice  string `json:"advice"`
}

// String returns the problem and the advice.
func (w ServiceWarning) String() string { return w.Problem + "; " + w.Advice }

// Render writes the state, or the line for cron.
func (r ServiceResult) Render(p *view.Page) {
	if r.Cron != nil {
		p.Say("neither systemd nor launchd runs services for you here; instead, add this line with crontab -e:")
		fmt.Fprintln(p.W, *r.Cron)
		return
	}

	if p.TTY {
		p.Line("%s.", view.Capitalize(r.summary()))
		if r.Flags != "" {
			p.Row("flags", r.Flags)
		}
	} else {
		p.Row("identity", r.Identity)
		p.Row("manager", view.OrDash(r.Manager))
		p.Row("installed", view.YesNo(r.Installed))
		p.Row("running", view.YesNo(r.Running))
	}

	if r.Installed {
		p.Row("file", *r.Path)
		p.Row("logs", *r.Logs)
	}
	if r.Problem != nil && !p.TTY {
		p.Row("problem", *r.Problem)
	}
	for _, w := range r.Warnings {
		p.Row("warning", w.String())
	}
}

func (r ServiceResult) summary() string {
	switch {
	case r.Problem != nil:
		return *r.Problem
	case r.Installed:
		return r.role.Title() + " is running"
	case r.Running:
		return r.role.Title() + " is running, but its file is gone, so it does not start again"
	}
	return r.role.Title() + " is not installed"
}

// ListenerState returns the state of an identity's listener, without a line for cron.
func (h *Host) ListenerState(ctx context.Context, identity string) ServiceResult {
	return h.stateOf(ctx, h.Service(service.RoleListener, identity))
}

// stateOf returns as much of a service's state as this session can see.
func (h *Host) stateOf(ctx context.Context, s service.Service) ServiceResult {
	ctx, cancel := h.App.Deadline(ctx)
	defer cancel()

	state, err := s.State(ctx)
	managerAnswers := err == nil

	r := ServiceResult{
		Identity:  s.Identity,
		Installed: service.Installed(s),
		role:      s.Role,
		locked:    state.Locked,
	}
	if managerAnswers {
		r.Manager = new(s.Kind())
		r.Running = state.Phase == service.Running
	}
	if !r.Installed {
		return r
	}

	definition := service.Read(s)
	r.Path = new(s.Path())
	r.Logs = new(s.Logs())
	r.Flags = definition.Flags()
	r.Warnings = h.serviceWarnings(s, definition, state)

	switch {
	case managerAnswers:
		r.Problem = view.OrNull(state.Problem(s.Role) + busyPort(ctx, s, state))
	case s.Ready(ctx): // a session without a bus, such as sudo, sees only the process
		r.Running = true
	default:
		r.Problem = new(s.Role.Title() + " is not running, and " + s.Kind() + " does not answer in this session")
	}
	return r
}

// busyPort names an address that keeps a service from starting, or returns "".
func busyPort(ctx context.Context, s service.Service, state service.State) string {
	if isActive(state) {
		return ""
	}

	for _, address := range service.Read(s).Addresses() {
		if address.Busy(ctx) {
			return ", and another program listens at " + termtext.Line(address.Location)
		}
	}
	return ""
}

// serviceWarnings checks an installed service.
func (h *Host) serviceWarnings(s service.Service, d service.Definition, state service.State) []ServiceWarning {
	const renew = "run ace service renew"
	title := s.Role.Title()

	var warnings []ServiceWarning
	warn := func(problem, advice string) {
		warnings = append(warnings, ServiceWarning{Problem: problem, Advice: advice})
	}

	if state.Locked { // ServerState expects this warning first
		advice := "run " + h.App.CommandLine(s.Identity, "unlock")
		warn(title+" is waiting for ace unlock, and receives nothing until then", advice)
	}
	if state.Disabled {
		warn(title+" is disabled, so it does not start at the next login", "to change that, run "+s.EnableCommand())
	}

	current, _ := Program() // an unknown program matches no file
	if why := d.Outdated(state, current); why != "" {
		warn(title+" "+why, renew)
	}
	if d.Sandboxed && h.runsProgram(s, d) {
		warn("the sandbox of "+title+" confines your handler or passphrase command", renew)
	}

	_, err := os.Stat(d.Dir)
	folderIsMissing := filepath.IsAbs(d.Dir) && errors.Is(err, os.ErrNotExist)
	if folderIsMissing {
		advice := "restore it, or run " + h.serviceCommand(s, "install") + " with the same flags in another folder"
		if d.NeedsDir {
			advice += "; to start without it, " + renew
		}
		warn("the working folder of "+title+" is missing: "+termtext.Line(d.Dir), advice)
	}
	return warnings
}

// serviceCommand returns the command that installs or uninstalls a service.
func (h *Host) serviceCommand(s service.Service, verb string) string {
	if s.Role == service.RoleRelay {
		return "ace relay " + verb + " --data " + view.ShellQuote(s.Data)
	}

	args := "service " + verb
	if s.Role != service.RoleListener {
		args += " " + string(s.Role)
	}
	if !h.inDataDir(s) {
		return "ace --home " + view.ShellQuote(s.Data) + " --as " + s.Identity + " " + args
	}
	return h.App.CommandLine(s.Identity, args)
}

// inDataDir reports whether a service belongs to an identity in this command's data folder.
func (h *Host) inDataDir(s service.Service) bool {
	return s.Role != service.RoleRelay && service.Name("", s.Data) == service.Name("", h.App.DataDir())
}

// runsProgram reports whether an installed service runs a handler or a passphrase command.
func (h *Host) runsProgram(s service.Service, d service.Definition) bool {
	if d.RunsProgram() {
		return true
	}

	usesConfiguredSource := !d.HasOwnSource() && h.inDataDir(s)
	return usesConfiguredSource && len(h.App.ConfiguredSource(s.Identity).Command) > 0
}

// Installed returns the installed services of an identity, and the user's relays. The identity
// may be "". It runs no program.
func (h *Host) Installed(identity string) []service.Service {
	var found []service.Service
	for _, s := range h.user().Services() {
		belongsToIdentity := s.Identity == identity && h.inDataDir(s)
		if belongsToIdentity || s.Role == service.RoleRelay {
			found = append(found, s)
		}
	}

	// The list above can miss a file that was edited, so look up the usual paths too.
	for _, role := range []service.Role{service.RoleListener, service.RoleAPI, service.RoleWeb} {
		s := h.Service(role, identity)
		samePath := func(other service.Service) bool { return other.Path() == s.Path() }
		if service.Installed(s) && !slices.ContainsFunc(found, samePath) {
			found = append(found, s)
		}
	}
	return found
}

// Findings reports each service of [Host.Installed] that is not running, runs an
// outdated binary or is installed wrongly.
func (h *Host) Findings(ctx context.Context, identity string) (findings []ServiceWarning) {
	for _, s := range h.Installed(identity) {
		r := h.stateOf(ctx, s)
		if r.Problem != nil {
			findings = append(findings, ServiceWarning{Problem: *r.Problem, Advice: h.repairAdvice(s)})
		}
		findings = append(findings, r.Warnings...)
	}
	return findings
}

// repairAdvice says what to do about a service that is not running.
func (h *Host) repairAdvice(s service.Service) string {
	advice := "see why: " + s.Logs() + "; then start it: " + s.Restart()
	if s.ByHand {
		return advice
	}
	return advice + "; or remove it: " + h.serviceCommand(s, "uninstall")
}

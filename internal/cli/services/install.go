package services

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
)

// NewListener describes a listener that uses the identity, configuration, network and
// passphrase source of this command. handler is the program that it will run, or nil.
func (h *Host) NewListener(id *app.Identity, handler []string) (l service.Listener, err error) {
	if h.App.Options.Passphrase.FD != nil {
		return l, apperr.Usagef("a unit cannot use --passphrase-fd; use --passphrase-file or --passphrase-command")
	}
	absolute := func(path string) string {
		abs, failed := filepath.Abs(path)
		if failed != nil {
			err = apperr.Usagef("the current folder: %v", failed)
		}
		return abs
	}
	l = service.Listener{Identity: id.Name}
	if l.Program, err = Program(); err != nil {
		return l, err
	}
	if l.Env, err = h.NetworkVariables("the unit omits"); err != nil {
		return l, err
	}
	if dir := h.App.ConfigDir(); dir != filepath.Join(app.AccountHome(), ".config") {
		l.Env = append(l.Env, "XDG_CONFIG_HOME="+dir)
	}
	l.Global = selector(absolute(h.App.DataDir()), id.Name)
	if h.App.Options.ConfigFile != "" {
		l.Global = append(l.Global, "--config", absolute(h.App.Options.ConfigFile))
	}
	if h.App.Options.Relay != "" {
		l.Global = append(l.Global, "--relay", h.App.Options.Relay)
	}
	if h.App.Options.AllowLoopback {
		l.Global = append(l.Global, "--allow-loopback")
	}
	switch p := h.App.Options.Passphrase; {
	case p.File != "":
		l.PassphraseFile = absolute(p.File)
	case p.Shell != "":
		l.Global = append(l.Global, "--passphrase-command", p.Shell)
	}
	l.RunsProgram = len(handler) > 0 || h.App.Options.Passphrase.Shell != "" || !h.App.Options.Passphrase.Given() && len(h.App.ConfiguredSource(id.Name).Command) > 0
	if l.RunsProgram {
		l.Dir = absolute(".") // the program's arguments may be relative paths
		l.Env, l.Umask = append(l.Env, h.programVariables()...), currentUmask()
	}
	return l, err
}

// selector returns the flags by which a service names its identity.
func selector(dataDir, identity string) []string {
	return []string{"--home", dataDir, "--as", identity}
}

// programVariables returns this command's values of [service.ProgramVariables].
func (h *Host) programVariables() (variables []string) {
	for _, name := range service.ProgramVariables() {
		if value := h.Getenv(name); value != "" {
			variables = append(variables, name+"="+value)
		}
	}
	return variables
}

// currentUmask returns the umask of this process, or nil if it is unknown. It asks a
// shell, because umask(2) can read the mask only by changing it for all threads.
func currentUmask() *int {
	out, _ := exec.Command("/bin/sh", "-c", "umask").Output() // no output does not parse
	mask, err := strconv.ParseUint(strings.TrimSpace(string(out)), 8, 9)
	if err != nil {
		return nil
	}
	return new(int(mask))
}

// user returns the account whose services this command manages.
func (h *Host) user() service.User {
	home := h.Getenv("HOME")
	if !filepath.IsAbs(home) {
		home = app.AccountHome()
	}
	return service.User{Home: home, ConfigDir: h.App.ConfigDir(), Env: h.Environ()}
}

// Service returns one of an identity's services.
func (h *Host) Service(role service.Role, identity string) service.Service {
	return h.user().Service(role, identity, h.App.DataDir())
}

// Relay returns the user's service for the relay in a folder.
func (h *Host) Relay(data string) service.Service {
	return h.user().Service(service.RoleRelay, "", data)
}

// Cron returns the source of an identity's crontab entries.
func (h *Host) Cron(identity string) service.Cron {
	return service.Cron{Script: filepath.Join(h.App.ConfigDir(), "ace", "cron", service.Name(identity, h.App.DataDir())+".sh")}
}

// InstallListener installs and starts a listener. Without a service manager it starts
// nothing, and the result has a line for cron.
func (h *Host) InstallListener(ctx context.Context, id *app.Identity, l service.Listener) (ServiceResult, error) {
	if err := h.checkUnattended(ctx, id); err != nil {
		return ServiceResult{}, err
	}
	if err := h.checkServicePassphrase(ctx, id); err != nil {
		return ServiceResult{}, err
	}
	s := h.Service(service.RoleListener, id.Name)
	if !h.managerAnswers(ctx, s) {
		return h.installCron(ctx, s, l)
	}
	if err := h.install(ctx, s, l); err != nil {
		return ServiceResult{}, err
	}
	return h.ListenerState(ctx, id.Name), nil
}

func (h *Host) managerAnswers(ctx context.Context, m service.Manager) bool {
	ctx, cancel := h.App.Deadline(ctx)
	defer cancel()
	return m.Available(ctx)
}

// install defines and starts one of an identity's services.
func (h *Host) install(ctx context.Context, s service.Service, l service.Listener) error {
	text, err := s.ListenerText(l)
	if err != nil {
		return err
	}
	if err := h.Review(ctx, s, text); err != nil {
		return err
	}
	ctx, cancel := h.App.Deadline(ctx)
	defer cancel()
	before, err := s.State(ctx)
	if err != nil {
		return ManagerError(err, "run the command again")
	}
	return h.Apply(ctx, Change{Service: s, Before: before, Text: text})
}

func (h *Host) installCron(ctx context.Context, s service.Service, l service.Listener) (ServiceResult, error) {
	if err := checkNotListening(s); err != nil {
		return ServiceResult{}, err
	}
	cron := h.Cron(s.Identity)
	if cron.HasHandler() && len(l.Handler) == 0 {
		if err := h.confirmNoHandler(ctx, "in "+cron.Script); err != nil {
			return ServiceResult{}, err
		}
	}
	line, err := cron.Prepare(l)
	return ServiceResult{Identity: s.Identity, Cron: &line}, err
}

// checkServicePassphrase fails unless the source that a service would use opens the keys.
func (h *Host) checkServicePassphrase(ctx context.Context, id *app.Identity) error {
	if encrypted, err := id.Store.Encrypted(); err != nil || !encrypted {
		return err
	}
	source := h.App.Options.Passphrase
	if !source.Given() {
		source = h.App.ConfiguredSource(id.Name)
	}
	pass, err := source.Read(ctx, h.App.Options.Process)
	if err != nil || pass == nil { // without a source, the service waits for ace unlock
		return err
	}
	defer clear(pass)
	keys, err := id.Store.Unlock(pass, h.App.Now())
	if err != nil {
		return h.App.WrongPassphrase(id, err, pass)
	}
	keys.Destroy()
	return nil
}

// UninstallListener stops and removes an identity's service, also if only its file is gone,
// and removes its entries from the user's crontab.
// It fails, and changes nothing, if the service may be running and cannot be stopped.
func (h *Host) UninstallListener(ctx context.Context, identity string) error {
	m := h.Service(service.RoleListener, identity)
	state, err := m.State(ctx)
	if err != nil {
		if err := checkNotListening(m); err != nil {
			return err
		}
	}
	dataDir, _ := filepath.Abs(h.App.DataDir()) // NewListener reports a failure
	removed, err := h.Cron(identity).Uninstall(ctx, selector(dataDir, identity))
	if err != nil {
		return ManagerError(err, "remove the line of "+identity+" with crontab -e, then run the command again")
	}
	if removed > 0 {
		h.App.Say("removed %s from your crontab", view.Count(removed, "line"))
	}
	if !service.Installed(m) && state.Phase == service.Stopped {
		return nil
	}
	if err := m.Uninstall(ctx); err != nil {
		return ManagerError(err, "run the command again")
	}
	return nil
}

// checkNotListening fails if the service of a manager that does not answer may be running.
func checkNotListening(m service.Service) error {
	holder := m.Listener()
	if holder == nil || !service.Installed(m) {
		return nil
	}
	return ManagerError(fmt.Errorf("%s does not answer in this session, so the listener (pid %d) cannot be stopped", m.Kind(), holder.PID),
		"run the command in a login session of this user, without su or sudo; if you started that listener yourself, stop it first")
}

// ManagerError gives a failure of the service manager's program a status and a hint.
func ManagerError(err error, hint string) error {
	if apperr.ExitOf(err) != apperr.ExitBug {
		return err
	}
	return apperr.SetHint(&apperr.StatusError{Status: apperr.ExitLocal, Code: apperr.ServiceFailed, Err: err}, "%s", hint)
}

// checkUnattended fails if a service could not receive for the identity.
func (h *Host) checkUnattended(ctx context.Context, id *app.Identity) error {
	if relay, err := h.App.HomeRelay(id); err != nil {
		return err
	} else if relay == "" && !h.App.Config().MeshOf(id.Name).On() {
		return h.App.ErrNoRelay(id)
	}
	sealed, err := id.Store.Encrypted()
	if file := h.App.Options.Passphrase.File; err == nil && file != "" {
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
			return apperr.Usagef("--passphrase-file must be a regular file that the service can read at each start: %s", file)
		}
		if err := ownerfile.CheckRead(file); err != nil {
			return err
		}
	}
	s := h.App.ConfiguredSource(id.Name)
	if err != nil || !sealed || h.App.Options.Passphrase.Given() || s.Entry != "" || s.Given() || len(s.Command) > 0 {
		return err
	}
	if unlock.Check() == nil && h.managerAnswers(ctx, h.Service(service.RoleListener, id.Name)) {
		return nil // the service waits for ace unlock, which cron cannot do
	}
	return apperr.SetHint(apperr.Usagef("the keys of %s need a passphrase, and a service cannot ask for it", id.Name),
		"store it in your keyring with %s, or pass --passphrase-file or --passphrase-command", h.App.CommandLine(id.Name, "identity passphrase --keyring"))
}

// OfferListener asks a person whether to receive in the background, and installs the
// service with notifications. It does nothing without a terminal, with --yes or --json, or
// if the service is installed. A failure is a warning. The caller must not be receiving as
// a listener.
func (h *Host) OfferListener(ctx context.Context, id *app.Identity) {
	m := h.Service(service.RoleListener, id.Name)
	if !h.MayOffer || service.Installed(m) {
		return
	}
	later := "to receive in the background later: " + h.App.CommandLine(id.Name, "service install --notify")
	l, err := h.NewListener(id, nil)
	if err != nil || h.checkUnattended(ctx, id) != nil || !m.Available(ctx) ||
		h.Confirm(ctx, "Receive messages in the background, with desktop notifications?") != nil {
		h.App.Say("%s", later)
		return
	}
	l.Options = []string{"--notify"}
	r, err := h.InstallListener(ctx, id, l)
	if err != nil {
		h.App.Warn("the background service did not start: %v; see %s", err, m.Logs())
		return
	}
	for _, w := range r.Warnings {
		h.App.Warn("%s", w)
	}
	h.App.Say("receiving in the background; to stop: %s", h.App.CommandLine(id.Name, "service uninstall"))
}

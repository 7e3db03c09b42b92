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

// loginSessionHint is the hint for a service manager that does not answer.
const loginSessionHint = "run the command in a login session of this user, without su or sudo"

// NewListener describes a listener that uses the identity, configuration, network and
// passphrase source of this command. handler is the program that it will run, or nil.
func (h *Host) NewListener(id *app.Identity, handler []string) (service.Listener, error) {
	passphrase := h.App.Options.Passphrase
	if passphrase.FD != nil {
		return service.Listener{},
			apperr.Usagef("a unit cannot use --passphrase-fd; use --passphrase-file or --passphrase-command")
	}

	program, err := Program()
	if err != nil {
		return service.Listener{}, err
	}

	env, err := h.NetworkVariables("the unit omits")
	if err != nil {
		return service.Listener{}, err
	}
	if dir := h.App.ConfigDir(); dir != filepath.Join(app.AccountHome(), ".config") {
		env = append(env, "XDG_CONFIG_HOME="+dir)
	}

	flags, err := h.globalFlags(id.Name)
	if err != nil {
		return service.Listener{}, err
	}

	l := service.Listener{Identity: id.Name, Program: program, Env: env, Global: flags}
	switch {
	case passphrase.File != "":
		l.PassphraseFile, err = absolute(passphrase.File)
		if err != nil {
			return service.Listener{}, err
		}
	case passphrase.Shell != "":
		l.Global = append(l.Global, "--passphrase-command", passphrase.Shell)
	}

	l.RunsProgram = len(handler) > 0 || h.usesPassphraseCommand(id.Name)
	if l.RunsProgram {
		l.Dir, err = absolute(".") // the program's arguments may be relative paths
		if err != nil {
			return service.Listener{}, err
		}
		l.Env = append(l.Env, h.programVariables()...)
		l.Umask = currentUmask()
	}
	return l, nil
}

// globalFlags returns the flags that give a service the identity, configuration and relay of
// this command.
func (h *Host) globalFlags(identity string) ([]string, error) {
	dataDir, err := absolute(h.App.DataDir())
	if err != nil {
		return nil, err
	}
	flags := selector(dataDir, identity)

	options := &h.App.Options
	if options.ConfigFile != "" {
		file, err := absolute(options.ConfigFile)
		if err != nil {
			return nil, err
		}
		flags = append(flags, "--config", file)
	}
	if options.Relay != "" {
		flags = append(flags, "--relay", options.Relay)
	}
	if options.AllowLoopback {
		flags = append(flags, "--allow-loopback")
	}
	return flags, nil
}

// absolute is [filepath.Abs] with an error for the user.
func absolute(path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", apperr.Usagef("the current folder: %v", err)
	}
	return abs, nil
}

// usesPassphraseCommand reports whether this command gets the passphrase from a program.
func (h *Host) usesPassphraseCommand(identity string) bool {
	flags := h.App.Options.Passphrase
	if flags.Shell != "" {
		return true
	}
	return !flags.Given() && len(h.App.ConfiguredSource(identity).Command) > 0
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
	out, err := exec.Command("/bin/sh", "-c", "umask").Output()
	if err != nil {
		return nil
	}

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
	name := service.Name(identity, h.App.DataDir())
	return service.Cron{Script: filepath.Join(h.App.ConfigDir(), "ace", "cron", name+".sh")}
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

	// The timeout starts after the review, which may wait for a person.
	ctx, cancel := h.App.Deadline(ctx)
	defer cancel()

	before, err := s.State(ctx)
	if err != nil {
		return ManagerError(err, "run the command again")
	}
	return h.Apply(ctx, Change{Service: s, Before: before, Text: text})
}

// installCron prepares the crontab line that replaces a listener's service.
func (h *Host) installCron(ctx context.Context, s service.Service, l service.Listener) (ServiceResult, error) {
	if err := checkNotListening(s); err != nil {
		return ServiceResult{}, err
	}

	cron := h.Cron(s.Identity)
	losesHandler := cron.HasHandler() && len(l.Handler) == 0
	if losesHandler {
		if err := h.confirmNoHandler(ctx, "in "+cron.Script); err != nil {
			return ServiceResult{}, err
		}
	}

	line, err := cron.Prepare(l)
	if err != nil {
		return ServiceResult{}, err
	}
	return ServiceResult{Identity: s.Identity, Cron: &line}, nil
}

// checkServicePassphrase fails unless the source that a service would use opens the keys.
func (h *Host) checkServicePassphrase(ctx context.Context, id *app.Identity) error {
	encrypted, err := id.Store.Encrypted()
	if err != nil {
		return err
	}
	if !encrypted {
		return nil
	}

	source := h.App.Options.Passphrase
	if !source.Given() {
		source = h.App.ConfiguredSource(id.Name)
	}
	passphrase, err := source.Read(ctx, h.App.Options.Process)
	if err != nil {
		return err
	}
	if passphrase == nil {
		return nil // without a source, the service waits for ace unlock
	}
	defer clear(passphrase)

	keys, err := id.Store.Unlock(passphrase, h.App.Now())
	if err != nil {
		return h.App.WrongPassphrase(id, err, passphrase)
	}
	keys.Destroy()
	return nil
}

// UninstallListener stops and removes an identity's listener, even if the service's file is
// already gone. It also removes the identity's entries from the user's crontab. It fails, and
// changes nothing, if the service may be running and cannot be stopped.
func (h *Host) UninstallListener(ctx context.Context, identity string) error {
	s := h.Service(service.RoleListener, identity)
	state, err := s.State(ctx)
	if err != nil {
		// The manager need not answer unless there is a process to stop.
		if err := checkNotListening(s); err != nil {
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

	if isAbsent(s, state) {
		return nil
	}
	if err := s.Uninstall(ctx); err != nil {
		return ManagerError(err, "run the command again")
	}
	return nil
}

// isAbsent reports whether a service has neither a file nor a known process.
func isAbsent(s service.Service, state service.State) bool {
	return !service.Installed(s) && state.Phase == service.Stopped
}

// checkNotListening fails if the service of a manager that does not answer may be running.
func checkNotListening(s service.Service) error {
	holder := s.Listener()
	if holder == nil || !service.Installed(s) {
		return nil
	}

	cause := fmt.Errorf("%s does not answer in this session, so the listener (pid %d) cannot be stopped",
		s.Kind(), holder.PID)
	return ManagerError(cause, loginSessionHint+"; if you started that listener yourself, stop it first")
}

// ManagerError gives a failure of systemd or launchd an exit status and a hint. It does not
// change an error that already has a status.
func ManagerError(err error, hint string) error {
	if apperr.ExitOf(err) != apperr.ExitBug {
		return err
	}

	failure := &apperr.StatusError{Status: apperr.ExitLocal, Code: apperr.ServiceFailed, Err: err}
	return apperr.SetHint(failure, "%s", hint)
}

// checkUnattended fails if a service could not receive for the identity.
func (h *Host) checkUnattended(ctx context.Context, id *app.Identity) error {
	relay, err := h.App.HomeRelay(id)
	if err != nil {
		return err
	}
	if relay == "" && !h.App.Config().MeshOf(id.Name).On() {
		return h.App.ErrNoRelay(id)
	}

	encrypted, err := id.Store.Encrypted()
	if err != nil {
		return err
	}
	flags := h.App.Options.Passphrase
	if flags.File != "" {
		if err := checkPassphraseFile(flags.File); err != nil {
			return err
		}
	}

	configured := h.App.ConfiguredSource(id.Name)
	hasSource := flags.Given() || configured.Entry != "" || configured.Given() || len(configured.Command) > 0
	if !encrypted || hasSource {
		return nil
	}

	// A service can wait for ace unlock, but a cron job cannot.
	canAwaitUnlock := unlock.Check() == nil && h.managerAnswers(ctx, h.Service(service.RoleListener, id.Name))
	if canAwaitUnlock {
		return nil
	}
	return apperr.SetHint(apperr.Usagef("the keys of %s need a passphrase, and a service cannot ask for it", id.Name),
		"store it in your keyring with %s, or pass --passphrase-file or --passphrase-command",
		h.App.CommandLine(id.Name, "identity passphrase --keyring"))
}

func checkPassphraseFile(file string) error {
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() {
		return apperr.Usagef("--passphrase-file must be a regular file that the service can read at each start: %s", file)
	}
	return ownerfile.CheckRead(file)
}

// OfferListener asks a person whether to receive in the background, and installs the listener
// with notifications. It does nothing unless [Host.MayOffer] is set and the service is missing.
// A failure is only a warning. The caller must not be receiving as a listener.
func (h *Host) OfferListener(ctx context.Context, id *app.Identity) {
	s := h.Service(service.RoleListener, id.Name)
	if !h.MayOffer || service.Installed(s) {
		return
	}

	l, accepted := h.proposeListener(ctx, id, s)
	if !accepted {
		h.App.Say("to receive in the background later: %s", h.App.CommandLine(id.Name, "service install --notify"))
		return
	}

	l.Options = []string{"--notify"}
	result, err := h.InstallListener(ctx, id, l)
	if err != nil {
		h.App.Warn("the background service did not start: %v; see %s", err, s.Logs())
		return
	}

	for _, warning := range result.Warnings {
		h.App.Warn("%s", warning)
	}
	h.App.Say("receiving in the background; to stop: %s", h.App.CommandLine(id.Name, "service uninstall"))
}

// proposeListener returns a listener and whether the user wants it. It asks only if the
// listener could run as a service.
func (h *Host) proposeListener(ctx context.Context, id *app.Identity, s service.Service) (service.Listener, bool) {
	l, err := h.NewListener(id, nil)
	if err != nil {
		return l, false
	}
	if err := h.checkUnattended(ctx, id); err != nil {
		return l, false
	}
	if !s.Available(ctx) {
		return l, false
	}

	err = h.Confirm(ctx, "Receive messages in the background, with desktop notifications?")
	return l, err == nil
}

package mcpcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/internal/mcp/clientconfig"
)

// launchOf returns how a client starts a command of ace that works like this one. Clients
// start it in another folder and with few environment variables, so every path is
// absolute and every variable that matters is repeated.
func launchOf(a *command.Invocation, words []string, flags ...string) (l clientconfig.Launch, err error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return l, err
	}
	if l.Command, err = services.Program(); err != nil {
		return l, err
	}
	if strings.Contains(l.Command, "/go-build") {
		a.Warn("go run keeps %s only temporarily; install ace and run this command again", l.Command)
	}
	l.Args = slices.Concat(words, []string{"--as", id.Name, "--home", absolute(a.DataDir())}, flags)
	if file := a.Options.ConfigFile; file != "" {
		l.Args = append(l.Args, "--config", absolute(file))
	}
	if a.Options.Relay != "" {
		l.Args = append(l.Args, "--relay", a.Options.Relay)
	}
	if a.Options.AllowLoopback {
		l.Args = append(l.Args, "--allow-loopback")
	}
	// Without the variable, the server could miss the configuration that has the policy.
	l.Env = map[string]string{"XDG_CONFIG_HOME": absolute(a.ConfigDir())}
	if id.Settings.FollowDev || a.Options.Relay == app.RelayDev {
		copyVariables(a, l.Env, "XDG_RUNTIME_DIR", "TMPDIR") // see devrelay.DirOf
	}
	network, err := a.Services().NetworkVariables("the settings omit")
	if err != nil {
		return l, err
	}
	for _, variable := range network {
		name, value, _ := strings.Cut(variable, "=")
		l.Env[name] = value
	}
	if encrypted, _ := id.Store.Encrypted(); encrypted { // ace mcp reports unreadable keys
		err = addPassphraseSource(a, id, &l)
	}
	return l, err
}

// addPassphraseSource passes on where the passphrase comes from, never the passphrase.
func addPassphraseSource(a *command.Invocation, id *app.Identity, l *clientconfig.Launch) error {
	given, configured := a.Options.Passphrase, a.ConfiguredSource(id.Name)
	switch {
	case given.FD != nil:
		return apperr.SetHint(apperr.Usagef("a client cannot pass a file descriptor"), "use --passphrase-file or --passphrase-command, or run ace identity passphrase --keyring")
	case given.File != "":
		path, err := a.Path(given.File)
		l.Args = append(l.Args, "--passphrase-file", absolute(path))
		return err
	case given.Shell != "":
		dir, err := os.Getwd()
		l.Args = append(l.Args, "--passphrase-command", "cd "+view.ShellQuote(dir)+" || exit; "+given.Shell)
		copyCommandVariables(a, l.Env)
		return fault.Wrap(fault.StorageFailed, err)
	case configured.Entry != "":
		copyVariables(a, l.Env, "DBUS_SESSION_BUS_ADDRESS")
	case configured.File != "":
		if path, err := a.Path(configured.File); err == nil && !filepath.IsAbs(path) {
			l.Args = append(l.Args, "--passphrase-file", absolute(path))
		}
	case len(configured.Command) > 0:
		copyCommandVariables(a, l.Env)
	default:
		a.Warn("a client cannot type the passphrase of %s; run ace identity passphrase --keyring, or set a passphrase source, and then run this command again", id.Name)
	}
	return nil
}

// copyCommandVariables copies what common password managers need to find their data.
// None of these variables holds a secret.
func copyCommandVariables(a *command.Invocation, env map[string]string) {
	copyVariables(a, env, "PATH", "XDG_DATA_HOME", "XDG_RUNTIME_DIR", "DBUS_SESSION_BUS_ADDRESS", "GNUPGHOME", "PASSWORD_STORE_DIR")
}

func copyVariables(a *command.Invocation, env map[string]string, names ...string) {
	for _, name := range names {
		if value := a.IO.Env(name); value != "" {
			env[name] = value
		}
	}
}

func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

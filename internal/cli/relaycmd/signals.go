package relaycmd

import (
	"context"
	"log/slog"
	"os"
	"syscall"

	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// relayReload applies signals to a running relay. It keeps the initial and the
// current configuration.
type relayReload struct {
	app              *command.Invocation
	settings         *relaySettings
	server           *relaysvc.Server
	started, current *relayconf.Loaded
	level            *slog.LevelVar
	usual            slog.Level // the log level while debug logging is off
	log              *slog.Logger
}

// subscribe delivers the reload signals until stop is called. A development
// relay does not subscribe to SIGHUP, so that it exits with its terminal.
func (r *relayReload) subscribe() (signals <-chan os.Signal, stop func()) {
	switch {
	case r.app.IO.NotifyReload == nil:
		return nil, func() {}
	case r.settings.dev:
		return r.app.IO.NotifyReload(syscall.SIGUSR1)
	}
	return r.app.IO.NotifyReload(syscall.SIGHUP, syscall.SIGUSR1)
}

// watch handles signals until ctx is cancelled. SIGHUP reloads the configuration
// and the certificate. SIGUSR1 toggles debug logging.
func (r *relayReload) watch(ctx context.Context, signals <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-signals:
			if s == syscall.SIGUSR1 {
				r.toggleDebug()
			} else {
				r.reload()
			}
		}
	}
}

func (r *relayReload) toggleDebug() {
	level := slog.LevelDebug
	if r.level.Level() == slog.LevelDebug {
		if level = r.usual; level == slog.LevelDebug {
			level = slog.LevelInfo
		}
	}
	r.level.Set(level)
	r.log.Log(context.Background(), level, "log level changed", "level", level.String())
}

// reload applies the settings that can change without a restart. An invalid
// configuration changes nothing.
func (r *relayReload) reload() {
	next, problems := r.settings.load(r.app)
	for _, p := range problems {
		r.log.Error("reload failed; keeping the current configuration", "problem", p.String())
	}
	if len(problems) > 0 {
		return
	}
	if err := r.server.Reload(next.Limits); err != nil {
		// The server has logged the cause and has applied the new limits.
		r.log.Warn("the certificate was not reloaded")
	}
	if c := next.Config(); c.Closed || c.Reopen {
		r.server.SetClosed(c.Closed)
	}
	live, _ := relayconf.Changes(r.current, next)
	_, restart := relayconf.Changes(r.started, next)
	if r.current.LogLevel != next.LogLevel {
		r.usual = next.LogLevel
		r.level.Set(r.usual)
	}
	r.current = next
	r.log.Warn("configuration reloaded", "changed", live, "need_restart", restart)
}

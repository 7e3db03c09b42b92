package service

import (
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/internal/app/view"
)

// systemd manages a user unit.
type systemd struct {
	User
	unit string
}

func (s systemd) Kind() string { return "systemd" }

func (s systemd) Path() string { return filepath.Join(s.ConfigDir, "systemd", "user", s.unit) }

func (s systemd) Logs() string { return "journalctl --user -u " + s.unit }

func (s systemd) Restart() string { return "systemctl --user restart " + s.unit }

func (s systemd) EnableCommand() string {
	return "systemctl --user enable " + view.ShellQuote(s.Path())
}

func (s systemd) StopCommand() string { return "systemctl --user stop " + s.unit }

func (s systemd) PID(ctx context.Context) int {
	out, _ := s.run(ctx, "systemctl", "--user", "show", "--property=MainPID", s.unit) // no output gives 0
	pid, _ := strconv.Atoi(properties(out)["MainPID"])
	return pid
}

func (s systemd) systemctl(ctx context.Context, args ...string) error {
	_, err := s.run(ctx, "systemctl", append([]string{"--user"}, args...)...)
	return err
}

func (s systemd) Available(ctx context.Context) bool {
	return s.systemctl(ctx, "show", "--property=Version") == nil
}

func (s systemd) ListenerText(l Listener) (string, error) { return l.Unit("") }

func (s systemd) Stop(ctx context.Context) error { return s.systemctl(ctx, "stop", s.unit) }

func (s systemd) Start(ctx context.Context) error {
	// The path also works if the manager has another XDG_CONFIG_HOME.
	if err := s.systemctl(ctx, "enable", "--no-reload", s.Path()); err != nil {
		return err
	}
	if err := s.systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	_ = s.systemctl(ctx, "reset-failed", s.unit) // lifts the start limit; fails unless the unit is loaded
	return s.systemctl(ctx, "restart", s.unit)
}

func (s systemd) Reload(ctx context.Context, to State) error {
	if err := s.systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	_ = s.systemctl(ctx, "reset-failed", s.unit) // lifts the start limit; fails unless the unit is loaded
	verb := "restart"
	if to.Phase == Stopped {
		verb = "stop"
	}
	err := s.systemctl(ctx, verb, s.unit)
	if to.Disabled {
		err = errors.Join(err, s.systemctl(ctx, "disable", s.unit))
	}
	return err
}

func (s systemd) State(ctx context.Context) (State, error) {
	out, err := s.run(ctx, "systemctl", "--user", "show", "--property=ActiveState,SubState,ExecMainCode,ExecMainStatus,ExecMainStartTimestamp,StatusText", s.unit)
	if err != nil {
		return State{}, err
	}
	state := systemdState(out)
	// The property UnitFileState is cached, whereas is-enabled reads the links.
	state.Disabled = s.systemctl(ctx, "is-enabled", s.unit) != nil && ctx.Err() == nil
	return state, nil
}

// systemdState reads the output of systemctl show.
func systemdState(text string) (s State) {
	p := properties(text)
	switch {
	case p["ActiveState"] == "active":
		s.Phase, s.Locked = Running, p["StatusText"] == LockedStatus
		s.Since = unixTime("Mon 2006-01-02 15:04:05 UTC", p["ExecMainStartTimestamp"])
	case strings.HasPrefix(p["SubState"], "auto-restart"):
		s.Phase = Restarting
	case p["ActiveState"] == "activating":
		s.Phase = Starting
	}
	const exited = "1" // CLD_EXITED
	switch status := p["ExecMainStatus"]; {
	case status == "" || status == "0":
	case p["ExecMainCode"] == exited:
		s.LastExit = "exit status " + status
	default:
		s.LastExit = "signal " + status
	}
	return s
}

func (s systemd) Uninstall(ctx context.Context) error {
	if !s.Available(ctx) {
		return errors.Join(remove(filepath.Join(filepath.Dir(s.Path()), "default.target.wants", s.unit)), remove(s.Path()))
	}
	// Stopping fails for a unit that was never loaded.
	if err := s.systemctl(ctx, "stop", s.unit); err != nil {
		if state, unknown := s.State(ctx); unknown != nil || state.Phase != Stopped {
			return err
		}
	}
	_ = s.systemctl(ctx, "disable", s.unit) // fails likewise, and a link without its unit starts nothing
	if err := remove(s.Path()); err != nil {
		return err
	}
	_ = s.systemctl(ctx, "reset-failed", s.unit) // fails unless the unit has failed
	return s.systemctl(ctx, "daemon-reload")
}

// unixTime parses a time in UTC, and returns 0 if it has another layout.
func unixTime(layout, text string) int64 {
	t, err := time.Parse(layout, strings.TrimSpace(text))
	if err != nil {
		return 0
	}
	return t.Unix()
}

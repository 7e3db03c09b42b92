package service

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Manager is the service manager of the current user, for one service.
type Manager interface {
	// Kind returns "systemd" or "launchd".
	Kind() string
	// Path returns the file that defines the service.
	Path() string
	// Logs returns a command that shows the service's output.
	Logs() string
	// Restart returns a command that starts the service again.
	Restart() string
	// EnableCommand returns a command that makes a disabled service start at login.
	EnableCommand() string
	// StopCommand returns a command that stops the service until the next restart or login.
	StopCommand() string
	// PID returns the service's process, or 0 if it has none or the manager does not answer.
	PID(context.Context) int
	// Available reports whether the manager is running for this user.
	Available(context.Context) bool
	// ListenerText returns the definition of a listener or a server, for [Define].
	ListenerText(Listener) (string, error)
	// RelayText returns the definition of a relay, for [Define].
	RelayText(Relay) (string, error)
	// Parse reads a definition of this or an earlier release.
	Parse(text string) Definition
	// renew updates a definition.
	renew(text string, r Renewal) (string, error)
	// StartAtBoot lets the user's services run while the user is not logged in.
	StartAtBoot(context.Context) error
	// Start starts the service with the definition in its file, now and at every login.
	Start(context.Context) error
	// Stop stops the service until the next Start or login.
	Stop(context.Context) error
	// Reload loads the definition that is in the file, and returns to an earlier state.
	Reload(context.Context, State) error
	// State returns what the service is doing. It fails if the manager does not answer.
	State(context.Context) (State, error)
	// Uninstall stops the service and removes its definition. It also works while the
	// manager is not available.
	Uninstall(context.Context) error
}

// State is what a manager reports about a service.
type State struct {
	Phase Phase
	// LastExit describes how the last process ended, as in "exit status 32", or is "".
	LastExit string
	// Disabled means that the service does not start at the next login.
	Disabled bool
	// Locked means that the process runs, but receives nothing until ace unlock.
	Locked bool
	// Since is when the running process started, in Unix seconds, or 0 if that is unknown.
	Since int64
}

// LockedStatus is the status text by which a listener tells systemd that it is [State.Locked].
const LockedStatus = "waiting for ace unlock"

// Phase is the part of its life cycle that a service is in.
type Phase int

// The phases of a service.
const (
	Stopped    Phase = iota // it does not start again by itself
	Starting                // its process has not reported that it is ready
	Running                 // its process runs
	Restarting              // its process has ended, and the manager will start another
)

// Problem describes a service that is not running, and is "" for one that is.
func (s State) Problem(r Role) string {
	after := ""
	if s.LastExit != "" {
		after = " after " + s.LastExit
	}
	switch {
	case s.Phase == Running:
		return ""
	case s.Phase == Starting && r == RoleRelay:
		return r.Title() + " is still starting"
	case s.Phase == Starting:
		return r.Title() + " is still starting, and may be waiting for its passphrase"
	case s.Phase == Restarting:
		return r.Title() + " is waiting to restart" + after
	}
	return r.Title() + " has stopped" + after
}

// properties returns the first value of each name in lines of the form NAME=VALUE.
func properties(text string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(line, "=")
		name = strings.TrimSpace(name)
		if _, seen := values[name]; ok && !seen {
			values[name] = termtext.Line(strings.TrimSpace(value))
		}
	}
	return values
}

// User describes the account that owns a service.
type User struct {
	Home, ConfigDir string
	Env             []string // the environment of systemctl and launchctl
}

// find returns this platform's manager for the service with the given name. The name must
// be safe as a file name.
func (u User) find(name string) Manager {
	if runtime.GOOS == "darwin" {
		return launchd{u, name}
	}
	return systemd{u, name + ".service"}
}

// Installed reports whether the service is defined.
func Installed(m Manager) bool {
	_, err := os.Stat(m.Path())
	return err == nil
}

// Define writes the definition of a service, which [Manager.Start] then starts.
func Define(m Manager, text string) error { return writeDefinition(m.Path(), text) }

// Snapshot is a service's definition and state before a change.
type Snapshot struct {
	manager    Manager
	state      State
	definition []byte // nil if the service was not installed
}

// Save records the definition of a service that is in the given state.
func Save(m Manager, state State) Snapshot {
	definition, _ := os.ReadFile(m.Path()) // an unreadable file cannot be restored
	return Snapshot{m, state, definition}
}

// Installed reports whether the service was defined at the time of the snapshot.
func (s Snapshot) Installed() bool { return s.definition != nil }

// Restore returns the service to the snapshot, and reports whether it tried. It does
// nothing if the service was not installed or its definition is unchanged.
func (s Snapshot) Restore(ctx context.Context) (tried bool, err error) {
	current, _ := os.ReadFile(s.manager.Path()) // an unreadable file counts as changed
	if s.definition == nil || bytes.Equal(current, s.definition) {
		return false, nil
	}
	if err := writeDefinition(s.manager.Path(), string(s.definition)); err != nil {
		return true, err
	}
	return true, s.manager.Reload(ctx, s.state)
}

// representable reports whether an argument has no control characters other than line
// breaks and tabs, which units and agents can escape.
func representable(word string) bool {
	word = strings.NewReplacer("\n", " ", "\r", " ", "\t", " ").Replace(word)
	return word == termtext.Line(word)
}

// run runs a program of the service manager and returns its output.
func (u User) run(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = slices.Concat(u.Env, []string{"TZ=UTC", "LC_TIME=C"}) // for the times in the output
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return "", fmt.Errorf("%s %s did not finish in time", program, strings.Join(args, " "))
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, termtext.Line(strings.Join(strings.Fields(string(out)), " ")))
	}
	return string(out), nil
}

// writeDefinition writes a file that only its owner can read, because a passphrase
// command or a webhook URL may be private.
func writeDefinition(path, text string) error {
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	return fault.Wrap(fault.StorageFailed, err)
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return nil
}

package service

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// unloadPoll is how often Stop checks whether an agent has exited.
const unloadPoll = 200 * time.Millisecond

// launchd manages an agent in the user's login session.
type launchd struct {
	User
	label string
}

func (d launchd) Kind() string { return "launchd" }

func (d launchd) Path() string {
	return filepath.Join(d.Home, "Library", "LaunchAgents", d.label+".plist")
}

func (d launchd) logPath() string { return filepath.Join(d.Home, "Library", "Logs", d.label+".log") }

func (d launchd) Logs() string { return "tail " + view.ShellQuote(d.logPath()) }

func (d launchd) Restart() string {
	return "launchctl bootstrap " + d.domain() + " " + view.ShellQuote(d.Path()) + " || launchctl kickstart -k " + d.target()
}

func (d launchd) EnableCommand() string { return "launchctl enable " + d.target() }

func (d launchd) StopCommand() string { return "launchctl bootout " + d.target() }

func (d launchd) PID(ctx context.Context) int {
	out, _ := d.run(ctx, "launchctl", "print", d.target()) // no output gives 0
	pid, _ := strconv.Atoi(properties(out)["pid"])
	return pid
}

func (d launchd) domain() string { return fmt.Sprintf("gui/%d", os.Getuid()) }

func (d launchd) target() string { return d.domain() + "/" + d.label }

func (d launchd) launchctl(ctx context.Context, args ...string) error {
	_, err := d.run(ctx, "launchctl", args...)
	return err
}

func (d launchd) Available(ctx context.Context) bool {
	return d.launchctl(ctx, "print", d.domain()) == nil
}

func (d launchd) Reload(ctx context.Context, to State) (err error) {
	if to.Phase == Stopped {
		err = d.Stop(ctx)
	} else {
		err = d.Start(ctx)
	}
	if to.Disabled {
		err = errors.Join(err, d.launchctl(ctx, "disable", d.target()))
	}
	return err
}

func (d launchd) Start(ctx context.Context) error {
	if err := d.Stop(ctx); err != nil {
		return err
	}
	if err := d.launchctl(ctx, "enable", d.target()); err != nil {
		return err
	}
	return d.launchctl(ctx, "bootstrap", d.domain(), d.Path())
}

func (d launchd) State(ctx context.Context) (State, error) {
	overrides, _ := d.run(ctx, "launchctl", "print-disabled", d.domain()) // the calls below report a failure
	override := properties(overrides)[`"`+d.label+`"`]
	disabled := override == "> disabled" || override == "> true" // a line reads "LABEL" => VALUE
	out, err := d.run(ctx, "launchctl", "print", d.target())
	if err != nil { // the agent is not loaded, or launchd does not answer
		return State{Disabled: disabled}, d.launchctl(ctx, "print", d.domain())
	}
	state := launchdState(out)
	state.Disabled = disabled
	if pid := properties(out)["pid"]; pid != "" {
		d.Env = slices.Concat(d.Env, []string{"LC_ALL=C"})
		started, _ := d.run(ctx, "ps", "-o", "lstart=", "-p", pid) // the process may have exited
		state.Since = unixTime(time.ANSIC, started)
	}
	return state, nil
}

// launchdState reads the output of launchctl print for an agent that is loaded, and
// therefore kept alive.
func launchdState(text string) (s State) {
	p := properties(text)
	if code := p["last exit code"]; code != "" && code != "(never exited)" {
		s.LastExit = "exit status " + code
	} else if signal := p["last terminating signal"]; signal != "" {
		s.LastExit = "signal " + signal
	}
	switch {
	case p["state"] == "running":
		s.Phase = Running
	case s.LastExit != "":
		s.Phase = Restarting
	default:
		s.Phase = Starting
	}
	return s
}

func (d launchd) Uninstall(ctx context.Context) error {
	if err := d.Stop(ctx); err != nil {
		return err
	}
	return remove(d.Path())
}

// Stop stops the agent and waits until it is gone. bootout may return earlier, and
// bootstrap then fails.
func (d launchd) Stop(ctx context.Context) error {
	_ = d.launchctl(ctx, "bootout", d.target()) // fails if the agent is not loaded
	for d.launchctl(ctx, "print", d.target()) == nil {
		time.Sleep(unloadPoll)
	}
	return ctx.Err()
}

// ListenerText returns the agent's definition. Only errors go to the log, which launchd does not
// rotate.
func (d launchd) ListenerText(l Listener) (string, error) {
	words := l.command(l.PassphraseFile, l.daemonArgs())
	if l.Dir != "" { // WorkingDirectory has no form that tolerates a missing folder
		words = append([]string{"/bin/sh", "-c", execInFolder, l.Dir}, words...)
	}
	return d.agent(words, l.Env, l.umask(), listenerStopTimeout)
}

// agent returns the definition of an agent that runs words with the given variables.
func (d launchd) agent(words, variables []string, umask int, stopTimeout time.Duration) (string, error) {
	var err error
	element := func(name, text string) string {
		if !representable(text) {
			err = apperr.Usagef("%q contains characters that a launchd agent cannot represent", text)
		}
		return xmlElement(name, text)
	}
	var args, env strings.Builder
	for _, word := range words {
		args.WriteString("\t\t" + element("string", word) + "\n")
	}
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		env.WriteString("\t\t" + element("key", name) + element("string", value) + "\n")
	}
	text := fmt.Sprintf(agentPlist, element("string", d.label), args.String(), env.String(), element("string", d.logPath()), stopTimeout/time.Second, umask)
	return text, err
}

func xmlElement(name, text string) string {
	var escaped strings.Builder
	_ = xml.EscapeText(&escaped, []byte(text)) // a Builder does not fail
	return "<" + name + ">" + escaped.String() + "</" + name + ">"
}

// processType keeps launchd from throttling the CPU and I/O of a service that people and commands
// wait for. The type Adaptive would need XPC (launchd.plist(5)).
const processType = "<key>ProcessType</key><string>Interactive</string>"

// agentPlist is formatted with the label, the arguments, the environment, the log, the seconds
// from SIGTERM to SIGKILL and the umask. KeepAlive cannot select exit statuses (launchd.plist(5)),
// so launchd restarts the agent after every exit, at most once per ThrottleInterval.
const agentPlist = `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
	<key>Label</key>%s
	<key>ProgramArguments</key>
	<array>
%s	</array>
	<key>EnvironmentVariables</key>
	<dict>
%s	</dict>
	<key>StandardErrorPath</key>%s
	` + processType + `
	<key>RunAtLoad</key><true/>
	<key>KeepAlive</key><true/>
	<key>ThrottleInterval</key><integer>60</integer>
	<key>ExitTimeOut</key><integer>%d</integer>
	<key>Umask</key><integer>%d</integer>
</dict>
</plist>
`

package relaycmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/devrelay"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// commandGrace is the time between SIGTERM and SIGKILL for the --exec command.
const commandGrace = 10 * time.Second

// takeCommand stores the arguments after "--" as the --exec command and checks
// that the program exists.
func (o *devOptions) takeCommand(args []string, dash int) error {
	const example = "for example: ace relay serve --dev --exec -- npm test"
	switch {
	case len(args) > 0 && dash != 0:
		err := apperr.Usagef("unexpected argument %q", args[0])
		if o.exec {
			return apperr.SetHint(err, "put -- before the command; %s", example)
		}
		return err
	case len(args) > 0 && !o.exec:
		return apperr.SetHint(apperr.Usagef("cannot run a command without --exec"), "%s", example)
	case len(args) == 0 && o.exec:
		return apperr.SetHint(apperr.Usagef("--exec needs a command"), "%s", example)
	case len(args) == 0:
		return nil
	}
	if _, err := exec.LookPath(args[0]); err != nil {
		return apperr.Usagef("--exec: %v", err)
	}
	o.command = args
	return nil
}

// runCommand runs the --exec command and returns its exit status as an error.
// Cancelling ctx terminates the command.
func (d *devRun) runCommand(ctx context.Context) error {
	words := d.o.command
	c := exec.CommandContext(ctx, words[0], words[1:]...)
	c.Stdin, c.Stdout, c.Stderr = d.IO.In, unwatched(d.IO.Out), d.IO.Err
	c.Env = append(os.Environ(), "ACE_RELAY="+d.ready.URL, command.EnvName("allow-loopback")+"=1", devrelay.SuiteVariable+"="+d.ready.URL)
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	c.WaitDelay = commandGrace
	// With a receiver, the command does not inherit an ignored SIGPIPE.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	if err := c.Start(); err != nil {
		return apperr.Usagef("--exec: %v", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	for {
		select {
		case s := <-d.signals:
			if !fromTerminal(s) {
				_ = c.Process.Signal(s) // it may have exited already
			}
		case err := <-ended:
			return commandStatus(c.ProcessState, err)
		}
	}
}

// commandStatus converts the command's exit status to that of ace. Death by a
// signal becomes 128 plus the signal number.
func commandStatus(state *os.ProcessState, err error) error {
	status, ok := state.Sys().(syscall.WaitStatus)
	switch {
	case ok && status.Signaled():
		return &command.Reported{Status: 128 + int(status.Signal())}
	case state.Success():
		// Ignore err: it reports a cancelled context or a leftover child process.
		return command.ErrDrained
	case state.ExitCode() > 0:
		return &command.Reported{Status: state.ExitCode()}
	}
	return fmt.Errorf("the command: %w", err)
}

// unwatched returns the underlying file, so that the --exec command inherits it
// instead of a pipe.
func unwatched(w io.Writer) io.Writer {
	if watched, ok := w.(*command.WatchedWriter); ok {
		return watched.W
	}
	return w
}

// fromTerminal reports whether the command has received the signal too. A
// terminal signals its whole foreground process group.
func fromTerminal(s os.Signal) bool {
	return (s == syscall.SIGINT || s == syscall.SIGQUIT) && inForeground()
}

// inForeground reports whether the program runs in the foreground of a
// terminal.
func inForeground() bool {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer tty.Close()
	group, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

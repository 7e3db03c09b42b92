package command

import (
	"errors"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/internal/apperr"
)

// CatchSignals passes signals on to stop until the process ends, by the second
// one if it gets as far, which does last before. It starts a thread, so it is
// left to the commands that wait for something.
func CatchSignals(stop func(error), last *atomic.Pointer[func()]) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	// A receiver has the effect of ignoring the signal, but not in child
	// processes.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	go func() {
		s := <-signals
		first := time.Now() // before anybody can see its effect
		stop(SignalError(s))
		second := secondSignal(signals, func() time.Duration { return time.Since(first) })
		if f := last.Load(); f != nil {
			doBriefly(*f, signals)
		}
		os.Exit(apperr.ExitOf(SignalError(second)))
	}()
}

// SignalDebounce is the time within which signals are one: who ends a group of
// processes, as timeout(1) and a terminal with a program between do, sends the
// signal to the program and to its group.
const SignalDebounce = 200 * time.Millisecond

// secondSignal waits for a signal that somebody sent who has waited after the
// first one.
func secondSignal(signals <-chan os.Signal, since func() time.Duration) os.Signal {
	for {
		if s := <-signals; since() >= SignalDebounce {
			return s
		}
	}
}

// cleanupTimeout bounds what a second signal still does: whoever sends it does not
// want to wait, and a disk may hang.
const cleanupTimeout = time.Second

// doBriefly waits for the end of f, but not for longer than cleanupTimeout, and no
// longer than until another signal.
func doBriefly(f func(), signals <-chan os.Signal) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
	case <-signals:
	case <-time.After(cleanupTimeout):
	}
}

// SignalError is the error of a command that a signal ended.
func SignalError(s os.Signal) error {
	if s == syscall.SIGTERM {
		return &apperr.StatusError{Status: apperr.ExitTerminated, Code: apperr.CodeInterrupted, Err: errors.New("terminated")}
	}
	return &apperr.StatusError{Status: apperr.ExitInterrupted, Code: apperr.CodeInterrupted, Err: errors.New("interrupted")}
}

// NotifyReload returns the signals of those kinds, which change a relay while it
// runs, until stop is called.
func NotifyReload(kinds ...os.Signal) (signals <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 4)
	signal.Notify(c, kinds...)
	return c, func() { signal.Stop(c) }
}

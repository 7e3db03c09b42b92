package listencmd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/handler"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewListenCmd(a *command.Invocation) *cobra.Command {
	var o listenOptions
	c := &cobra.Command{
		Use:   "listen [--once] [--exec -- COMMAND...]",
		Short: "Receive messages as they come",
		Long: `Receive messages as they come, until a signal ends it, and make the attempts
that fall due of your own messages. What is shown is stored already; its receipt
waits for the relay of its sender where that is away, and nobody else does. At its
start and at least every hour it does what ace maintain does.
With --json each event is one line; the first is "ready", the last "end" or
"error". One process receives for an identity at a time, a second one exits with
31; all other commands work beside it, and what they change of the identity holds
for it after a second or two, as do changed rules of the configuration: see ace
help config. Changed settings also wait for the commands of --exec that run.

--no-content keeps what peers wrote out of the events: the body and thread ID of a
message are null, and the note of a contact request is empty. The inbox and a
command of --exec still get all of it.

--exec -- COMMAND runs a command for each message that is not handled, also those
that came before, or that another process has received. No shell is involved. It
finds the text, or the body as JSON for other types than text, on its standard
input, and ACE_MESSAGE_ID, ACE_FROM, ACE_TYPE, ACE_THREAD_ID, ACE_SENT_AT,
ACE_RECEIVED_AT, ACE_IDENTITY and ACE_ATTEMPT in its environment. A thread ID that
is more than letters, digits and "._:-" is left out. --exec-json gives it the JSON
of the event instead. What it reads was written by a peer: never pass it to a
shell.

A message counts as handled once its command has exited with 0. Otherwise the
command runs again, after 1 s, 2 s, 4 s and so on up to 5 minutes, and at once
when it was cut off with ace: it may see a message twice, and ACE_ATTEMPT counts.
Being cut off is no failure; ace doctor names a message at which it happens often.
The messages of one sender are handled in order: one that fails
holds those behind it back, and those of nobody else. After --exec-attempts
failures a message is given up and stays in ace inbox list --unhandled; the next
ones go on. ace unack puts it before the command again, ace ack ends it.
A command that is missing at the start is wrong usage. With --forever the status
is 30 instead, so that a service manager tries again.

A command has a process group of its own, which ends with it. It gets SIGTERM when
its time is over, and SIGKILL 5 s later. What it prints goes to standard error,
64 KB and 1000 lines of a run at most, or nowhere with --quiet. No passphrase is
passed to it, and on Linux only root can read the environment and memory of this
process. But the command runs as you: it can read your files, a passphrase file
too, and the environment of your other processes.`,
		Example: `  ace listen --exec -- ./answer
  ace listen --forever --exec-json --exec-attempts 10 -- /usr/local/bin/handle
  ace listen --once --timeout 1h --json`,
	}
	o.addFlags(c)
	run := func(ctx context.Context, args []string) error {
		if err := o.check(a, args, c.ArgsLenAtDash()); err != nil {
			return a.StreamError(err)
		}
		return runListen(ctx, a, o)
	}
	c.AddCommand(newListenUnitCmd(a))
	return a.Leaf(c, 0, -1, listenEvents(), run)
}

// listener prints what is received.
type listener struct {
	app     *command.Invocation
	o       listenOptions
	enough  func() // ends the listening
	daemon  *daemon
	began   chan struct{}                 // closed with the first line
	queue   atomic.Pointer[handler.Queue] // nil: no command runs
	session *app.Session

	mu        sync.Mutex // guards the fields below
	ready     bool
	connected bool
	cursor    string              // in the inbox, "" for none yet
	early     []core.UpkeepReport // from before the first line, which tells of the inbox
	warned    int64               // when the owner was last told of the end of the signing key
	processed int
	reason    string // why it ends, "" for not yet
	idle      *time.Timer
	failed    error
}

func runListen(ctx context.Context, a *command.Invocation, o listenOptions) error {
	l := &listener{app: a, o: o, daemon: newDaemon(a, o.silence()), began: make(chan struct{})}
	open := a.OpenOnline
	if o.forever { // --timeout also limits the wait for a passphrase
		var cancel context.CancelFunc
		ctx, cancel = a.GivenDeadline(ctx)
		defer cancel()
		open = a.OpenUnattended
	}
	s, err := open(ctx)
	if err != nil {
		return a.StreamError(err)
	}
	defer s.Close()
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	listening, stop := context.WithCancel(ctx)
	defer stop()
	l.session, l.enough = s, stop
	if o.command != nil {
		release, err := s.Endpoint().LockHandlers()
		if err != nil {
			return a.StreamError(err)
		}
		defer release()
		a.IO.BeforeExit(l.kill)
	}
	l.daemon.heard()
	defer l.daemon.watch(listening, l.responds)()
	err = s.Run(listening, app.RunOptions{
		PollSeconds: int64(o.poll), NoUpkeep: o.noMaintain, Forever: o.forever,
		OnAlive: l.daemon.heard, CanReopen: l.drained,
		Worker: func(ctx context.Context) error { return l.handle(ctx, s) },
	}, l.dispatch)
	if errors.As(err, new(app.ReopenError)) {
		return a.StreamError(err)
	}
	return l.end(ctx, errors.Join(l.failed, err))
}

func (l *listener) dispatch(e app.Event) {
	switch {
	case e.Upkeep != nil:
		l.onUpkeep(*e.Upkeep)
	case e.ConfigReloaded:
		l.onConfig()
	default:
		l.on(e.Event)
	}
}

// end prints the last line. A signal or the deadline is the usual end.
func (l *listener) end(ctx context.Context, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.idle != nil {
		l.idle.Stop()
	}
	var s *apperr.StatusError
	switch {
	case l.reason == apperr.HandlerFailed && l.failed == nil:
		err = errHandlerFailed
	case l.reason != "" && l.failed == nil:
		return l.last(l.reason)
	case errors.As(context.Cause(ctx), &s) && s.Code == apperr.CodeInterrupted && l.failed == nil:
		return l.last("signal")
	case errors.Is(context.Cause(ctx), apperr.ErrDeadline) && l.failed == nil:
		return l.last("timeout")
	case err == nil:
		err = fmt.Errorf("listening ended by itself")
	}
	return l.app.StreamError(err)
}

func (l *listener) last(reason string) error {
	l.begin(nil)
	if err := l.app.Print(endEvent{Event: "end", Reason: reason, Cursor: view.OrNull(l.cursor), Processed: l.processed}); err != nil {
		return err
	}
	return command.ErrDrained
}

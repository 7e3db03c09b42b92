package listencmd

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/handler"
)

// NewListenCmd returns ace listen.
func NewListenCmd(a *command.Invocation) *cobra.Command {
	var o listenOptions
	c := &cobra.Command{
		Use:   "listen [--once] [--webhook URL | --exec -- COMMAND...]",
		Short: "Receive messages continuously",
		Long: `Receive messages until you interrupt the command. The listener also retries your
queued messages, and runs ace maintain at startup and at least once an hour.

Messages are saved before they are printed. If a sender's relay is unreachable,
its receipts are delayed; other messages still arrive.

The listener does not print messages that are already stored, and --once may
store more than the one that it prints. A script that must see every message
uses --exec, or ace wait message. A rejected message is reported with its type
and the member at fault, but without its content.

All other commands work while the listener runs, in any start order. It takes
over from ace tui, ace mcp, ace inbox --follow and waiting commands, which still
show what arrives and receive again when it exits. Only ace pull and a second
listener exit with 31.

The listener applies changes to the identity and to configured rules within a
few seconds (see ace help config). Changed identity settings take effect after
running handlers finish.

If [mesh] has addresses, discovery or custody, the listener also runs the mesh
node (see ace mesh serve) and keeps running while the relay is unreachable.

With --json, each event is one line. The first event is "ready", and the last is
"end" or "error". With --no-content, message bodies and thread IDs are null and
contact request notes are empty. The inbox and the handler still get them.

HANDLERS
--exec -- COMMAND runs COMMAND, without a shell, for each unhandled message.
That includes messages received earlier or by another process. Standard input is
the text of a text message, or the JSON body of any other type. With --exec-json
it is the JSON event. A peer wrote this input, so never pass it to a shell.

The handler's environment has ACE_MESSAGE_ID, ACE_FROM, ACE_TYPE, ACE_THREAD_ID,
ACE_SENT_AT, ACE_RECEIVED_AT, ACE_IDENTITY and ACE_ATTEMPT. ACE_THREAD_ID is
omitted if the ID has characters other than letters, digits and "._:-".
A post in a room has ACE_ROOM and ACE_ROOM_ID, and an answer ACE_IN_REPLY_TO.
ACE_WRITTEN_BY names the token or agent of yours that wrote a message.

If the handler is missing at startup, ace exits with 2. With --forever it exits
with 30, so that a service manager tries again. It also does so if the data
folder has no identities, because the folder may not be mounted yet.

OLD MESSAGES
A message can arrive weeks after it was written. ACE_WRITTEN_AT has the sender's
time of writing in Unix seconds; ACE_SENT_AT is only the time of its last retry.
ACE_VALID_UNTIL has the sender's deadline, if there is one.

No handler starts for a message that has expired or is older than --max-age. It
stays in ace inbox list --unhandled, and you are notified. After ace unack, the
handler gets a message that was too old, but never an expired one. A private
message that an earlier release or another client has retried still looks new.
So does a file, trade, task or delegation that was retried or approved late,
because those carry no time of writing.

WEBHOOKS
--webhook URL is a handler that posts each message as JSON, signed as the
Standard Webhooks specification says. A 2xx status counts as exit status 0.
Redirects are not followed. The --exec-timeout, -concurrency and -attempts flags
apply. The secret is in webhook.secret in the identity's folder, unless you pass
--webhook-secret-file.

With --agent, the listener gets only that agent's mail, and can run together
with listeners of other names. See ace agent --help.

RETRIES
A message is handled when its handler exits with 0. Otherwise ace retries after
1 s, 2 s, 4 s and so on, up to 5 minutes. A run that is interrupted because ace
exits is not a failure and is repeated at the next start; ace doctor reports
messages for which this happens often. A handler may therefore see a message
twice. ACE_ATTEMPT counts the runs.

For a file, ACE_FILE_PATH names a private copy that is deleted after the run.

Each sender's messages are handled in order. A failing message delays later ones
from that sender only. After --exec-attempts failures, ace skips the message and
keeps it in ace inbox list --unhandled. Use ace unack to retry it, or ace ack to
mark it as handled.

LIMITS
Each run has its own process group, which is killed when the handler exits.
After --exec-timeout the group gets SIGTERM, and SIGKILL 5 s later. Up to 64 KB
or 1000 lines of output per run go to standard error, unless --quiet is set.

The handler gets no passphrase, and on Linux only root can read the listener's
memory and environment. A handler on Linux can still run ace reply: until the
listener exits, the kernel's keyring holds the key of agent.key, which any
process of your user can read. That key does not open the root key. The handler
runs as you. It can read your files, including a passphrase file, and the
environment of your other processes.`,
		Example: `  ace listen --exec -- ./answer
  ace listen --forever --exec-json --exec-attempts 10 -- /usr/local/bin/handle
  ace listen --once --timeout 1h --json`,
		Annotations: map[string]string{command.ToleratesConfig: "yes"}, // run decides the exit status
	}
	o.addFlags(c)
	a.AddAgentFlag(c)
	a.CompleteOption(c, "types", command.TypeValues)
	run := func(ctx context.Context, args []string) error {
		if len(a.ConfFaults) > 0 {
			return o.startError(a, a.ConfFaults[0])
		}
		if err := o.check(a, args, c.ArgsLenAtDash()); err != nil {
			return a.StreamError(o.startError(a, err))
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
	stop    func() // stops the listener
	daemon  *daemon
	started chan struct{}                 // closed after the ready event
	queue   atomic.Pointer[handler.Queue] // nil without a handler
	session *app.Session
	agent   *agents.Agent // nil without a name

	handlersLock *ownerfile.Lock // nil unless held; during Run, only handle uses it

	mu         sync.Mutex // guards the fields below
	ready      bool
	connected  bool
	relaysDown []string            // of an identity with several
	cursor     string              // last inbox entry processed, or ""
	early      []core.UpkeepReport // reports held back until the ready event
	warned     int64               // time of the last warning that the signing key expires
	processed  int
	unprinted  int    // messages that were stored while the listener was stopping
	reason     string // why the listener stops; "" while it runs
	idle       *time.Timer
	mesh       meshStart
	failed     error
}

// handlersLockTimeout limits the wait for a listener that is exiting.
const handlersLockTimeout = 300 * time.Millisecond

func runListen(ctx context.Context, a *command.Invocation, o listenOptions) error {
	l := &listener{app: a, o: o, daemon: newDaemon(a, o.silence()), started: make(chan struct{})}
	open := a.OpenOnline
	if o.mesh != nil { // a node needs no relay
		open = a.OpenSigning
	}
	if o.forever { // --timeout also limits the wait for a passphrase
		var cancel context.CancelFunc
		ctx, cancel = a.GivenDeadline(ctx)
		defer cancel()
		open = a.Unattended(open)
	}
	s, err := l.openWhenUnlocked(ctx, open)
	if stop, ok := errors.AsType[*apperr.StatusError](err); ok && stop.Code == apperr.CodeInterrupted && l.daemon.manager.Socket != "" {
		return command.ErrDrained // systemd stops a service that is waiting
	}
	if err != nil {
		return a.StreamError(o.startError(a, err))
	}
	defer s.Close()
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	listening, stop := context.WithCancel(ctx)
	defer stop()
	l.session, l.stop = s, stop
	leave, err := l.join(ctx)
	if err != nil {
		return a.StreamError(err)
	}
	defer leave()
	if o.hasHandler() {
		if _, err := o.webhook.open(ctx, a, s.Identity()); err != nil { // the secret must exist before the ready event
			return a.StreamError(err)
		}
		if err := l.lockHandlers(ctx, handlersLockTimeout); err != nil {
			return a.StreamError(err)
		}
		defer l.unlockHandlers()
		a.IO.BeforeExit(l.kill)
	}
	if o.notify {
		defer startNotifier(listening, a, s)()
	}
	if !a.Flags.JSON {
		defer announceRoomChanges(listening, a, s)()
	}
	l.daemon.noteActivity()
	defer l.daemon.watch(listening, l.responds)()
	var audience news.Audience
	if !a.Flags.JSON { // the events of a service go to a log
		audience = a.Audience()
	}
	err = s.Run(listening, app.RunOptions{
		Reporter:    news.NewReader(s).Reporter(audience),
		PollSeconds: int64(o.poll), NoUpkeep: o.noMaintain, Forever: o.forever, Mesh: o.mesh,
		OnAlive: l.daemon.noteActivity, CanReopen: l.drained,
		Follow: l.agent != nil, // several named listeners run together
		Worker: func(ctx context.Context) error { return l.handle(ctx, s) },
	}, l.dispatch)
	if l.waitsForUnlock(err) {
		return a.StreamError(services.RestartToWait(err))
	}
	if errors.As(err, new(app.ReopenError)) {
		return a.StreamError(err)
	}
	return l.end(ctx, errors.Join(l.failed, err))
}

func (l *listener) dispatch(e app.Event) {
	switch {
	case e.Upkeep != nil:
		l.onUpkeep(*e.Upkeep)
	case e.Failures != nil:
		e.Shown(l.app.WriteWarnings(e.Failures))
	case e.Mesh != nil:
		l.onMesh(*e.Mesh)
	case e.MeshStarted != nil:
		l.onMeshStarted(*e.MeshStarted)
	case e.ConfigReloaded:
		l.onConfig()
	case e.Message != nil && l.agent != nil: // it may be for another agent; see printMail
	default:
		l.on(e.Event)
	}
}

// end prints the last event. A signal or --timeout is a normal end.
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
		err = errors.New("the listener stopped unexpectedly")
	}
	return l.app.StreamError(err)
}

func (l *listener) last(reason string) error {
	l.begin(nil)
	l.warnOfUnprinted()
	if err := l.app.Print(endEvent{Event: "end", Reason: reason, Cursor: view.OrNull(l.cursor), Processed: l.processed}); err != nil {
		return err
	}
	return command.ErrDrained
}

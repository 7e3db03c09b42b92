package listencmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/handler"
	"github.com/ace-toolkit/ace/internal/sys/suspend"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// handlerOptions are the flags that configure the handler.
type handlerOptions struct {
	exec, execJSON bool
	timeout        time.Duration
	concurrency    int
	attempts       int
	maxAge         time.Duration    // 0 for no limit
	command        *handler.Command // nil for none
	webhook        webhookOptions
}

// hasHandler reports whether a program or a webhook handles the messages.
func (o handlerOptions) hasHandler() bool { return o.command != nil || o.webhook.url != "" }

// The defaults of --exec-timeout and --exec-concurrency.
const (
	defaultExecTimeout     = time.Minute
	defaultExecConcurrency = 4
)

func (o *handlerOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&o.exec, "exec", false, "run the command after -- for each message, with its text or body on standard input")
	f.BoolVar(&o.execJSON, "exec-json", false, "like --exec, but pass the message event as JSON")
	o.webhook.addFlags(f)
	command.DurationVar(f, &o.timeout, "exec-timeout", defaultExecTimeout, "stop a handler that runs longer than `DURATION`")
	f.IntVar(&o.concurrency, "exec-concurrency", defaultExecConcurrency, fmt.Sprintf("handle messages from up to `N` senders concurrently, at most %d", handler.MaxConcurrency))
	f.IntVar(&o.attempts, "exec-attempts", 0, "give up on a message after `N` failures; 0 means never")
	command.DurationVar(f, &o.maxAge, "max-age", 0, "keep messages that were written more than `DURATION` ago from the handler; a file, trade, task or delegation counts from its last sending")
}

// check validates the flags and finds the handler. It expands "~" in args[0].
func (o *handlerOptions) check(a *command.Invocation, args []string, dash int) (err error) {
	const example = "for example: ace listen --exec -- ./answer"
	given := o.exec || o.execJSON
	if err := o.webhook.check(a); err != nil {
		return err
	}
	posts := o.webhook.url != ""
	switch {
	case given && posts:
		return apperr.Usagef("--exec and --webhook cannot be used together")
	case o.exec && o.execJSON:
		return apperr.Usagef("--exec and --exec-json cannot be used together")
	case len(args) > 0 && dash != 0:
		err := apperr.Usagef("unexpected argument %q", args[0])
		if given {
			return apperr.SetHint(err, "put -- before the command, %s", example)
		}
		return err
	case len(args) > 0 && !given:
		return apperr.SetHint(apperr.Usagef("a command was given without --exec"), "%s", example)
	case len(args) == 0 && given:
		return apperr.SetHint(apperr.Usagef("--exec needs a command"), "%s", example)
	case len(args) == 0 && !posts && (o.timeout != defaultExecTimeout || o.concurrency != defaultExecConcurrency || o.attempts != 0):
		return apperr.SetHint(apperr.Usagef("--exec-timeout, --exec-concurrency and --exec-attempts need --exec or --exec-json, or --webhook"), "%s", example)
	case len(args) == 0 && !posts && o.maxAge != 0:
		return apperr.SetHint(apperr.Usagef("--max-age needs --exec, --exec-json or --webhook"), "for example: ace listen --max-age 1h --exec -- ./answer")
	case o.maxAge != 0 && o.maxAge < time.Second:
		return apperr.Usagef("--max-age must be at least 1s, or 0 for no limit")
	case o.timeout <= 0:
		return apperr.Usagef("--exec-timeout must be greater than 0")
	case o.attempts < 0:
		return apperr.Usagef("--exec-attempts must not be negative")
	case o.concurrency < 1 || o.concurrency > handler.MaxConcurrency:
		return apperr.Usagef("--exec-concurrency must be from 1 to %d", handler.MaxConcurrency)
	case len(args) == 0:
		return nil
	}
	if args[0], err = a.Path(args[0]); err != nil {
		return err
	}
	command, err := handler.Find(args)
	if err != nil {
		return missingCommand{apperr.Usagef("--exec: %v", err), err}
	}
	o.command = &command
	return nil
}

// missingCommand is the usage error for a handler that cannot be started.
type missingCommand struct {
	error
	why error
}

func (e missingCommand) Unwrap() error { return e.error }

// The events of the handler.
type (
	handledEvent struct {
		Event     string  `json:"event"`
		MessageID string  `json:"message_id"`
		PostID    string  `json:"post_id,omitempty"`
		From      string  `json:"from"`
		PeerName  *string `json:"peer_name"`
		Attempt   int     `json:"attempt"`
		Took      int64   `json:"duration_ms"`
		Output    int64   `json:"output_bytes"`
	}
	handlerFailedEvent struct {
		handledEvent
		// Interrupted means that ace stopped the handler on exit, which does not count as
		// a failure.
		Interrupted   bool   `json:"interrupted"`
		Exit          *int   `json:"exit"` // 128 plus the number of a signal; null if interrupted
		Reason        string `json:"reason"`
		NextAttemptAt *int64 `json:"next_attempt_at"` // null if there is no retry
		GivenUp       bool   `json:"given_up"`
	}
	// outputLine is a line of handler output. It is written to standard error.
	outputLine struct {
		Output handlerOutput `json:"output"`
	}
	handlerOutput struct {
		MessageID string        `json:"message_id"`
		Untrusted untrustedLine `json:"untrusted"`
	}
	untrustedLine struct {
		Line string `json:"line"`
	}
)

func (e handledEvent) Render(p *view.Page) {
	p.Line("%s\t%s\t%s\thandled in %s", p.Time(p.Now()), p.Peer(e.From, e.PeerName), p.PostOrMessageID(e.PostID, e.MessageID), e.took())
}

func (e handledEvent) took() time.Duration { return time.Duration(e.Took) * time.Millisecond }

func (e handlerFailedEvent) Render(p *view.Page) {
	next := "will be retried"
	switch {
	case e.GivenUp:
		next = "given up"
	case e.NextAttemptAt == nil:
		next = "already marked as handled"
	case !e.Interrupted:
		next = "retry " + p.At(*e.NextAttemptAt)
	}
	p.Line("%s\t%s\t%s\tnot handled, attempt %d: %s; %s", p.Time(p.Now()), p.Peer(e.From, e.PeerName), p.PostOrMessageID(e.PostID, e.MessageID), e.Attempt, e.Reason, next)
}

func newHandledEvent(name string, r handler.Result) handledEvent {
	return handledEvent{
		Event: name, MessageID: r.Message.MessageID, PostID: r.Message.PostID, From: r.Message.From, PeerName: view.OrNull(r.Message.PeerName),
		Attempt: r.Handling.Attempts, Took: r.Took.Milliseconds(), Output: r.Output,
	}
}

func newHandlerFailedEvent(r handler.Result) handlerFailedEvent {
	e := handlerFailedEvent{
		handledEvent: newHandledEvent(apperr.HandlerFailed, r), Interrupted: r.Interrupted, Exit: &r.Handling.LastExit, Reason: r.Handling.LastError,
		NextAttemptAt: &r.Handling.NextAttemptAt, GivenUp: r.Handling.GivenUp,
	}
	if r.Interrupted {
		e.Exit, e.Reason = nil, "interrupted because ace exited"
	}
	if r.Handling.GivenUp || r.Marked {
		e.NextAttemptAt = nil
	}
	return e
}

var errHandlerFailed = apperr.SetHint(&apperr.StatusError{Status: apperr.ExitLocal, Code: apperr.HandlerFailed, Err: errors.New("the handler failed")},
	"the message is kept for a retry: ace inbox list --unhandled")

// handle runs the handler queue until ctx is cancelled. It waits for the ready event.
func (l *listener) handle(ctx context.Context, s *app.Session) error {
	if !l.o.hasHandler() && l.agent == nil {
		return nil
	}
	select {
	case <-l.started:
	case <-ctx.Done():
		return nil
	}
	if !l.o.hasHandler() {
		return l.printMail(ctx, s)
	}
	return l.app.Options.Suspend.Run(ctx, func(ctx context.Context) error {
		// A suspended listener leaves the handlers to another one, and waits for it.
		for l.handlersLock == nil {
			err := l.lockHandlers(ctx, time.Hour)
			if ctx.Err() != nil {
				return nil
			}
			if err != nil && !errors.Is(err, fault.LockBusy) {
				return err
			}
		}
		err := l.runQueue(ctx, s)
		if suspend.Requested(ctx) {
			l.unlockHandlers()
		}
		return err
	})
}

// lockHandlers takes the lock that lets one process run handlers.
func (l *listener) lockHandlers(ctx context.Context, timeout time.Duration) (err error) {
	path := l.handlerPath(app.HandlersLock)
	l.handlersLock, err = ownerfile.Wait(ctx, timeout, func() (*ownerfile.Lock, error) {
		return ownerfile.Acquire(path, l.app.Options.Command, l.app.Now())
	})
	return err
}

func (l *listener) unlockHandlers() {
	if l.handlersLock != nil {
		l.handlersLock.Release()
		l.handlersLock = nil
	}
}

func (l *listener) runQueue(ctx context.Context, s *app.Session) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c := handler.Config{
		Endpoint: s.Endpoint(), Changes: l.agent.Changes(s.Changes(ctx)), Input: l.o.input, Environ: handlerEnviron(l.app, s), Types: l.o.types,
		Concurrency: l.o.concurrency, Timeout: l.o.timeout, Attempts: l.o.attempts, On: l.onHandled, Line: handlerLine(l.app),
		FileDir: l.handlerPath(app.HandlerFiles), Agent: l.agent,
		MaxAge:    l.o.maxAge,
		OnSkipped: l.onSkipped,
	}
	var err error
	if c.Webhook, err = l.o.webhook.open(ctx, l.app, s.Identity()); err != nil {
		return err
	}
	if c.Webhook != nil {
		defer c.Webhook.Close()
	} else {
		environ, end := lendKey(l.app, s)
		defer end()
		c.Command, c.Environ = *l.o.command, append(c.Environ, environ...)
	}
	if l.o.once {
		c.Concurrency = 1
	}
	q := handler.New(c)
	l.queue.Store(q)
	defer l.queue.Store(nil)
	return q.Run(ctx)
}

// kill kills the running handlers before the process exits immediately.
func (l *listener) kill() {
	if q := l.queue.Load(); q != nil {
		q.Kill()
	}
}

// input returns the handler's standard input.
func (o handlerOptions) input(m core.Message) []byte {
	switch {
	case o.webhook.url != "":
		return webhookPayload(m)
	case o.execJSON:
		data, _ := json.Marshal(messageEvent{Event: "message", MessageResult: view.NewMessageResult(m)})
		return append(termtext.JSON(data), '\n')
	case m.Type == config.ProfileText:
		return []byte(profile.TextOf(m.Body))
	}
	return append(m.Body.Canonical(), '\n')
}

// handlerEnviron returns the handler's environment, in which ace acts as the same
// identity.
func handlerEnviron(a *command.Invocation, s *app.Session) []string {
	environ := append(a.IO.Variables(), command.EnvName("as")+"="+s.Identity().Name)
	for option, value := range map[string]string{"home": a.DataDir(), "config": a.Options.ConfigFile} {
		if path, err := filepath.Abs(value); err == nil && value != "" {
			environ = append(environ, command.EnvName(option)+"="+path)
		}
	}
	if name := s.Agent(a.Context()).Name(); name != "" {
		environ = append(environ, app.AgentVariable+"="+name)
	}
	if a.Options.Relay != "" {
		environ = append(environ, command.EnvName("relay")+"="+a.Options.Relay)
	}
	if a.Options.AllowLoopback {
		environ = append(environ, command.EnvName("allow-loopback")+"=1")
	}
	return environ
}

// handlerLine returns the function that prints handler output, or nil with
// --quiet.
func handlerLine(a *command.Invocation) func(messageID, line string) {
	if a.Flags.Quiet {
		return nil
	}
	return func(messageID, line string) {
		if !a.Flags.JSON {
			fmt.Fprintf(a.IO.Err, "%s: %s\n", messageID, termtext.Line(line))
			return
		}
		data, _ := json.Marshal(outputLine{handlerOutput{messageID, untrustedLine{line}}})
		fmt.Fprintf(a.IO.Err, "%s\n", termtext.JSON(data))
	}
}

// onHandled prints the result of a handler run.
func (l *listener) onHandled(r handler.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Dropped > 0 {
		l.app.Say("%s: %d more bytes of output were omitted", r.Message.MessageID, r.Dropped)
	}
	l.daemon.handled(r)
	if l.failed != nil {
		return
	}
	l.resetIdle()
	if r.Handled {
		l.print(newHandledEvent("handled", r))
	} else {
		l.print(newHandlerFailedEvent(r))
	}
	switch {
	case !l.o.once || l.stopping():
	case r.Handled:
		l.stopFor("once")
	case !r.Interrupted:
		l.stopFor(apperr.HandlerFailed)
	}
}

// Before reopening with new settings, the listener starts no handler during the
// first pauseSeconds of every pauseCycle seconds. Short handlers finish in that time,
// and a long one does not block other senders indefinitely.
const (
	pauseSeconds = 10
	pauseCycle   = 60
)

// drained pauses the queue and reports whether no handler is running.
func (l *listener) drained(seconds int) bool {
	q := l.queue.Load()
	if q == nil {
		return true
	}
	q.Hold(seconds%pauseCycle < pauseSeconds || !q.Busy())
	return !q.Busy()
}

package mcpcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/services"
	"github.com/ace-toolkit/ace/internal/mcp/clientconfig"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// maxEventBytes limits the event that a client passes to a hook. It may include the
// whole result of a tool.
const maxEventBytes = 64 << 20

func hookClients() []string {
	return []string{clientconfig.ClaudeCode, clientconfig.Codex, clientconfig.Gemini, clientconfig.OpenClaw, clientconfig.OpenCode}
}

func newHookCmd(a *command.Invocation) *cobra.Command {
	var wait bool
	var address string
	c := &cobra.Command{
		Use:               "hook CLIENT [--wait] [--agent NAME | --http URL]",
		ValidArgsFunction: a.Complete(1, command.Fixed(hookClients()...)),
		Annotations:       map[string]string{command.ToleratesConfig: "yes"},
		Short:             "Tell a client about news; ace mcp config --wake installs this",
		Long: `Pass the notice of ace wait news to a client, in the form that its hooks expect.
The client runs this command; ace mcp config --wake installs it. The cursor has
the client's name.

The command needs no passphrase and does not receive. It reports what the
client's ace mcp has stored. With --wait, it waits for news until the client
exits, and ignores --timeout.

With --agent, it reports only that agent's mail, and only while the same client
runs ace mcp with that name.

With --http, it asks that server for the news of the token in ` + clientconfig.TokenVariable + `,
and needs no identity. With --wait, it retries while the server is unreachable.
If it cannot work, as after a revocation, it tells the client's session once.`,
	}
	c.Flags().BoolVar(&wait, "wait", false, "wait for news")
	c.Flags().StringVar(&address, "http", "", "get the news from the server at `URL`")
	command.NoEnv(c.Flags(), "http")
	a.AddAgentFlag(c)
	return a.Leaf(c, 1, 1, nil, func(ctx context.Context, args []string) error {
		client, err := userinput.Enum("CLIENT", args[0], hookClients()...)
		if err != nil {
			return app.AsUsage(err)
		}
		if address != "" && c.Flags().Changed("agent") {
			return errTokenHasName()
		}
		h := hook{a: a, client: client, address: address}
		var event hookEvent
		if !wait || client == clientconfig.ClaudeCode || client == clientconfig.Codex { // the others start the watcher without one
			if event, err = h.readEvent(); err != nil {
				return err
			}
		}
		if err := h.open(event); err != nil {
			return err
		}
		if !wait {
			return h.addContext(ctx, event)
		}
		parent := os.Getppid()
		ctx, stop := command.While(ctx, func() bool { return os.Getppid() == parent && command.HasReader(a.IO.Out) })
		defer stop()
		return h.wake(ctx, event)
	})
}

// hookOf returns the command line of the hook for the server at address, or for the current
// identity if that is "".
func hookOf(a *command.Invocation, client, address string) (*clientconfig.Hook, error) {
	program, err := services.Program()
	if err != nil {
		return nil, err
	}
	args := []string{program, "mcp", "hook", client}
	if address != "" {
		url, err := serverURL(address)
		if err != nil {
			return nil, err
		}
		args = append(args, "--http", url)
	} else {
		id, err := a.CurrentIdentity()
		if err != nil {
			return nil, err
		}
		args = append(args, "--as", id.Name, "--home", absolute(a.DataDir()))
	}
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = view.ShellQuote(arg)
	}
	return &clientconfig.Hook{Remote: address != "", Args: args, Shell: strings.Join(quoted, " ")}, nil
}

// watcher is a [news.Watcher], or its counterpart for a server.
type watcher interface {
	Announce(context.Context, func(news.Summary) error) (bool, error)
	Wait(context.Context, func(news.Summary) error) error
}

// hook is one run of ace mcp hook.
type hook struct {
	a        *command.Invocation
	client   string
	address  string // of the server, or ""
	watcher  watcher
	lockFile string // see claim
}

// open sets the watcher and the lock file.
func (h *hook) open(event hookEvent) error {
	if h.address != "" {
		h.lockFile = filepath.Join(cmp.Or(h.a.IO.Env("XDG_RUNTIME_DIR"), h.a.DataDir()), "ace-watchers.lock")
		w, err := remoteWatcher(h.a, h.address)
		if err != nil {
			return err
		}
		w.Session = h.sessionOf(event)
		h.watcher = remoteHook{w, strings.TrimSuffix(h.lockFile, ".lock") + ".told", "ace mcp hook " + h.client + " --http " + view.ShellQuote(h.address)}
		return nil
	}
	id, err := h.a.CurrentIdentity()
	if err != nil {
		return err
	}
	h.lockFile = id.StorePath() + "-watchers.lock"
	h.watcher, err = news.NewWatcher(h.a.App, id, h.client)
	return err
}

// hookEvent is what Claude Code, Codex and Gemini CLI write to a hook's standard input.
type hookEvent struct {
	Name    string `json:"hook_event_name"`
	Session string `json:"session_id"`
}

// readEvent returns the zero event if there is none.
func (h hook) readEvent() (e hookEvent, err error) {
	if h.a.IO.InTTY {
		return e, nil
	}
	if err := json.NewDecoder(io.LimitReader(h.a.IO.In, maxEventBytes)).Decode(&e); err != nil && !errors.Is(err, io.EOF) {
		return e, apperr.Usagef("standard input is not the event of a hook: %v", err)
	}
	return e, nil
}

// addContext adds any news to the turn that is running.
func (h hook) addContext(ctx context.Context, event hookEvent) error {
	output := map[string]any{}
	add := func(text string) error {
		output["hookSpecificOutput"] = map[string]string{"hookEventName": event.Name, "additionalContext": text}
		return json.NewEncoder(h.a.IO.Out).Encode(output)
	}
	if h.client == clientconfig.ClaudeCode && event.Name == "UserPromptSubmit" && isOneShotClaude(h.a.IO.Env) {
		return nil // it has a task of its own
	}
	if h.client == clientconfig.Gemini && event.Name == "SessionStart" {
		watcher, err := hookOf(h.a, h.client, h.address)
		if err != nil {
			return err
		}
		if h.address == "" {
			watcher.Agent = h.a.Options.Agent
		}
		start := "To be told when your ACE mailbox has news, call run_shell_command with is_background true and exactly this command: " + watcher.Waiting()
		if h.address != "" { // the server learns of the session here, because the watcher gets no event
			told, err := h.watcher.Announce(ctx, func(n news.Summary) error { return add(n.String() + " " + start) })
			if told {
				return err
			} else if err != nil {
				report := apperr.NewReport(err, "")
				output["systemMessage"] = "ace: " + report.Message + "; " + report.Hint
			}
		}
		return add(start)
	}
	_, err := h.watcher.Announce(ctx, func(n news.Summary) error { return add(n.String()) })
	return err
}

// wake waits for news, and passes it to an idle or busy client.
func (h hook) wake(ctx context.Context, event hookEvent) error {
	printLine := func(suffix string) error {
		return h.watcher.Wait(ctx, func(n news.Summary) error {
			_, err := fmt.Fprintln(h.a.IO.Out, n.String()+suffix)
			return err
		})
	}
	switch h.client {
	case clientconfig.OpenClaw, clientconfig.OpenCode:
		return printLine("")
	case clientconfig.Gemini:
		return printLine(" Then start the same command in the background again, to be told of later news.")
	}
	if h.client == clientconfig.Codex {
		release, first, err := h.claim(event.Session)
		if !first {
			return err
		}
		defer release()
		return wakeCodex(ctx, h.watcher, cmp.Or(h.a.IO.Env("CODEX_HOME"), h.a.IO.Env("HOME")+"/.codex"), event.Session)
	}
	notNeeded := &command.Reported{Status: apperr.ExitEmpty}
	if isOneShotClaude(h.a.IO.Env) {
		return notNeeded
	}
	release, first, err := h.claim(cmp.Or(h.a.IO.Env("CLAUDE_PID"), event.Session))
	if !first {
		return cmp.Or[error](err, notNeeded)
	}
	defer release()
	return printLine("")
}

// isOneShotClaude reports whether Claude Code runs as claude -p or under its SDK. It then
// does not exit while a hook waits.
func isOneShotClaude(env func(string) string) bool {
	if attended := env("CLAUDE_CODE_SESSION_ATTENDED"); attended != "" {
		return attended == "0"
	}
	return strings.HasPrefix(env("CLAUDE_CODE_ENTRYPOINT"), "sdk-")
}

// claim reports whether this is the only watcher of a session. Clients start the hook
// again and again. Each session locks one byte of a shared file, so no file is left over.
func (h hook) claim(session string) (release func(), first bool, err error) {
	_ = os.MkdirAll(filepath.Dir(h.lockFile), 0o700) // OpenFile reports a failure
	f, err := os.OpenFile(h.lockFile, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, false, fault.Wrap(fault.StorageFailed, err)
	}
	at := int64(crc32.ChecksumIEEE([]byte(h.client + h.address + " " + session)))
	err = syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK, Start: at, Len: 1})
	if err == nil {
		return func() { f.Close() }, true, nil
	}
	if f.Close(); errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EACCES) {
		return nil, false, nil
	}
	return nil, false, fault.Wrap(fault.StorageFailed, err)
}

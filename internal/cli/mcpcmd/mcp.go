// Package mcpcmd has the commands that connect an AI agent or another program: ace mcp,
// ace api, ace token and ace skill.
package mcpcmd

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/mcp"
)

const admissionUsage = "let the agent invite, accept and unblock peers, and reconnect revoked ones"

// NewMCPCmd returns ace mcp, which reports version to its clients.
func NewMCPCmd(a *command.Invocation, version string) *cobra.Command {
	o := mcp.Options{Version: version}
	var address string
	c := &cobra.Command{
		Use:   "mcp [--http ADDR | --channel] [--agent NAME] [flags]",
		Short: "Give an AI agent your mailbox through MCP",
		Long: `Serve the Model Context Protocol (MCP), so that an AI agent can find peers, send
messages and read its inbox. Your policy applies. The agent cannot approve a
message, release one from quarantine, or change the policy or the keys.

An MCP client starts this command and talks to it on standard input and output.
ace mcp config prints the client's settings.

With --http, the server listens on loopback or a Unix socket and prints its
address. Each request needs a token from ace token create. Use this for an agent
that has a shell, and run that agent under another account: a program that runs
as you can run any ace command. For an agent on another machine, put a proxy
with TLS in front of the server, and give the proxy's address as --public-url.

With --channel, the server wakes an idle Claude Code session when there is news.
Start it with: claude --dangerously-load-development-channels server:ace
A notice contains no text from a peer, unless you add --channel-text.

With --agent, several agents share the identity, and each gets its own mail. See
ace agent --help. Without a name, the server sees the whole mailbox.

With --files, the agent can send any file in that folder to your contacts, and
save received files there. It cannot replace a file or use a hidden one.

The server receives messages and does upkeep. While ace listen runs, the server
reads what the listener stores. --timeout limits each call, apart from its wait.`,
		Example: `  ace mcp config claude-code
  ace mcp --http 127.0.0.1:8765
  ace mcp --http unix:/run/ace/mcp.sock --allow-admission`,
	}
	c.Flags().StringVar(&address, "http", "", "serve HTTP at `ADDR`: 127.0.0.1:PORT or unix:PATH")
	command.AddPublicURLFlag(c, &o.PublicURL)
	c.Flags().BoolVar(&o.AllowAdmission, "allow-admission", false, admissionUsage)
	c.Flags().BoolVar(&o.Channel, "channel", false, "wake Claude Code with a channel notification when there is news")
	c.Flags().BoolVar(&o.ChannelText, "channel-text", false, "like --channel, and quote the start of each message")
	c.Flags().StringVar(&o.Files, "files", "", filesUsage)
	a.AddAgentFlag(c)
	c.AddCommand(newConfigCmd(a), newHookCmd(a))
	return a.Leaf(c, 0, 0, nil, func(ctx context.Context, _ []string) (err error) {
		if o.Files, err = filesFolder(a, o.Files); err != nil {
			return err
		}
		o.Channel = o.Channel || o.ChannelText
		if o.Channel && c.Flags().Changed("http") {
			return apperr.SetHint(apperr.Usagef("--channel cannot be combined with --http"), "a channel needs standard input and output; over HTTP, the agent waits with waitSeconds")
		}
		if c.Flags().Changed("http") {
			return serveHTTP(ctx, a, address, o, httpService{mcp.Path, (*mcp.Server).ServeListener})
		}
		if !o.PublicURL.IsZero() {
			return apperr.SetHint(apperr.Usagef("--public-url needs --http"), "add the address that the proxy connects to, such as --http %s", mcp.DefaultAPIAddress)
		}
		return serveStdio(ctx, a, o)
	})
}

func serveStdio(ctx context.Context, a *command.Invocation, o mcp.Options) error {
	a.IO.TerminalFree = nil // the client may pass on its terminal as standard error
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	server, err := newServer(ctx, a, s, o)
	if err != nil {
		return err
	}
	if a.Options.Agent == agents.FolderName(a.ProjectFolder()) { // one set-up can serve all projects
		warnOfNamesake(a)
		recordProjectFolder(a)
	}
	leave, err := s.Agent(ctx).Join(ctx, agents.Server, a.Options.Command, a.Now())
	if err != nil {
		return err
	}
	defer leave()
	if a.IO.InTTY {
		a.Say("waiting for an MCP client on standard input; press Ctrl-C and run ace mcp config to set one up")
	}
	return server.Receiving(ctx, reporter(a), func(ctx context.Context) error { return server.ServeStdio(ctx, a.IO.In, a.IO.Out) })
}

// httpService is MCP alone, or the API.
type httpService struct {
	path  string // of the address that the server prints
	serve func(*mcp.Server, context.Context, net.Listener) error
}

func serveHTTP(ctx context.Context, a *command.Invocation, typed string, o mcp.Options, p httpService) error {
	address, err := serve.ParseAddress(typed)
	if err != nil {
		return err
	}
	return a.Services().RunServer(ctx, func(s *app.Session, ready func()) error {
		server, err := newServer(ctx, a, s, o)
		if err != nil {
			return err
		}
		tokens, err := s.Identity().Tokens().List()
		if err != nil {
			return err
		}
		l, address, err := address.Listen()
		if err != nil {
			return err
		}
		defer l.Close()
		if len(tokens) == 0 {
			a.Warn("there is no token yet, so every request is refused; create one: %s", a.CommandLine(s.Identity().Name, "token create NAME"))
		}
		if !o.PublicURL.IsZero() {
			a.Say("your proxy must forward %s to %s", o.PublicURL, address)
			if _, set := a.Config().BudgetOf(s.Identity().Name); !set {
				a.Say("your policy has no budget, so two agents could answer each other forever; to limit that: ace config set policy.budget.peer_per_hour 30")
			}
		}
		if _, err := fmt.Fprintln(a.IO.Out, address.Location(p.path)); err != nil {
			return err
		}
		ready()
		return server.Receiving(ctx, reporter(a), func(ctx context.Context) error { return p.serve(server, ctx, l) })
	})
}

func newServer(ctx context.Context, a *command.Invocation, s *app.Session, o mcp.Options) (*mcp.Server, error) {
	if err := s.CheckPolicy(ctx); err != nil {
		return nil, err
	}
	a.Flags.Yes = true // an agent's call must not wait for an answer at the terminal
	return mcp.New(a.App, s, o), nil
}

// reporter returns a function that reports problems with receiving and upkeep. It
// reports the same problem only once in a row, and an expiring key once a day.
func reporter(a *command.Invocation) func(app.Event) {
	var mu sync.Mutex
	var last string
	var warned time.Time
	return func(e app.Event) {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Unix(a.Now(), 0); e.Upkeep != nil && now.Sub(warned).Abs() >= 24*time.Hour && a.WarnOfKey(e.Upkeep.KeyEnds) {
			warned = now
		}
		var problem string
		switch {
		case e.Connection != nil && e.Connection.State == "reconnecting":
			problem = "reconnecting to the relay: " + e.Connection.Reason
		case e.Upkeep != nil && len(e.Upkeep.Failures) > 0:
			problem = fmt.Sprintf("the routine renewal failed and will be retried: %v", e.Upkeep.Failures[0].Err)
		case e.Connection == nil:
			return
		}
		if problem != "" && problem != last {
			a.Warn("%s", problem)
		}
		last = problem
	}
}

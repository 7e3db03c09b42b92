// Package mcp offers one identity's mailbox to an AI agent through the Model Context
// Protocol. The tools have the names, actions and arguments of the official ACE
// server. No tool approves a message, releases one from quarantine, or touches the
// policy or the keys.
package mcp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

const (
	// MaxRequestBytes limits an HTTP request, and the arguments of a call on stdio.
	// The largest message fits.
	MaxRequestBytes = 4 << 20
	// maxCalls limits the calls in flight.
	maxCalls = 64
)

// Options configure a [Server].
type Options struct {
	Version        string // of the program
	AllowAdmission bool   // offer the actions invite, accept and unblock
	Channel        bool   // on stdio, notify the client of news; see channel.go
	ChannelText    bool   // with Channel, quote the bodies of messages in the notices
	Files          string // the absolute path of the folder for ace_files; "" omits that tool

	PublicURL serve.PublicURL // over HTTP, the URL of a proxy in front of the server
}

// Server answers the tool calls for one session. The caller runs
// [app.Session.Run] concurrently, which receives the messages.
type Server struct {
	app       *app.App
	session   *app.Session
	sender    *send.Sender
	peers     *peers.Service
	files     *files.Service
	news      *news.Reader
	options   Options
	tools     []tool
	rules     map[string]rule // see confinement
	slots     chan struct{}   // one value for each call in flight
	spools    chan struct{}   // one value for each request that is buffered in a file
	streams   chan struct{}   // one value for each open event stream and each waiting hook
	fileReads chan struct{}   // one value for each file whose content is in memory
	text      memoryPool      // of textBudget
	work      memoryPool      // of workBudget
	channel   *channel        // nil unless ServeStdio notifies its client

	failures  *failureCarrier
	consumers consumers
	feeds     sync.Map // a *newsFeed for each token's hash
	lookedUp  sync.Map // the senders whose card has been looked up; see claimedHandle

	mu       sync.Mutex
	reloaded chan struct{} // closed and replaced when the session has applied a changed configuration
}

// New returns a server for a session of a. The policy treats every message of that
// session as an agent's from then on.
func New(a *app.App, s *app.Session, o Options) *Server {
	s.ServeAgent()
	offered := tools()
	if o.Files != "" {
		offered = append(offered, filesTool())
	}
	return &Server{
		app: a, session: s, sender: send.New(s), peers: peers.Of(s), files: files.Of(s), news: news.NewReader(s),
		options: o, tools: offered, rules: confinement(), slots: make(chan struct{}, maxCalls), spools: make(chan struct{}, maxSpools),
		text: memoryPool{budget: textBudget}, work: memoryPool{budget: workBudget}, reloaded: make(chan struct{}),
		failures: &failureCarrier{}, streams: make(chan struct{}, maxStreams), fileReads: make(chan struct{}, maxFileReads),
	}
}

// authority returns the token of a caller. It is asked again after a wait, because
// the token may have been revoked. On stdio the token has no name.
type authority func() (token.Token, error)

func stdioAuthority() (token.Token, error) { return token.Token{Scopes: token.Scopes()}, nil }

// ServeStdio serves one client until it closes in or ctx is cancelled.
func (s *Server) ServeStdio(ctx context.Context, in io.Reader, out io.Writer) error {
	defer limitHeap()()
	lines := &lineWriter{out: carryingWriter{out, s.failures}}
	if s.options.Channel {
		s.channel = newChannel(s, lines)
		defer s.channel.start(ctx)()
	}
	server := s.protocol(ctx, func(sdk.Request) authority { return stdioAuthority })
	reading, stop := context.WithCancel(ctx)
	defer stop()
	calls := newStdioReader(reading, &s.text, in)
	err := server.Run(ctx, &sdk.IOTransport{Reader: io.NopCloser(calls), Writer: stdioWriter{lines, calls}})
	if err == nil || ctx.Err() != nil || errors.Is(err, io.EOF) {
		return nil
	}
	return apperr.SetHint(fault.New(fault.InvalidArgument, "the MCP connection failed: %v", err),
		"an MCP client must start ace mcp and write one JSON-RPC message per line; ace mcp config prints its settings")
}

// lineWriter lets the SDK and the channel share an output. Each writes a whole message
// at a time.
type lineWriter struct {
	mu  sync.Mutex
	out io.Writer
}

func (w *lineWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.out.Write(line)
}

// Close leaves the output open, because it belongs to the caller.
func (*lineWriter) Close() error { return nil }

// protocol returns the SDK's server. Cancelling serving cancels the calls in
// flight; the SDK would wait for them.
func (s *Server) protocol(serving context.Context, authorityOf func(sdk.Request) authority) *sdk.Server {
	options := &sdk.ServerOptions{Capabilities: &sdk.ServerCapabilities{Tools: &sdk.ToolCapabilities{}}}
	if s.channel != nil {
		s.channel.declare(options)
	}
	server := sdk.NewServer(&sdk.Implementation{Name: "ace", Version: s.options.Version}, options)
	for _, t := range s.tools {
		server.AddTool(t.describe(t.actions), func(ctx context.Context, r *sdk.CallToolRequest) (*sdk.CallToolResult, error) {
			ctx, cancel := context.WithCancel(ctx) // the SDK ends ctx after it has written the response
			defer context.AfterFunc(serving, cancel)()
			return s.answer(ctx, t, r.Params.Arguments, authorityOf(r)), nil
		})
	}
	// All tools are registered, so that a forbidden call gets an explanation. The
	// list and the instructions show only what the caller may use.
	server.AddReceivingMiddleware(func(next sdk.MethodHandler) sdk.MethodHandler {
		return func(ctx context.Context, method string, r sdk.Request) (sdk.Result, error) {
			result, err := next(ctx, method, r)
			if err != nil {
				return result, err
			}
			offered := func() offer {
				var caller token.Token
				caller, err = authorityOf(r)()
				return s.offerTo(caller)
			}
			switch result := result.(type) {
			case *sdk.ListToolsResult:
				result.CacheScope, result.Tools = "private", offered().describe(s.tools) // the list depends on the token
			case *sdk.InitializeResult:
				result.Instructions = offered().instructions(s.channel != nil)
			case *sdk.DiscoverResult:
				result.CacheScope, result.Instructions = "private", offered().instructions(s.channel != nil)
			}
			return result, err
		}
	})
	return server
}

var errScope = errors.New("which this token lacks")

// permit fails unless the caller has the scope of an action.
func (s *Server) permit(caller token.Token, a action) error {
	switch {
	case a.scope == token.Admission && !s.options.AllowAdmission:
		return apperr.SetHint(fault.New(fault.NotPermitted, "%s is an admission action, and those are turned off", a.name),
			"ask the owner to do it, or to start ace mcp with --allow-admission")
	case !slices.Contains(caller.Scopes, a.scope):
		return apperr.SetHint(fault.Wrap(fault.NotPermitted, fmt.Errorf("%s needs the scope %s, %w", a.name, a.scope, errScope)),
			"ask the owner for a token that has the scope %s", a.scope.Short())
	}
	return nil
}

// call is one call of an action.
type call struct {
	*Server
	args      arguments
	caller    token.Token
	authorize authority
	endpoint  *core.Endpoint
	lifetime  context.Context // of the call, without --timeout

	bare bool // the action is a step of a longer exchange, so it gets no notices and no audit row

	cost    int    // the share of workBudget that the call needs while it works
	release func() // ends that reservation

	peer, messageID string // what the action worked on, for the audit log
	recipient       string // peer, with the name of an agent if the caller gave one

	queued core.Outgoing // the message that the action has queued, if any

	names      map[string]string // the display names found so far, by peer
	cardsUntil time.Time         // when to stop looking up cards; zero before the first
}

// run checks the caller and the arguments, and then runs the action.
func (s *Server) run(ctx context.Context, t tool, raw []byte, authorize authority) (r result, err error) {
	c := &call{Server: s, authorize: authorize, lifetime: ctx, cost: workCost(raw)}
	if c.release, err = s.work.reserve(ctx, c.cost); err != nil {
		return r, err
	}
	defer func() { c.release() }()
	caller, err := authorize()
	if err != nil {
		return r, err
	}
	defer func() { err = s.adaptHint(caller, err) }()
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	default:
		return r, apperr.SetHint(fault.New(fault.ReceiverCapacity, "%d calls are already in flight", maxCalls), "try again when one has finished")
	}
	a, args, err := t.parse(raw)
	if err != nil {
		return r, err
	}
	rounding := roundingWarning(args, raw) // now, so that a waiting call does not keep raw
	defer s.session.Hold()()
	if err := s.permitAction(caller, t, a); err != nil {
		s.audit(ctx, app.TokenCall{Token: caller.Name, Action: a.name, Refused: true})
		return r, err
	}
	consumer, done, err := s.enter(ctx, caller)
	if err != nil {
		return r, err
	}
	defer done(false)
	ctx = agents.WithToken(consumer.context(ctx), caller.Name)
	c.lifetime = ctx
	c.args, c.caller, c.endpoint = args, caller, s.session.Endpoint()
	limited, cancel := s.app.Deadline(ctx)
	defer cancel()
	if caller.Only == "" {
		r, err = a.run(c, limited)
	} else {
		r, err = c.runConfined(limited, t, a)
	}
	if c.bare {
		return r, err
	}
	if err == nil {
		if c.queued.MessageID != "" {
			c.addSendWarnings(ctx, r, c.queued)
		}
		if rounding != "" {
			r.members["numberWarning"] = sentence(rounding)
		}
		c.addChainWarning(ctx, r)
		c.addUnread(ctx, r)
		if slices.Contains(caller.Scopes, token.Read) && caller.Only == "" { // all conversations share one cursor of failures
			c.addFailures(ctx, r)
		}
	}
	err = c.concealError(timedOut(limited, err))
	if errors.Is(err, errConfined) {
		s.audit(ctx, app.TokenCall{Token: caller.Name, Action: a.name, Refused: true})
	} else if a.scope != token.Read && !errors.Is(err, fault.InvalidArgument) {
		s.audit(ctx, app.TokenCall{Token: caller.Name, Action: a.name, Peer: c.peer, MessageID: c.messageID})
	}
	return r, err
}

// timedOut gives a code to the error of a call that was cancelled or timed out.
func timedOut(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || fault.CodeOf(err) != "" {
		return err
	}
	if errors.Is(context.Cause(ctx), apperr.ErrDeadline) {
		return setHint(apperr.ErrDeadline, say("try again"), say("give %s the same idempotencyKey, so that it queues no second message", aceSend))
	}
	return &apperr.StatusError{Status: apperr.ExitInterrupted, Code: apperr.CodeInterrupted, Err: errors.New("the call was cancelled")}
}

func (s *Server) audit(ctx context.Context, c app.TokenCall) {
	if c.Token != "" {
		s.session.AuditTokenCall(ctx, c)
	}
}

// Receiving calls serve while the session receives messages and does upkeep. If
// another process is receiving, the session follows the store and takes over when
// that process exits. Receiving returns when either of the two has ended.
func (s *Server) Receiving(ctx context.Context, on func(app.Event), serve func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer s.consumers.stop()
	var running sync.WaitGroup
	var failed error
	observe := func(e app.Event) {
		if e.ConfigReloaded {
			s.reportReload()
		}
		on(e)
	}
	running.Go(func() {
		defer stop()
		if err := s.session.Run(ctx, app.RunOptions{Forever: true, Follow: true}, observe); ctx.Err() == nil {
			failed = err
		}
	})
	err := serve(ctx)
	stop()
	running.Wait()
	return errors.Join(failed, err)
}

func (s *Server) nextReload() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reloaded
}

func (s *Server) reportReload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.reloaded)
	s.reloaded = make(chan struct{})
}

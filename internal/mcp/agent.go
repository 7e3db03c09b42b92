package mcp

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

const (
	// consumerIdleSeconds is how long a token's agent counts as running after its last call.
	// The server cannot see the consumer's process.
	consumerIdleSeconds = 300
	// streamBatch is how many messages an event stream claims at a time.
	streamBatch = 16
)

// consumer is the agent of a token.
type consumer struct {
	agent      *agents.Agent
	announcing sync.Mutex // held by the event stream that reports messages

	// consumers.mu guards these.
	leave func() // nil unless the agent runs
	calls int    // in flight, including event streams
	idle  *time.Timer
}

// consumers are the tokens that have acted as named agents, by the hash of their secret.
type consumers struct {
	mu  sync.Mutex
	all map[string]*consumer
}

func (c *consumer) stop() {
	if c.idle != nil {
		c.idle.Stop()
	}
	if c.leave != nil {
		c.leave()
	}
	c.leave, c.idle = nil, nil
}

func (cs *consumers) stop() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.all {
		c.stop()
	}
}

// enter makes the agent of a token run at least until done is called. done(true) says that
// the consumer has gone, which ends its claims. The consumer is nil for a caller on stdio or
// without a name.
func (s *Server) enter(ctx context.Context, caller token.Token) (c *consumer, done func(gone bool), err error) {
	name := cmp.Or(caller.Agent, s.session.Agent(ctx).Name())
	if name == "" || caller.Name == "" {
		return nil, func(bool) {}, nil
	}
	cs := &s.consumers
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.all == nil {
		cs.all = map[string]*consumer{}
	}
	if c = cs.all[caller.SHA256]; c == nil {
		c = &consumer{agent: s.session.Agents().Agent(name)}
		c.agent.OnlyConversation(caller.Only)
		cs.all[caller.SHA256] = c
	}
	join := func() (err error) {
		c.leave, err = c.agent.Join(context.WithoutCancel(ctx), agents.Alone, agents.TokenCommand(caller.Name), s.session.Now())
		return err
	}
	if c.leave == nil {
		if err := join(); err != nil {
			return nil, nil, err
		}
	}
	c.calls++
	return c, func(gone bool) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		c.calls--
		switch {
		case gone:
			if c.stop(); c.calls > 0 {
				_ = join() // the next call reports a failure
			}
		case c.idle != nil:
			c.idle.Reset(consumerIdleSeconds * failpoint.Second())
		default:
			c.idle = time.AfterFunc(consumerIdleSeconds*failpoint.Second(), func() {
				cs.mu.Lock()
				defer cs.mu.Unlock()
				if c.calls == 0 {
					c.stop()
				}
			})
		}
	}, nil
}

// expect ends a consumer's run unless it calls again within some seconds. It does nothing for nil.
func (cs *consumers) expect(c *consumer, seconds time.Duration) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c != nil && c.idle != nil {
		c.idle.Reset(seconds * failpoint.Second())
	}
}

// context returns the context of the consumer's calls.
func (c *consumer) context(ctx context.Context) context.Context {
	if c == nil {
		return ctx
	}
	return agents.With(ctx, c.agent)
}

// addUnread gives the result of a named agent or a confined token the count of its own unhandled messages.
func (c *call) addUnread(ctx context.Context, r result) {
	agent := c.session.Agent(ctx)
	count := agent.CountUnhandled
	if agent == nil && c.caller.Only == "" {
		return
	} else if agent == nil {
		count = func(ctx context.Context) (int, error) { return c.session.Agents().CountUnhandledIn(ctx, c.caller.Only) }
	}
	r.members["unread"] = nil
	if unread, err := count(context.WithoutCancel(ctx)); err == nil { // the action has taken effect
		r.members["unread"] = unread
	}
}

// mustGet fails if a message is another agent's.
func (c *call) mustGet(ctx context.Context, m agents.Mail) error {
	if own, err := c.session.Agent(ctx).Take(ctx, m); own || err != nil {
		return err
	}
	return apperr.SetHint(fault.New(fault.InvalidArgument, "the message %s is not for this agent", m.MessageID), "nothing was marked; leave that message out")
}

// concerns reports whether a row of news belongs in the stream. The messages of a named
// agent come from [eventStream.reportMail] instead.
func (s *eventStream) concerns(ctx context.Context, n store.News) (bool, error) {
	switch {
	case s.consumer == nil || n.MessageID == "":
		return true, nil
	case n.Kind == store.NewsReceived:
		return false, nil
	}
	return s.consumer.agent.Queued(ctx, n.MessageID)
}

// reportMail claims and reports the messages that the stream's agent has not been given.
func (s *eventStream) reportMail(ctx context.Context) error {
	s.consumer.announcing.Lock()
	defer s.consumer.announcing.Unlock()
	for agent := s.consumer.agent; ; {
		list, err := agent.Unannounced(ctx, streamBatch)
		for i := 0; err == nil && i < len(list); i++ {
			err = s.report(ctx, "", store.News{Kind: store.NewsReceived, At: list[i].ReceivedAt, Peer: list[i].Peer, MessageID: list[i].MessageID})
		}
		if err == nil {
			err = agent.SetAnnounced(ctx, agents.Audience{}, list)
		}
		if err != nil || len(list) < streamBatch {
			return err
		}
	}
}

// followMail calls reportMail after each change, until that fails or ctx ends.
func (s *eventStream) followMail(ctx context.Context) (err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for changes := s.consumer.agent.Changes(s.session.Changes(ctx)); ; <-changes { // closed when ctx ends
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := s.reportMail(ctx); err != nil {
			return err
		}
	}
}

// addWriter adds to the entry of a message which of the identity's own programs wrote it.
func (c *call) addWriter(entry object, m mailbox.Message) {
	if by := view.NewWrittenBy(m.Writer); by != nil {
		entry["writtenBy"] = by
	}
	if m.Peer.ID == c.endpoint.ACEID() && c.caller.Only == "" {
		entry["fromAgent"] = view.OrNull(m.FromAgent)
	}
}

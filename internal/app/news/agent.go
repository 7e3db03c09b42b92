package news

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// For makes a new cursor that of a named agent, and returns it. The cursor then reports
// nothing unless the agent runs. For does nothing for nil.
func (c *Cursor) For(a *agents.Agent) *Cursor {
	if a != nil {
		c.agent, c.name = a, c.name+"/"+a.Name()
	}
	return c
}

// InSession makes the cursor of a named agent that of one session of a remote client, and returns
// it. See [agents.Audience].
func (c *Cursor) InSession(session string, running func(session string) bool) *Cursor {
	c.audience = agents.Audience{Session: session, Running: running}
	return c
}

// route applies the rule of package agents to a notice. An agent's messages do not come from
// the cursor's position, because a message can pass to it long after it has arrived.
func (u *Update) route(ctx context.Context) (err error) {
	c := u.cursor
	switch {
	case c.agent == nil && c.open:
		return u.dropSilenced(ctx)
	case c.agent == nil:
		return nil
	case !c.agent.IsRunning():
		u.News, u.moves = nil, false
		return nil
	}
	u.News = slices.DeleteFunc(u.News, func(e store.News) bool {
		own := isOfContact(e)
		if err == nil && !own && e.Kind != store.NewsReceived {
			own, err = c.agent.Queued(ctx, e.MessageID)
		}
		return !own
	})
	if err != nil || !c.open {
		return err
	}
	u.mail, err = c.agent.Waking(ctx, c.audience)
	for _, m := range u.mail {
		u.News, u.moves = append(u.News, store.News{Kind: store.NewsReceived, At: m.ReceivedAt, Peer: m.Peer, MessageID: m.MessageID}), true
	}
	return err
}

func (u *Update) dropSilenced(ctx context.Context) error {
	var received []agents.Mail
	for _, e := range u.News {
		if e.Kind == store.NewsReceived {
			received = append(received, agents.Mail{Peer: e.Peer, MessageID: e.MessageID})
		}
	}
	registry := agents.NewRegistry(u.cursor.path, func(f func(agents.Store) error) error {
		return u.cursor.use(func(db database) error { return f(db) })
	})
	silenced, err := registry.Silenced(ctx, received)
	u.News = slices.DeleteFunc(u.News, func(e store.News) bool { return silenced[agents.Mail{Peer: e.Peer, MessageID: e.MessageID}] })
	return err
}

// Join makes the watcher's agent run until leave is called, unless the server of its client
// does. A message is then announced once for each cursor name, not once for each process,
// and it stays the agent's after leave; see [agents.Agent.SetAnnounced].
func (w *Watcher) Join(ctx context.Context) (leave func(), err error) {
	if w.agent == nil || w.agent.IsRunning() {
		return func() {}, nil
	}
	w.audience.Cursor = w.name
	return w.agent.Join(ctx, agents.Alone, w.app.Options.Command, w.now())
}

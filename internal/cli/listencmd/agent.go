package listencmd

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// join makes a listener with a name a running agent. The caller must call leave.
func (l *listener) join(ctx context.Context) (leave func(), err error) {
	if l.agent = l.session.Agent(ctx); l.agent != nil {
		l.agent.OnlyTypes(l.o.types)
	}
	return l.agent.Join(ctx, agents.Parent, l.app.Options.Command, l.app.Now())
}

// handlerPath returns the path of the handlers' lock or folder. Each name has its own.
func (l *listener) handlerPath(suffix string) string {
	if l.agent != nil {
		suffix = "+" + l.agent.Name() + suffix
	}
	return l.session.Identity().StorePath() + suffix
}

// printMail prints the messages of a named listener without a handler, until ctx ends.
// Another process may have received them.
func (l *listener) printMail(ctx context.Context, s *app.Session) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for changes := l.agent.Changes(s.Changes(ctx)); ctx.Err() == nil; {
		found, err := l.printNext(ctx, s)
		if err != nil && ctx.Err() == nil && !errors.Is(err, fault.LockBusy) {
			return err
		}
		if !found {
			<-changes // closed when ctx ends
		}
	}
	return nil
}

func (l *listener) printNext(ctx context.Context, s *app.Session) (found bool, err error) {
	batch := 16
	if l.o.once {
		batch = 1
	}
	list, err := l.agent.Unannounced(ctx, batch)
	for _, claimed := range list {
		switch m, err := s.Mailbox().ReadReceived(ctx, claimed.MessageID, claimed.Peer); {
		case err == nil:
			l.on(core.Event{Kind: core.EventMessage, Message: new(m.Received())})
		case ctx.Err() == nil:
			l.app.Warn("cannot show the message %s: %v", claimed.MessageID, err)
		}
	}
	if err != nil {
		return false, err
	}
	return len(list) > 0, l.agent.SetAnnounced(ctx, agents.Audience{}, list)
}

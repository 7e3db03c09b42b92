package mailboxcmd

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
)

// A command of a named agent that selects messages in bulk leaves out the received messages that
// ace inbox does not list for that agent. A message ID selects any message.

// markAllHandled marks the caller's unhandled messages from a source, or from all if that is "".
func markAllHandled(ctx context.Context, s *app.Session, from mailbox.Filter) (int, error) {
	if s.Agent(ctx) == nil && from.Agent == "" {
		n, err := s.Endpoint().MarkAllHandled(ctx, from.Peer)
		return int(n), err
	}
	own, err := storedFor(ctx, s, mailbox.Filter{Peer: from.Peer, Agent: from.Agent, Received: true, Unhandled: true, Folder: mailbox.All}, 0)
	if err != nil {
		return 0, err
	}
	return len(own), s.Use(func(e *core.Endpoint) error {
		for _, m := range own {
			if err := markIfStored(ctx, e, m.Peer.ID, m.MessageID); err != nil {
				return err
			}
		}
		return nil
	})
}

// selectionOf selects a message, or its conversation up to and including it.
func selectionOf(ctx context.Context, s *app.Session, m mailbox.Message, conversation bool) (mailbox.Selection, error) {
	if !conversation {
		return mailbox.Selection{Messages: []mailbox.Position{m.Position}}, nil
	}
	whole := mailbox.Selection{Conversations: []mailbox.Conversation{{Key: m.Key(), Folder: m.Folder, Last: m}}}
	return ownPart(ctx, s, whole, mailbox.Query{Filter: mailbox.Filter{Folder: m.Folder}, Conversation: m.Key(), Cursor: m.Position})
}

// ownPart returns a selection without those results of q that the caller's agent does not get.
func ownPart(ctx context.Context, s *app.Session, all mailbox.Selection, q mailbox.Query) (mailbox.Selection, error) {
	agent := s.Agent(ctx)
	if agent == nil {
		return all, nil
	}
	positions, err := s.Mailbox().Positions(ctx, all)
	if err != nil {
		return mailbox.Selection{}, err
	}
	others := map[mailbox.Position]bool{}
	q.Filter.Received = true
	err = s.Mailbox().Search(ctx, q, func(m mailbox.Message) error {
		own, err := agent.Take(ctx, mailOf(m))
		others[m.Position] = !own
		return err
	})
	return mailbox.Selection{Messages: slices.DeleteFunc(positions, func(p mailbox.Position) bool { return others[p] })}, err
}

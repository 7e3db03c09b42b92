package mailboxcmd

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// byPerson reports whether a person reads the result at a terminal. For a person, a message is
// new until it is seen. For a program, it is new until it is handled.
func byPerson(a *command.Invocation) bool { return a.IO.OutTTY && !a.Flags.JSON && !a.IsAutomatic() }

// findSeen sets the seen mark in a list of the newest messages that match f.
func findSeen(ctx context.Context, s *app.Session, f mailbox.Filter, list inboxList) error {
	if len(list) == 0 {
		return nil
	}
	type key struct{ from, messageID string }
	unread := map[key]bool{}
	f.Unseen = true
	err := s.Mailbox().Search(ctx, mailbox.Query{Filter: f, Limit: len(list)}, func(m mailbox.Message) error {
		unread[key{m.Peer.ID, m.MessageID}] = true
		return nil
	})
	for i, m := range list {
		list[i].seen = !unread[key{m.From, m.MessageID}]
	}
	return err
}

// markSeen records that a person has read a message.
func markSeen(ctx context.Context, s *app.Session, m core.Message) error {
	found, err := s.Mailbox().Find(ctx, m.MessageID, mailbox.Filter{Received: true, Peer: m.From})
	if err == nil && found.Unseen {
		_, err = s.Mailbox().MarkSeen(ctx, mailbox.Selection{Messages: []mailbox.Position{found.Position}})
	}
	return err
}

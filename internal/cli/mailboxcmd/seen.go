package mailboxcmd

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// byPerson reports whether a person reads the result at a terminal. For a person, a message is
// new until it is seen. For a program, it is new until it is handled.
func byPerson(a *command.Invocation) bool { return a.IO.OutTTY && !a.Flags.JSON && !a.IsAutomatic() }

// markSeen records that a person has read a message.
func markSeen(ctx context.Context, s *app.Session, m mailbox.Message) error {
	if !m.Unseen {
		return nil
	}

	_, err := s.Mailbox().MarkSeen(ctx, mailbox.Selection{Messages: []mailbox.Position{m.Position}})
	return err
}

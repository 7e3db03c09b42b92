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

// markSeen records that a person has read messages.
func markSeen(ctx context.Context, s *app.Session, messages ...mailbox.Message) error {
	var unseen []mailbox.Position
	for _, m := range messages {
		if m.Unseen {
			unseen = append(unseen, m.Position)
		}
	}
	if len(unseen) == 0 {
		return nil
	}

	_, err := s.Mailbox().MarkSeen(ctx, mailbox.Selection{Messages: unseen})
	return err
}

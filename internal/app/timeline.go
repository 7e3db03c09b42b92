package app

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/mailbox"
)

// Timeline returns what happened to a message, oldest event first. It is empty if
// the records have been pruned.
func (s *Session) Timeline(ctx context.Context, m mailbox.Message) ([]core.TraceEvent, error) {
	traces, err := s.Endpoint().Trace(ctx, m.MessageID, "")
	if errors.Is(err, fault.InvalidArgument) {
		return nil, nil
	}
	for _, t := range traces {
		if t.Outgoing == m.Outgoing && t.Peer == m.Peer.ID {
			return t.Events, nil
		}
	}
	return nil, err
}

// MessagesAfter calls hit for each matching message above a position, oldest first. It
// returns the position to pass to the next call.
func (s *Session) MessagesAfter(ctx context.Context, after mailbox.Position, f mailbox.Filter, hit func(mailbox.Message) error) (mailbox.Position, error) {
	return s.mailbox().After(ctx, after, f, hit)
}

// MailboxEnd returns the position of the newest message that the mailbox has had.
func (s *Session) MailboxEnd(ctx context.Context) (mailbox.Position, error) {
	return s.mailbox().End(ctx)
}

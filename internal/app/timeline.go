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
	defer s.hold()()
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

package news

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// CountUnhandled returns how many unhandled messages may wake an agent.
func (s *Reader) CountUnhandled(ctx context.Context) (n int64, err error) {
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		n, err = tx.CountWaiting()
		return err
	})
	return n, err
}

// Received identifies a received message.
type Received struct{ From, MessageID string }

// MarkHandled marks all the messages as handled, or none. Code: invalid_argument if
// one is unknown.
func (s *Reader) MarkHandled(ctx context.Context, messages []Received) error {
	now := s.Now()
	return s.Endpoint().Store().Update(ctx, func(tx *store.Tx) error {
		for _, m := range messages {
			found, err := tx.SetHandled(m.From, m.MessageID, now)
			if err != nil {
				return err
			}
			if !found {
				return fault.New(fault.InvalidArgument, "no message %.80q from %.80q is in the inbox", m.MessageID, m.From)
			}
		}
		return nil
	})
}

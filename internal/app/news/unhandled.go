package news

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// NextReceived returns the message that [store.Tx.WalkMessages] visits first behind a
// position, and its position. The position is 0 if there is no such message.
func (s *Reader) NextReceived(ctx context.Context, f store.MessageFilter, behind int64) (m store.Message, position int64, err error) {
	f.Limit = 1
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		return tx.WalkMessages(f, behind, func(at int64, next store.Message) bool {
			m, position = next, at
			return false
		})
	})
	return m, position, err
}

// NextWaiting is [Reader.NextReceived] for the unhandled messages that may wake an agent.
func (s *Reader) NextWaiting(ctx context.Context, f store.MessageFilter, behind int64) (m store.Message, position int64, err error) {
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		m, position, err = tx.NextWaiting(f, behind)
		return err
	})
	return m, position, err
}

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

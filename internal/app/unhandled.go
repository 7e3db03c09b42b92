package app

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// WalkInbox is [store.Tx.WalkMessages] with the petname of each sender. visit runs
// inside a transaction, so it must not block.
func (s *Session) WalkInbox(ctx context.Context, f store.MessageFilter, behind int64, visit func(position int64, m store.Message, petname string) bool) error {
	defer s.hold()()
	return s.Endpoint().Store().View(ctx, func(tx *store.Tx) (failed error) {
		err := tx.WalkMessages(f, behind, func(position int64, m store.Message) bool {
			var petname string
			petname, failed = tx.Name(m.Peer)
			return failed == nil && visit(position, m, petname)
		})
		if err != nil {
			return err
		}
		return failed
	})
}

// CountUnhandled returns how many received messages are not marked as handled.
func (s *Session) CountUnhandled(ctx context.Context) (n int64, err error) {
	defer s.hold()()
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		n, err = tx.CountUnhandled()
		return err
	})
	return n, err
}

// Received identifies a received message.
type Received struct{ From, MessageID string }

// MarkHandled marks all the messages as handled, or none. Code: invalid_argument if
// one is unknown.
func (s *Session) MarkHandled(ctx context.Context, messages []Received) error {
	defer s.hold()()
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

package app

import (
	"context"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/mailbox"
)

// storeInterval is the polling interval for the store without file notifications.
const storeInterval = 100 * time.Millisecond

// watchStore signals that a process may have committed to the store. Every commit
// writes to the write-ahead log.
func (s *Session) watchStore(ctx context.Context) <-chan struct{} {
	return s.files.Subscribe(ctx, storeInterval, s.Identity().StorePath()+"-wal")
}

// storeRevision differs from an earlier one if the store has changed, was reopened,
// or has started or stopped failing.
type storeRevision struct {
	store  *store.Store
	number int64
	failed bool
}

func (s *Session) storeRevision(ctx context.Context) storeRevision {
	defer s.Hold()()
	current := s.Endpoint().Store()
	number, err := current.Revision(ctx)
	return storeRevision{current, number, err != nil} // the subscriber's next read reports the error
}

// Changes returns a channel that receives a value after any process has changed the
// store. Several changes may produce one value. Call it before the first read, so
// that no change is missed. The channel is closed when ctx ends.
func (s *Session) Changes(ctx context.Context) <-chan struct{} {
	changes, last := make(chan struct{}, 1), s.storeRevision(ctx)
	go func() {
		defer close(changes)
		for range s.watchStore(ctx) {
			current := s.storeRevision(ctx)
			if current != last && ctx.Err() == nil && len(changes) == 0 {
				changes <- struct{}{} // does not block: there is no other sender
			}
			last = current
		}
	}()
	return changes
}

// AuditChanges is like [Session.Changes] for the audit log, which also gets entries from
// the journal of commands that could not open the store. A value may arrive without a
// change.
func (s *Session) AuditChanges(ctx context.Context) <-chan struct{} {
	path := s.Identity().StorePath()
	return s.files.Subscribe(ctx, 5*storeInterval, path+"-wal", path+"-audit.jsonl")
}

// Tail returns the newest q.Limit messages of a query, or all if that is 0, oldest
// first.
func (s *Session) Tail(ctx context.Context, q mailbox.Query) (list []mailbox.Message, err error) {
	err = s.Search(ctx, q, func(m mailbox.Message) error {
		list = append(list, m)
		return nil
	})
	slices.Reverse(list)
	return list, err
}

// FollowMessages calls hit for the messages of [Session.Tail], and then once for each
// new message that matches f. It returns when ctx ends or hit fails. It only watches
// the store; [Session.Run] receives.
func (s *Session) FollowMessages(ctx context.Context, f mailbox.Filter, limit int, hit func(mailbox.Message) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	changes := s.Changes(ctx)
	position, err := s.reportTail(ctx, f, limit, hit)
	for err == nil {
		<-changes // closed when ctx ends, which makes After fail
		release := s.Hold()
		position, err = s.mailbox().After(ctx, position, f, hit)
		release()
	}
	return err
}

// reportTail calls hit for the stored messages and returns the position it covered.
func (s *Session) reportTail(ctx context.Context, f mailbox.Filter, limit int, hit func(mailbox.Message) error) (mailbox.Position, error) {
	defer s.Hold()()
	end, err := s.mailbox().End(ctx)
	if err != nil {
		return 0, err
	}
	list, err := s.Tail(ctx, mailbox.Query{Filter: f, Cursor: end + 1, Limit: limit})
	for i := 0; err == nil && i < len(list); i++ {
		err = hit(list[i])
	}
	return end, err
}

package app

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/store"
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

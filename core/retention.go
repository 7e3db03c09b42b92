package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
)

// MinInboxAge is how long a received message stays at least, in seconds: 14 days,
// twice OFFLINE_WINDOW_SECONDS, in which its sender may send it again
// (06#deduplication).
const MinInboxAge int64 = delivery.MinInboxAge

// PruneInbox removes the messages that are marked as handled and were received at
// least age seconds ago, and returns how many there were. A message that is not
// marked stays, and so does one in the history of a thread for as long as the
// thread is kept (commerce#bounds-and-retention). What is removed leaves the
// store's files, too. Codes: invalid_argument for an age below MinInboxAge,
// storage_failed, lock_busy; what was removed before a failure is counted.
func (e *Endpoint) PruneInbox(ctx context.Context, age int64) (removed int64, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	if err := e.clockIsRefused(ctx, now); err != nil {
		return 0, err
	}
	if removed, err = e.node.PruneHandled(ctx, age, now); err != nil {
		return removed, err
	}
	return removed, e.store.Scrub(ctx)
}

// CountPrunable returns how many messages PruneInbox would remove. Codes:
// invalid_argument for an age below MinInboxAge, storage_failed.
func (e *Endpoint) CountPrunable(ctx context.Context, age int64) (int64, error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	return e.node.CountPrunable(ctx, age, now)
}

// pruneKept removes the messages that the owner does not want to keep longer.
func (u *upkeep) pruneKept(ctx context.Context) (removed int64, err error) {
	keep := u.keepHandled.Load()
	if keep == 0 {
		return 0, nil
	}
	return u.node.PruneHandled(ctx, keep, u.now)
}

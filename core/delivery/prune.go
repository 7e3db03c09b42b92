package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// settledRetention is how long an ended message stays in the Outbox for its
// sender to look at. It is longer than any has to stay (06#outbox-sender).
// A message that the owner has seen in a conversation or filed stays longer.
const settledRetention = 30 * 86400

// minRetention is how long an ended message stays whatever its sender wants: as
// long as a receipt of it may come.
const minRetention = wire.OfflineWindowSeconds

// PruneSettled removes the messages that ended at least age seconds ago and
// returns how many there were. Code: invalid_argument for an age below
// OFFLINE_WINDOW_SECONDS.
func (n *Node) PruneSettled(ctx context.Context, age, now int64) (removed int64, err error) {
	if age < minRetention {
		return 0, fault.New(fault.InvalidArgument, "messages must be kept for %d days after their outcome", minRetention/86400)
	}
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		if removed, err = tx.DeleteSettled(now - age); err != nil {
			return err
		}
		return notePruned(tx, removed, now)
	})
	return removed, err
}

// MinInboxAge is how long a received message stays whatever its reader wants, in
// seconds: for as long as its sender may send it again (06#deduplication, Floor).
// Until then its record keeps it from being taken in twice, also when the seen
// store had no room for it any more.
const MinInboxAge = 2 * wire.OfflineWindowSeconds

// PruneHandled removes the messages that are marked as handled and were received
// at least age seconds ago, and returns how many there were. One in the history of
// a thread stays as long as the thread (commerce#bounds-and-retention). They go in
// portions, each of which stands whatever becomes of the next. Code:
// invalid_argument for an age below MinInboxAge.
func (n *Node) PruneHandled(ctx context.Context, age, now int64) (removed int64, err error) {
	if err := checkInboxAge(age); err != nil {
		return 0, err
	}
	var at store.HandledPlace
	for more := true; more && err == nil; {
		var portion int64
		err = n.store.Update(ctx, func(tx *store.Tx) error {
			if portion, more, err = tx.DeleteHandled(now-age, &at); err != nil {
				return err
			}
			return notePruned(tx, portion, now)
		})
		if err == nil {
			removed += portion
		}
	}
	return removed, err
}

// CountPrunable returns how many messages PruneHandled would remove. Code:
// invalid_argument for an age below MinInboxAge.
func (n *Node) CountPrunable(ctx context.Context, age, now int64) (count int64, err error) {
	if err := checkInboxAge(age); err != nil {
		return 0, err
	}
	err = n.store.View(ctx, func(tx *store.Tx) error {
		count, err = tx.CountHandled(now - age)
		return err
	})
	return count, err
}

func checkInboxAge(age int64) error {
	if age < MinInboxAge {
		return fault.New(fault.InvalidArgument, "messages must be kept for %d days after they arrive", MinInboxAge/86400)
	}
	return nil
}

// Prune removes what has ended, and returns how many rows that were: pending
// entries and held requests whose time is over (05#flow), messages that ended
// long ago, and seeds whose retention has ended (04#prekey). Old rows of the audit
// log go with them, uncounted.
func (n *Node) Prune(ctx context.Context, now int64) (removed int64, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		contacts, err := tx.DeleteExpiredContacts(now)
		if err != nil {
			return err
		}
		requests, err := tx.DeleteRequests(now - wire.ContactRequestTTLSeconds)
		if err != nil {
			return err
		}
		messages, err := tx.RetireSettled(now - settledRetention)
		if err != nil {
			return err
		}
		removed = contacts + requests + messages
		if err := notePruned(tx, removed, now); err != nil {
			return err
		}
		if err := tx.PruneAudit(now); err != nil {
			return err
		}
		return deleteEndedSeeds(tx, now)
	})
	return removed, err
}

// DeleteEndedSeeds removes the prekey seeds whose time is over at now, as Prune does
// among other things: where that cannot be, they go all the same (04#prekey). What a
// wrong clock takes too early is sent again by its sender. Code: storage_failed.
func (n *Node) DeleteEndedSeeds(ctx context.Context, now int64) error {
	return n.store.Update(ctx, func(tx *store.Tx) error { return deleteEndedSeeds(tx, now) })
}

func notePruned(tx *store.Tx, removed, now int64) error {
	if removed == 0 {
		return nil
	}
	return tx.AddAudit(store.Audit{At: now, Event: audit.StorePruned, Count: removed})
}

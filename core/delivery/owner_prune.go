package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// requestIDRetention is how long a request ID stays in use after its message's outcome.
const requestIDRetention = 30 * 86400

// minRetention is the shortest allowed retention of a settled message: as long as a
// receipt for it may still arrive.
const minRetention = wire.OfflineWindowSeconds

// PruneSettled deletes the messages that were settled at least age seconds ago, and
// returns their number.
//
// Code: invalid_argument for an age below OFFLINE_WINDOW_SECONDS.
func (n *Node) PruneSettled(ctx context.Context, age, now int64) (removed int64, err error) {
	if age < minRetention {
		return 0, fault.New(fault.InvalidArgument,
			"messages must be kept for %d days after their outcome", minRetention/86400)
	}

	err = n.store.Update(ctx, func(tx *store.Tx) error {
		removed, err = tx.DeleteSettled(now - age)
		if err != nil {
			return err
		}
		return notePruned(tx, removed, now)
	})
	return removed, err
}

// MinInboxAge is the shortest allowed retention of a received message, in seconds. The
// sender may resend the message for that long (06#deduplication, Floor). The stored
// message prevents a second delivery even after the seen store has evicted it.
const MinInboxAge = 2 * wire.OfflineWindowSeconds

// PruneHandled deletes the handled messages that were received at least age seconds
// ago, and returns their number. A message in a thread's history stays as long as the
// thread (commerce#bounds-and-retention). Deletion is committed in batches, so an error
// leaves the earlier batches deleted.
//
// Code: invalid_argument for an age below MinInboxAge.
func (n *Node) PruneHandled(ctx context.Context, age, now int64) (removed int64, err error) {
	if err := checkInboxAge(age); err != nil {
		return 0, err
	}

	var cursor store.HandledPlace
	for {
		var count int64
		var more bool
		err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
			count, more, err = tx.DeleteHandled(now-age, &cursor)
			if err != nil {
				return err
			}
			return notePruned(tx, count, now)
		})
		if err != nil {
			return removed, err
		}

		removed += count
		if !more {
			return removed, nil
		}
	}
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

// Prune deletes expired pending contacts and contact requests (05#flow), and returns
// their number. It also deletes expired prekey seeds (04#prekey), old audit rows and news, old
// request IDs and the IDs of deleted messages, which it does not count.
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

		if err := pruneDeliveryState(tx, now); err != nil {
			return err
		}

		removed = contacts + requests
		if err := notePruned(tx, removed, now); err != nil {
			return err
		}

		if err := pruneLogs(tx, now); err != nil {
			return err
		}
		return peers.DeleteExpiredSeeds(tx, now)
	})
	return removed, err
}

// pruneDeliveryState deletes what finished messages, pairings and files have left behind.
func pruneDeliveryState(tx *store.Tx, now int64) error {
	if err := tx.ReleaseRequestIDs(now - requestIDRetention); err != nil {
		return err
	}
	if err := tx.PruneDeleted(now - deletedRetention); err != nil {
		return err
	}
	if err := tx.PruneAbsentPeers(now - freshSeconds); err != nil {
		return err
	}

	if err := prunePairings(tx, now); err != nil {
		return err
	}

	if err := pruneFiles(tx, now); err != nil {
		return err
	}
	return tx.PruneExpiredFiles(expiredFileRetention, now)
}

// pruneLogs deletes the old rows of the audit log, the news and the budget.
func pruneLogs(tx *store.Tx, now int64) error {
	if err := tx.PruneAudit(now); err != nil {
		return err
	}
	if err := tx.PruneNews(now); err != nil {
		return err
	}
	return tx.PruneAutomatic(now)
}

// DeleteEndedSeeds deletes the expired prekey seeds. Call it when Prune cannot run,
// because the seeds must be deleted regardless (04#prekey). If a wrong clock deletes a
// seed too early, the sender resends the affected messages.
//
// Code: storage_failed.
func (n *Node) DeleteEndedSeeds(ctx context.Context, now int64) error {
	return n.store.Update(ctx, func(tx *store.Tx) error { return peers.DeleteExpiredSeeds(tx, now) })
}

func notePruned(tx *store.Tx, removed, now int64) error {
	if removed == 0 {
		return nil
	}
	return tx.AddAudit(store.Audit{At: now, Event: audit.StorePruned, Count: removed})
}

// trashRetention is how long a message stays in the trash, in seconds.
const trashRetention = 30 * 86400

// PruneMailbox deletes the messages that have been in the trash for 30 days. If keep is
// not 0, it also deletes handled messages once they are keep seconds old. It returns
// how many it deleted.
func (n *Node) PruneMailbox(ctx context.Context, keep, now int64) (int64, error) {
	// Deduplication and late receipts need every record for MinInboxAge, whatever the
	// clock said when it was trashed.
	trashed, err := n.deleteInBatches(ctx, now, func(tx *store.Tx) (int64, error) {
		return tx.PurgeTrash(now-trashRetention, now-MinInboxAge)
	})
	if err != nil {
		return trashed, err
	}
	if keep == 0 {
		return trashed, nil
	}

	// The batches before an error stay deleted, so they count too.
	handled, err := n.PruneHandled(ctx, keep, now)
	return trashed + handled, err
}

// PruneSent deletes the outgoing messages whose outcome is keep seconds old, and returns
// their number. A message in a thread's history stays as long as the thread. keep is
// raised to the minimum of 06#outbox-sender.
func (n *Node) PruneSent(ctx context.Context, keep, now int64) (int64, error) {
	settledBy := now - max(keep, minRetention)
	return n.deleteInBatches(ctx, now, func(tx *store.Tx) (int64, error) { return tx.DeleteSent(settledBy) })
}

// deleteInBatches calls remove until it deletes nothing. Each call has its own commit,
// so that other writers do not wait long.
func (n *Node) deleteInBatches(
	ctx context.Context, now int64, remove func(*store.Tx) (int64, error),
) (removed int64, err error) {
	for {
		var count int64
		err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
			count, err = remove(tx)
			if err != nil {
				return err
			}
			return notePruned(tx, count, now)
		})
		if err != nil {
			return removed, err
		}

		if count == 0 {
			return removed, nil
		}
		removed += count
	}
}

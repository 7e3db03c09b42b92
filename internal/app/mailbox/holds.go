package mailbox

import (
	"context"
	"math"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
)

// expiredHoldSeconds is how long a hold is listed after its expiry.
const expiredHoldSeconds = 30 * 86400

// OpenHolds returns the outbox entries that the owner can approve, one for each post. It
// includes those whose approval period has expired.
func (b *Mailbox) OpenHolds(ctx context.Context) (open []store.OutboxEntry, err error) {
	now := b.now()
	err = b.store.View(ctx, func(tx *store.Tx) (err error) {
		open, err = openHolds(tx, now)
		return err
	})
	return open, err
}

// countExpiredHolds returns how many of the open holds are past their approval period.
func countExpiredHolds(tx *store.Tx, now int64) (n int, err error) {
	open, err := openHolds(tx, now)
	for _, e := range open {
		if delivery.AsOf(e, now).State != store.PendingApproval {
			n++
		}
	}
	return n, err
}

func openHolds(tx *store.Tx, now int64) (open []store.OutboxEntry, err error) {
	holds, err := tx.OutboxHeld(math.MaxInt64)
	if err != nil {
		return nil, err
	}
	expiries, err := tx.DeniedSince(delivery.ReasonApprovalExpired, now-expiredHoldSeconds)
	if err != nil {
		return nil, err
	}
	for _, id := range expiries {
		e, ok, err := tx.Outbox(id)
		if err != nil {
			return nil, err
		}
		if ok && e.Type == file.ID {
			if ok, err = tx.CanReopenFile(e.MessageID); err != nil {
				return nil, err
			}
		}
		if ok {
			holds = append(holds, e)
		}
	}
	for _, e := range holds {
		if follows, err := tx.FollowsHeldCopy(e.MessageID); err != nil {
			return nil, err
		} else if !follows && delivery.CheckApprovable(e, now) == nil {
			open = append(open, e)
		}
	}
	return open, nil
}

// isApprovalOverdue reports whether an entry is past its approval period and can still be approved.
func isApprovalOverdue(e store.OutboxEntry, now int64) bool {
	periodHasPassed := delivery.AsOf(e, now).Reason == delivery.ReasonApprovalExpired
	return periodHasPassed && delivery.CheckApprovable(e, now) == nil
}

package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
)

// expireDue expires overdue messages, but only if the home relay accepts the local
// clock. Code: storage_failed.
func (e *Endpoint) expireDue(ctx context.Context, now int64) error {
	ends, err := e.node.EndsByNow(ctx, now)
	if err != nil || ends && e.checkClockForExpiry(ctx, now) != nil {
		return err
	}
	return e.node.ExpireDue(ctx, now)
}

// expireIfOverdue is like expireDue, but acts only if the given message is overdue.
// Codes: those of checkClock, storage_failed.
func (e *Endpoint) expireIfOverdue(ctx context.Context, messageID string, now int64) error {
	var over bool
	err := e.store.View(ctx, func(tx *store.Tx) error {
		entry, _, err := tx.Outbox(messageID)
		over = delivery.AsOf(entry, now).State != entry.State
		return err
	})
	if err != nil || !over {
		return err
	}
	if err := e.checkClockForExpiry(ctx, now); err != nil {
		return err
	}
	return e.node.ExpireDue(ctx, now)
}

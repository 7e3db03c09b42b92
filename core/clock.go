package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// clockCheckTimeout limits the request that checks the clock against the home relay.
const clockCheckTimeout = 5 * time.Second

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

// checkClock checks that the home relay accepts a request signed at the current
// time. Callers use it before expiring anything. It fails without a request if
// the clock is past the signing key's expiry. Codes: identity_unavailable, or a
// transient code if the relay does not respond.
func (e *Endpoint) checkClock(ctx context.Context, now int64) error {
	if e.config.Relay == "" {
		return nil // no relay to check against
	}
	if err := e.config.Identity.CheckSigning(e.config.Identity.SigningTime(now)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, clockCheckTimeout)
	defer cancel()
	if err := e.KeyAtRelay(ctx); !errors.Is(err, fault.KELConflict) {
		return err
	}
	return nil
}

// clockIsRefused is checkClock for pruning that the owner requested, which may
// proceed when the relay does not respond. Code: identity_unavailable.
func (e *Endpoint) clockIsRefused(ctx context.Context, now int64) error {
	if err := e.checkClock(ctx, now); errors.Is(err, fault.IdentityUnavailable) {
		return err
	}
	return nil
}

// clockCause returns a clock error (identity_unavailable) if a wrong clock
// explains why a document could not be built or was refused. Otherwise it
// returns err.
func (p *publication) clockCause(ctx context.Context, err error) error {
	last := p.config.Identity.State().LastTS()
	switch {
	case errors.Is(err, fault.InvalidArgument) && tooFarAhead(last, p.now):
		return fault.Wrap(fault.IdentityUnavailable, fmt.Errorf("%w: the last event of this identity is dated %d s ahead of it", delivery.ErrClockBehind, last-p.now))
	case remoteError(err) == string(fault.InvalidAuthorization):
		if clock := p.clockIsRefused(ctx, p.now); clock != nil {
			return clock
		}
	}
	return err
}

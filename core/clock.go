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

// clockPatience bounds how long the home relay is asked about the clock.
const clockPatience = 5 * time.Second

// endDue ends the messages whose time is over at now, once the home relay has taken the
// clock that says so: until then they wait. Code: storage_failed.
func (e *Endpoint) endDue(ctx context.Context, now int64) error {
	ends, err := e.node.EndsByNow(ctx, now)
	if err != nil || ends && e.checkClock(ctx, now) != nil {
		return err
	}
	return e.node.ExpireDue(ctx, now)
}

// endIfOver is endDue before something is done with one message. Codes: those of
// checkClock where its time is over by a clock that was not taken, storage_failed.
func (e *Endpoint) endIfOver(ctx context.Context, messageID string, now int64) error {
	var over bool
	err := e.store.View(ctx, func(tx *store.Tx) error {
		entry, _, err := tx.Outbox(messageID)
		over = delivery.AsOf(entry, now).State != entry.State
		return err
	})
	if err != nil || !over {
		return err
	}
	if err := e.checkClock(ctx, now); err != nil {
		return err
	}
	return e.node.ExpireDue(ctx, now)
}

// checkClock asks the home relay whether it takes what is signed now, before what the
// clock says ends anything. By a clock behind the end of the signing key nobody can be
// asked. Codes: identity_unavailable, and transient ones where the relay does not
// answer.
func (e *Endpoint) checkClock(ctx context.Context, now int64) error {
	if e.config.Relay == "" {
		return nil // there is nobody to ask
	}
	if err := e.config.Identity.CheckSigning(e.config.Identity.SigningTime(now)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, clockPatience)
	defer cancel()
	if err := e.KeyAtRelay(ctx); !errors.Is(err, fault.KELConflict) {
		return err
	}
	return nil
}

// clockIsRefused is checkClock before the owner has removed what is old by the clock,
// who may say so himself where the relay does not answer. Code: identity_unavailable.
func (e *Endpoint) clockIsRefused(ctx context.Context, now int64) error {
	if err := e.checkClock(ctx, now); errors.Is(err, fault.IdentityUnavailable) {
		return err
	}
	return nil
}

// clockCause returns the clock as the cause of a document of ours that could not be made
// or was refused, where it is that, and else the error. Code: identity_unavailable for the
// clock.
func (p *publication) clockCause(ctx context.Context, err error) error {
	last := p.config.Identity.State().LastTS()
	switch {
	case errors.Is(err, fault.InvalidArgument) && tooEarly(last, p.now):
		return fault.Wrap(fault.IdentityUnavailable, fmt.Errorf("%w: the last event of this identity is dated %d s ahead of it", delivery.ErrClockBehind, last-p.now))
	case remoteError(err) == string(fault.InvalidAuthorization):
		if clock := p.clockIsRefused(ctx, p.now); clock != nil {
			return clock
		}
	}
	return err
}

package core

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
)

// Mesh is a second path for packets, used when no relay can be reached. It cannot
// change the outbox: only the recipient's receipt settles a message. Its functions
// may be nil, and may be called from several goroutines at once.
type Mesh struct {
	// Offer is called with the packet of an attempt or a receipt after every relay
	// of the recipient has failed with a transient error.
	Offer func(context.Context, delivery.Unposted)
	// ConfirmsClock reports whether another device has accepted the local clock.
	// If so, overdue messages expire even though the home relay is unreachable.
	ConfirmsClock func() bool
}

// OfferQueued gives a mesh the packets that it missed, for example because it started
// after they were attempted. It considers the pending messages whose latest attempt
// failed with a transient error, oldest first. For each one that wanted accepts, it
// seals a new packet and calls offer.
//
// This is not an attempt: no relay is contacted, and the outbox and its retry schedule
// do not change. A message that cannot be sealed now is skipped; its next attempt records
// the reason.
//
// Codes: storage_failed, lock_busy.
func (e *Endpoint) OfferQueued(ctx context.Context, wanted func(messageID string) bool, offer func(delivery.Unposted)) error {
	var failed []store.FailedAttempt
	err := e.store.View(ctx, func(tx *store.Tx) (err error) {
		failed, err = tx.OutboxFailed()
		return err
	})
	if err != nil {
		return err
	}
	for _, f := range failed {
		if fault.Code(f.Code).Category() != fault.Transient || !wanted(f.MessageID) {
			continue
		}
		now, err := e.now()
		if err != nil {
			return err
		}
		switch u, err := e.node.Reseal(ctx, f.MessageID, now); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			offer(u)
		case errors.Is(err, fault.LockBusy), errors.Is(err, fault.StorageFailed) && !errors.Is(err, store.ErrDamaged):
			return err
		}
	}
	return nil
}

// ReceiveDirect processes a packet that arrived without a relay
// (06#receive-pipeline). It calls on, which may be nil, with each event after the
// change is stored. It needs no receive lock and may run concurrently with
// [Endpoint.Listen].
//
// final is false if the packet cannot be processed yet. Nothing is kept of such a
// packet; its sender retries. The caller sends the receipt by calling answer, which
// may wait for relays. answer is nil only with an error.
//
// Codes: storage_failed, lock_busy.
func (e *Endpoint) ReceiveDirect(ctx context.Context, p *packet.Packet, on func(Event)) (final bool, answer func(context.Context), err error) {
	now, err := e.now()
	if err != nil {
		return false, nil, err
	}
	r, answer, err := e.node.ReceiveDirect(ctx, p.Value(), now)
	if err != nil {
		return false, nil, err
	}
	_ = e.store.Scrub(context.WithoutCancel(ctx)) // upkeep repeats it
	e.emit(ctx, r, on)
	return r.Outcome.Final(), answer, nil
}

// LocalAgent returns this identity's PublishedAgent without contacting the relay.
// If the stored one is missing, has an old log or is past half of its lifetime,
// LocalAgent signs a new one, which the next upkeep publishes.
//
// Codes: identity_unavailable, invalid_argument for invalid document fields,
// storage_failed.
func (e *Endpoint) LocalAgent(ctx context.Context) (agent *descriptor.PublishedAgent, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		own, ok, err := tx.Own(store.OwnDescriptor)
		if err == nil && ok {
			agent, err = descriptor.DecodeStored(own.Raw)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	// Other differences from the Config do not count: another process may have
	// published newer settings.
	if agent != nil && agent.Usable(now, e.config.Identity.State()) && !tooFarAhead(agent.IssuedAt, now) &&
		2*(agent.ExpiresAt-now) >= agent.ExpiresAt-agent.IssuedAt {
		return agent, nil
	}
	p := &publication{Endpoint: e, now: now}
	err = e.store.Update(ctx, func(tx *store.Tx) (err error) {
		agent, _, err = p.prepareDescriptor(tx, -1)
		return err
	})
	return agent, err
}

// checkClockForExpiry is checkClock, except that the mesh can confirm the clock in
// place of an unreachable relay.
func (e *Endpoint) checkClockForExpiry(ctx context.Context, now int64) error {
	err := e.checkClock(ctx, now)
	unreachable := fault.CodeOf(err).Category() == fault.Transient || errors.Is(err, context.DeadlineExceeded)
	if confirms := e.config.Mesh.ConfirmsClock; unreachable && confirms != nil && confirms() {
		return nil
	}
	return err
}

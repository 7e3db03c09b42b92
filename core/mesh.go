package core

import (
	"context"
	"errors"
	"math"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Mesh carries packets without a relay. It cannot change the outbox: only the
// recipient's receipt settles a message. Its functions may be nil, and may be called from
// several goroutines at once.
type Mesh struct {
	// Links are used first, whatever state the relays are in.
	Links delivery.Links
	// Offer is called with a packet for neighbours to forward: after every relay of the
	// recipient has failed with a transient error, when they are slow to accept
	// it, and for the receipts of [Endpoint.ReceiveDirectAll].
	Offer func(context.Context, delivery.Unposted)
	// ConfirmsClock reports whether another device has accepted the local clock.
	// If so, overdue messages expire even though the home relay is unreachable.
	ConfirmsClock func() bool
	// Neighbours returns the ACE IDs of the linked nodes. Only explanations use it.
	Neighbours func(context.Context) []string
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

// ReceiveDirectAll is [Endpoint.ReceiveDirect] for several packets, which share their
// commits. It sends the receipts itself. The caller must call wait; see
// [delivery.Node.ReceiveDirectAll].
func (e *Endpoint) ReceiveDirectAll(ctx context.Context, packets []*packet.Packet, on func(Event)) (results []delivery.DirectResult, wait func(context.Context)) {
	values := make([]wire.Value, len(packets))
	for i, p := range packets {
		values[i] = p.Value()
	}
	results, wait = e.node.ReceiveDirectAll(ctx, values, e.config.Clock)
	_ = e.store.Scrub(context.WithoutCancel(ctx)) // upkeep repeats it
	for _, r := range results {
		e.emit(ctx, r.Result, on)
	}
	return results, wait
}

// ResumeLink sends a neighbour what is waiting for it: a due permit refresh, the pending
// messages that have had an attempt, and then those that have had none. Call it when the
// link comes up, and when the neighbour has sent a new permit.
//
// Codes: storage_failed, lock_busy.
func (e *Endpoint) ResumeLink(ctx context.Context, peer string) error {
	e.renewOverLink(ctx, peer)
	if err := e.node.SendPending(ctx, peer, e.config.Clock); err != nil {
		return err
	}
	var due []store.Due
	err := e.store.View(ctx, func(tx *store.Tx) (err error) {
		due, err = tx.OutboxUnattempted(peer, math.MaxInt32)
		return err
	})
	if err == nil {
		_, err = e.sendIfIdle(ctx, nil, dueJobs(due))
	}
	return err
}

// LocalAgent returns this identity's PublishedAgent without contacting the relay.
// If the stored one is missing, has an old log or is past half of its lifetime,
// LocalAgent signs a new one, which the next upkeep publishes. An identity that has no
// card record gets one too, because it holds the contact setting (05#flow step 2). Without
// a relay, both documents follow the Config.
//
// Codes: identity_unavailable, invalid_argument for invalid document fields,
// storage_failed.
func (e *Endpoint) LocalAgent(ctx context.Context) (agent *descriptor.PublishedAgent, err error) {
	return e.presence.LocalAgent(ctx)
}

// meshOnly reports whether links are the endpoint's only route.
func (e *Endpoint) meshOnly() bool { return e.config.Relay == "" && e.config.Mesh.Links.Send != nil }

// ensureContactSource makes sure that there is a descriptor for a contact packet or an
// invitation to carry. For a neighbour it need not be published.
func (e *Endpoint) ensureContactSource(ctx context.Context, peer string, now int64) error {
	if !e.meshOnly() && !e.node.Linked(ctx, peer) {
		return e.presence.EnsurePublished(ctx, now)
	}
	if _, err := e.LocalAgent(ctx); err != nil {
		return err
	}
	return e.presence.NoteDisclosure(ctx)
}

// neighbourCard returns a neighbour's card record if its relays serve one soon, or nil.
func (e *Endpoint) neighbourCard(ctx context.Context, agent *descriptor.PublishedAgent, now int64) *descriptor.CardBundle {
	ctx, cancel := context.WithTimeout(ctx, delivery.SlowRelay)
	defer cancel()
	card, _ := e.lookupCard(ctx, agent, now) // the link works without it
	return card
}

// neighbourHome is openHome for a neighbour. Without a card record the request goes only
// over the link, and the neighbour applies its contact setting (05#flow step 2).
func (e *Endpoint) neighbourHome(ctx context.Context, agent *descriptor.PublishedAgent, now int64) (string, error) {
	withPermit, err := e.node.CanSend(ctx, agent.ACEID, now)
	if err != nil || withPermit {
		return "", err
	}
	contact, _, err := e.Contact(ctx, agent.ACEID)
	if err != nil || contact.State == string(admission.Admitted) {
		return descriptor.NoRelay, err
	}
	if card := e.neighbourCard(ctx, agent, now); card != nil {
		return homeIfOpen(card)
	}
	return descriptor.NoRelay, nil
}

// checkClockForExpiry is checkClock, except that the mesh can confirm the clock in
// place of an unreachable relay.
func (e *Endpoint) checkClockForExpiry(ctx context.Context, now int64) error {
	err := e.presence.CheckClock(ctx, now)
	unreachable := fault.CodeOf(err).Category() == fault.Transient || errors.Is(err, context.DeadlineExceeded)
	if confirms := e.config.Mesh.ConfirmsClock; unreachable && confirms != nil && confirms() {
		return nil
	}
	return err
}

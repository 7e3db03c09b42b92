package core

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
)

// MaxLifetime is the longest lifetime of a text or file, in seconds: 90 days.
const MaxLifetime = delivery.MaxLifetime

// Revive queues an expired message again, with the default lifetime. It keeps its ID, so a
// peer that has it already only confirms it. Revive also queues a text that the peer has
// rejected with unknown_prekey. Any other message is returned unchanged. The
// copy of an expired file is kept for 30 days; [Endpoint.SendFiles] sends its parts again.
//
// Codes: invalid_argument for an unknown message, a file whose copy is gone, and a message of
// a deal or task; not_permitted if the policy denies it or the peer has given no permit,
// and for an agent or a handler if a new message would be held for approval.
func (e *Endpoint) Revive(ctx context.Context, messageID string) (Outgoing, error) {
	now, err := e.now()
	if err != nil {
		return Outgoing{}, err
	}
	// Queuing needs no relay. Only a clock that a relay refuses must not restart the lifetime.
	if err := e.expireIfOverdue(ctx, messageID, now); err != nil && fault.CodeOf(err).Category() != fault.Transient {
		return Outgoing{}, err
	}
	entry, err := e.node.Revive(ctx, messageID, now)
	if err != nil {
		return Outgoing{}, err
	}
	return e.viewOutgoing(ctx, entry)
}

// markLapses is the upkeep step that finds expired permits. It precedes the card, which
// opens for them, and needs a clock that the relay has accepted.
func (u *upkeep) markLapses(ctx context.Context) error {
	if u.report.HomeFailure() != nil {
		return nil
	}
	return u.node.MarkLapses(ctx, u.now)
}

// isAway reports whether a request failed only because the peer has no current descriptor,
// accepts no request, or has not fetched the earlier ones. That is not a failure of upkeep.
func isAway(err error) bool {
	return errors.Is(err, fault.UnknownPeer) || errors.Is(err, fault.NotPermitted) || delivery.IsRateLimit(err)
}

// afterRefresh marks a contact as lapsed if a refresh has revealed that. A refresh that was
// sent without a permit counts as the first request to reconnect.
func (e *Endpoint) afterRefresh(ctx context.Context, peer string, failure error, now int64) {
	// The next upkeep finds the lapse if the store fails here.
	if reconnecting, _ := e.node.CheckLapse(ctx, peer, now); reconnecting && failure == nil {
		_ = e.node.Repeated(ctx, peer, now)
	}
}

// renewOverLink sends a neighbour a request if a permit refresh is due or the contact has
// lapsed. A link needs no permit, so both cards may be closed. Upkeep retries a failure.
func (e *Endpoint) renewOverLink(ctx context.Context, peer string) {
	now, err := e.now()
	if err != nil {
		return
	}
	lapsed, _ := e.node.CheckLapse(ctx, peer, now)
	switch {
	case !lapsed:
		_ = e.refreshBefore(ctx, peer)
	case e.ensureContactSource(ctx, peer, now) == nil:
		_ = e.refreshPermit(ctx, peer, now)
	}
}

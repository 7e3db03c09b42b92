package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/profile/revoke"
)

// Revocation is the result of [Endpoint.Revoke].
type Revocation struct {
	Abandoned int  // unfinished messages to the peer
	Notified  bool // the peer's relay accepted the notice during this call
	// NoticeErr is why the notice could not be sent, or nil. The contact is revoked
	// anyway. Call Revoke again to retry the notice.
	NoticeErr error
}

// Revoke ends the contact with a peer, or withdraws a request to it. The peer
// becomes a stranger, and the permits issued to it no longer readmit it. It may ask
// for contact again; [Config.Accept] does not apply to that request. Unfinished
// messages to it are abandoned with the reason contact_revoked.
//
// A peer that lists the profile of package revoke gets a notice, if this identity
// holds its permit. The home relay is not told, so it still queues the peer's
// packets; [Endpoint.Block] stops that.
//
// Codes: invalid_argument if there has been no contact, storage_failed.
func (e *Endpoint) Revoke(ctx context.Context, aceID string) (r Revocation, err error) {
	now, err := e.now()
	if err != nil {
		return r, err
	}
	if r.Abandoned, err = e.node.Revoke(ctx, aceID, now); err != nil {
		return Revocation{}, err
	}
	r.Notified, r.NoticeErr = e.node.NotifyRevoked(ctx, aceID, revoke.Manifest(), now)
	return r, nil
}

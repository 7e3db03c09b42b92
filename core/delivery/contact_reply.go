package delivery

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
)

// The transaction that accepts a request without a decision also records that its reply is
// pending. A contact packet has one attempt (06#receipts), so the peer is due a refresh until
// a relay accepts a reply. That refresh is a new reply, because a requester that is still
// pending would hold a request for its owner's decision (05#flow step 2).

// sendReply sends a pending reply. It stays pending after a transient failure or a cancellation.
func (n *Node) sendReply(ctx context.Context, reply contactPacket, now int64) error {
	err := n.sendContact(ctx, reply, now)
	if err == nil || isTransient(err) || ctx.Err() != nil || errors.Is(err, context.Canceled) {
		return err
	}
	return errors.Join(err, n.dropReply(ctx, reply.to.ID))
}

func (n *Node) dropReply(ctx context.Context, id string) error {
	return n.store.Update(ctx, func(tx *store.Tx) error { return tx.SetPendingReply(id, "") })
}

// RepeatReply sends the pending reply to an admitted peer's request, and reports whether there
// was one. It drops the reply if no valid permit from the peer is left.
//
// Codes: identity_unavailable, and those of lookups and relays.
func (n *Node) RepeatReply(ctx context.Context, id string, now int64) (pending bool, err error) {
	reply := contactPacket{kind: admission.Accepted}
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		if reply.profile, err = tx.PendingReply(id); err != nil || reply.profile == "" {
			return err
		}
		if reply.to, err = n.peers.Load(tx, id, now); err == nil {
			reply.permit, err = n.peers.HeldPermit(tx, reply.to, now)
		}
		return err
	})
	switch {
	case err != nil || reply.profile == "":
		return false, err
	case reply.permit == nil:
		return false, n.dropReply(ctx, id)
	}
	return true, n.sendReply(ctx, reply, now)
}

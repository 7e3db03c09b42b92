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
	sendErr := n.sendContact(ctx, reply, now)
	if sendErr == nil {
		return nil
	}

	cancelled := ctx.Err() != nil || errors.Is(sendErr, context.Canceled)
	if cancelled || isTransient(sendErr) {
		return sendErr
	}

	dropErr := n.dropReply(ctx, reply.to.ID)
	return errors.Join(sendErr, dropErr)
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
		reply.profile, err = tx.PendingReply(id)
		if err != nil {
			return err
		}

		pending = reply.profile != ""
		if !pending {
			return nil
		}
		return n.addressContactPacket(tx, &reply, id, now)
	})
	if err != nil {
		return false, err
	}
	if !pending {
		return false, nil
	}

	if reply.permit == nil {
		return false, n.dropReply(ctx, id)
	}
	return true, n.sendReply(ctx, reply, now)
}

package delivery

import (
	"context"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// A relay keeps two requests without a permit from one network (07#send step 5), so it refuses
// the third colleague who asks an absent peer. That request is repeated as a new packet until
// a relay accepts one, or until the peer is no longer pending.

// ReasonRefused is the reason for repeating a request that the allowance for strangers refused.
const ReasonRefused = "refused"

// ErrRequestRepeated is part of the error for a contact request that pulls, listeners and
// upkeep will repeat.
var ErrRequestRepeated = errors.New("the peer's relay has no room for another contact request")

func isInboxFull(err error) bool {
	return relayerr.Remote(err) == string(relayapi.RecipientInboxFull)
}

// keepIfRefused stores a request for repetition if it failed because the relay's allowance for
// strangers is used up. It returns the error to report for the request.
func (n *Node) keepIfRefused(ctx context.Context, q ContactRequest, failure error) error {
	if !isInboxFull(failure) {
		return failure
	}

	err := n.store.Update(ctx, func(tx *store.Tx) error {
		if err := tx.SetRefusedRequest(q.To, q.Note); err != nil {
			return err
		}
		return tx.SetRequestRepeated(q.To, 0)
	})
	if err != nil {
		return err
	}
	return fmt.Errorf("%w: %w", ErrRequestRepeated, failure)
}

func (*Node) expectsNone(*store.Tx, int64) (int, error) { return 0, nil }

// refusedPeers returns the pending peers whose request no relay has accepted.
func (n *Node) refusedPeers(tx *store.Tx, now int64) ([]string, error) {
	refused, err := tx.RefusedRequests()
	if err != nil {
		return nil, err
	}

	var pending []string
	for _, peer := range refused {
		row, _, err := tx.Contact(peer, now)
		if err != nil {
			return nil, err
		}
		if row.State == string(admission.Pending) {
			pending = append(pending, peer)
		}
	}
	return pending, nil
}

// RepeatRefused sends the refused request to a peer again, with its profile and note, and
// reports whether there is one. address looks the peer up. The request keeps its expiry.
func (n *Node) RepeatRefused(
	ctx context.Context, id string, address func() (ContactRequest, error), now int64,
) (found bool, err error) {
	packet := contactPacket{kind: admission.Request}
	err = n.store.View(ctx, func(tx *store.Tx) error {
		text, refused, err := tx.RefusedRequest(id)
		if err != nil {
			return err
		}
		if !refused {
			return nil
		}

		row, _, err := tx.Contact(id, now)
		if err != nil {
			return err
		}
		found = row.State == string(admission.Pending)
		packet.note = text
		packet.profile = row.Profile
		return nil
	})
	if err != nil {
		return found, err
	}
	if !found {
		return false, nil
	}

	sendErr := n.sendRefused(ctx, id, packet, address, now)
	if isInboxFull(sendErr) {
		return true, fmt.Errorf("%w: %w", ErrRequestRepeated, sendErr)
	}

	// Only success, a closed card or a block stops the repetition.
	final := sendErr == nil || errors.Is(sendErr, fault.NotPermitted)
	if !final {
		return true, sendErr
	}

	err = n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		return tx.DeleteRefusedRequest(id)
	})
	if err != nil {
		return true, err
	}
	return true, sendErr
}

// sendRefused looks the peer up and sends packet. Without a permit, it uses the peer's home relay.
func (n *Node) sendRefused(
	ctx context.Context, id string, packet contactPacket, address func() (ContactRequest, error), now int64,
) error {
	request, err := address()
	if err != nil {
		return err
	}

	err = n.store.View(ctx, func(tx *store.Tx) error {
		return n.addressContactPacket(tx, &packet, id, now)
	})
	if err != nil {
		return err
	}

	if packet.permit == nil {
		packet.relays = []string{request.Home}
	}
	return n.sendContact(ctx, packet, now)
}

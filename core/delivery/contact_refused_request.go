package delivery

import (
	"cmp"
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

func isInboxFull(err error) bool { return relayerr.Remote(err) == string(relayapi.RecipientInboxFull) }

// keepIfRefused has a request repeated if failure is the refusal of the allowance.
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
	return cmp.Or(err, fmt.Errorf("%w: %w", ErrRequestRepeated, failure))
}

func (*Node) expectsNone(*store.Tx, int64) (int, error) { return 0, nil }

// refusedPeers returns the pending peers whose request no relay has accepted.
func (n *Node) refusedPeers(tx *store.Tx, now int64) (peers []string, err error) {
	all, err := tx.RefusedRequests()
	for _, peer := range all {
		row, _, err := tx.Contact(peer, now)
		if err != nil {
			return nil, err
		}
		if row.State == string(admission.Pending) {
			peers = append(peers, peer)
		}
	}
	return peers, err
}

// RepeatRefused sends the refused request to a peer again, with its profile and note, and
// reports whether there is one. address looks the peer up. The request keeps its expiry.
func (n *Node) RepeatRefused(ctx context.Context, id string, address func() (ContactRequest, error), now int64) (found bool, err error) {
	packet := contactPacket{kind: admission.Request}
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		if packet.note, found, err = tx.RefusedRequest(id); err != nil || !found {
			return err
		}
		row, _, err := tx.Contact(id, now)
		packet.profile, found = row.Profile, row.State == string(admission.Pending)
		return err
	})
	if err != nil || !found {
		return found, err
	}
	switch err = n.sendRefused(ctx, id, packet, address, now); {
	case isInboxFull(err):
		return true, fmt.Errorf("%w: %w", ErrRequestRepeated, err)
	case err != nil && !errors.Is(err, fault.NotPermitted): // only a closed card or a block is final
		return true, err
	}
	deleteErr := n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return tx.DeleteRefusedRequest(id) })
	return true, cmp.Or(deleteErr, err)
}

func (n *Node) sendRefused(ctx context.Context, id string, packet contactPacket, address func() (ContactRequest, error), now int64) error {
	q, err := address()
	if err != nil {
		return err
	}
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		if packet.to, err = n.peers.Load(tx, id, now); err == nil {
			packet.permit, err = n.peers.HeldPermit(tx, packet.to, now)
		}
		return err
	})
	if err != nil {
		return err
	}
	if packet.permit == nil {
		packet.relays = []string{q.Home}
	}
	return n.sendContact(ctx, packet, now)
}

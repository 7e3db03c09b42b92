package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// postCore seals a packet of the core profile, which bypasses the outbox, to the peer's
// published prekey, and posts it. permit may be nil.
func (n *Node) postCore(
	ctx context.Context, to peers.Peer, relays []string, content packet.Content, permit *admission.Permit, now int64,
) error {
	var keys sealingKeys
	err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
		keys, err = n.sealingKeys(tx, &peerCache{}, to.ID, to.Agent.Prekey, now)
		return err
	})
	if err != nil {
		return err
	}

	sealed, err := n.sealWith(keys, to.ID, suite.NewMessageID(), content)
	if err != nil {
		return err
	}

	parcel := &route.Parcel{Packet: sealed, Permit: rawPermit(permit)}
	n.router.Post(ctx, route.Route{Relays: relays}, parcel)
	return parcel.Err
}

// sealingKeys is what packets to one peer with the same timestamp can share.
type sealingKeys struct {
	to      *suite.EncapsulationKey
	offered []byte // the peer prekey to carry; its seed is committed
	t       int64  // the packet's timestamp
}

// sealingKeys returns the keys for packets that are encrypted to prekey. It stores the peer prekey
// that the packets offer, so tx must commit before they are posted.
//
// Code: invalid_argument if prekey cannot be encapsulated to.
func (n *Node) sealingKeys(
	tx *store.Tx, cache *peerCache, to string, prekey []byte, now int64,
) (keys sealingKeys, err error) {
	keys.t = n.id.SigningTime(now)

	parse := func() (*suite.EncapsulationKey, error) { return suite.ParseEncapsulationKey(prekey) }
	keys.to, err = once(&cache.key, parse)
	if err != nil {
		return keys, fault.Wrapf(fault.InvalidArgument, err, "prekey of %s", to)
	}

	keys.offered, err = cache.offer(tx, to, keys.t, now)
	return keys, err
}

// sealWith adds the offered peer prekey to the content, encrypts it and signs it
// (06#outbox-sender step 2).
func (n *Node) sealWith(keys sealingKeys, to, messageID string, c packet.Content) (*packet.Packet, error) {
	c.Prekey = keys.offered
	plaintext, err := c.Canonical()
	if err != nil {
		return nil, err
	}
	return packet.Seal(n.id, to, messageID, keys.t, plaintext, keys.to)
}

func rawPermit(permit *admission.Permit) []byte {
	if permit == nil {
		return nil
	}
	return permit.Raw()
}

// unqueued is an application packet that bypasses the outbox.
type unqueued struct {
	messageID string
	content   packet.Content
}

// postUnqueued seals and posts packets like the first attempts of messages
// (06#outbox-sender steps 1 to 3), in order and until one fails. It returns one attempt per
// packet, or an error if none was posted.
func (n *Node) postUnqueued(
	ctx context.Context, to string, link route.LinkRule, now int64, packets ...unqueued,
) ([]*attempt, error) {
	template := attempt{entry: store.OutboxEntry{Peer: to}, number: 1, now: now}
	if err := n.prepare(ctx, &template, n.findDescriptor); err != nil {
		return nil, err
	}

	attempts := make([]*attempt, len(packets))
	for i, p := range packets {
		a := template
		a.entry.MessageID = p.messageID
		a.content = p.content
		attempts[i] = &a
	}
	onAllCores(n, attempts, func(a *attempt) { a.Err = n.sealAttempt(a) })

	parcels := make([]*route.Parcel, len(attempts))
	for i, a := range attempts {
		if a.Err != nil {
			return nil, a.Err
		}
		parcels[i] = &a.Parcel
	}

	n.router.Post(ctx, route.Route{Relays: template.peer.Agent.Relays, Link: link}, parcels...)
	return attempts, nil
}

// coreContent returns the content of a core profile packet.
func (n *Node) coreContent(messageType string, body wire.Value) packet.Content {
	message, ok := n.profiles.Type(messageType)
	if !ok {
		panic("ace: internal error: the core profile is not installed")
	}
	return packet.Content{Type: messageType, SchemaDigest: message.Digest, Body: body}
}

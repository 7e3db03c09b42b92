package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// seal adds the offered peer prekey to the content, encrypts it to a prekey of
// the peer and signs it (06#outbox-sender step 2). Codes: invalid_body (too
// large), invalid_argument (the prekey cannot be encapsulated to),
// identity_unavailable, storage_failed, lock_busy.
func (n *Node) seal(ctx context.Context, to, messageID string, c packet.Content, prekey []byte, now int64) (*packet.Packet, error) {
	keys, err := n.sealingKeys(ctx, to, prekey, now)
	if err != nil {
		return nil, err
	}
	return n.sealWith(keys, to, messageID, c)
}

// sealingKeys is what packets to one peer with the same timestamp can share.
type sealingKeys struct {
	to      *suite.EncapsulationKey
	offered []byte // the peer prekey to carry; its seed is committed
	t       int64  // the packet's timestamp
}

func (n *Node) sealingKeys(ctx context.Context, to string, prekey []byte, now int64) (keys sealingKeys, err error) {
	if keys.to, err = encapsulationKey(to, prekey); err != nil {
		return keys, err
	}
	keys.t = n.id.SigningTime(now)
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		keys.offered, err = (&peerCache{}).offer(tx, to, keys.t, now)
		return err
	})
	return keys, err
}

func (n *Node) sealWith(keys sealingKeys, to, messageID string, c packet.Content) (*packet.Packet, error) {
	c.Prekey = keys.offered
	plaintext, err := c.Canonical()
	if err != nil {
		return nil, err
	}
	return packet.Seal(n.id, to, messageID, keys.t, plaintext, keys.to)
}

func encapsulationKey(peer string, prekey []byte) (*suite.EncapsulationKey, error) {
	key, err := suite.ParseEncapsulationKey(prekey)
	return key, fault.Wrapf(fault.InvalidArgument, err, "prekey of %s", peer)
}

// postCore posts a packet of the core profile, which bypasses the outbox. permit may be nil.
func (n *Node) postCore(ctx context.Context, relays []string, p *packet.Packet, permit *admission.Permit) error {
	parcel := &route.Parcel{Packet: p, Permit: rawPermit(permit)}
	n.router.Post(ctx, route.Route{Relays: relays}, parcel)
	return parcel.Err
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
// (06#outbox-sender steps 1 to 3), in order and until one fails. It returns one result per
// packet, or an error if none was posted.
func (n *Node) postUnqueued(ctx context.Context, to string, link route.LinkRule, now int64, packets ...unqueued) ([]route.Result, error) {
	shared := attempt{entry: store.OutboxEntry{Peer: to}, number: 1, now: now}
	if err := n.prepare(ctx, &shared, n.findDescriptor); err != nil {
		return nil, err
	}
	attempts, parcels := make([]*attempt, len(packets)), make([]*route.Parcel, len(packets))
	for i, p := range packets {
		a := shared
		a.entry.MessageID, a.content = p.messageID, p.content
		attempts[i], parcels[i] = &a, &a.Parcel
	}
	onAllCores(n, attempts, func(a *attempt) { a.Err = n.sealAttempt(a) })
	for _, a := range attempts {
		if a.Err != nil {
			return nil, a.Err
		}
	}
	n.router.Post(ctx, route.Route{Relays: shared.peer.agent.Relays, Link: link}, parcels...)
	results := make([]route.Result, len(parcels))
	for i, p := range parcels {
		results[i] = p.Result
	}
	return results, nil
}

// coreContent returns the content of a core profile packet.
func (n *Node) coreContent(messageType string, body wire.Value) packet.Content {
	message, ok := n.profiles.Type(messageType)
	if !ok {
		panic("ace: internal error: the core profile is not installed")
	}
	return packet.Content{Type: messageType, SchemaDigest: message.Digest, Body: body}
}

package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
)

// Unposted is a sealed packet that no relay has accepted: every relay of its recipient
// failed with a transient error, it has waited [SlowRelay] for them, or it is the receipt
// for a packet from the mesh. The other fields describe what the ciphertext hides, so
// that the sender can decide whether a copy may be stored on the way.
type Unposted struct {
	Packet *packet.Packet
	// Receipt is true for a receipt. The fields below are then zero.
	Receipt            bool
	Type               string // of the message
	Governed           bool   // an installed profile rule applies to the type
	PeerPrekey         bool   // encrypted to a peer prekey, not the published one
	BodyBytes          int    // length of the canonical body
	DescriptorIssuedAt int64  // of the recipient's descriptor that was used
}

func (n *Node) unpostedOf(a *attempt) Unposted {
	_, governed := n.profiles.Rule(a.content.Type)
	return Unposted{
		Packet:             a.Packet,
		Governed:           governed,
		Type:               a.content.Type,
		PeerPrekey:         a.usesPeerPrekey,
		BodyBytes:          len(a.content.Body.Canonical()),
		DescriptorIssuedAt: a.peer.Agent.IssuedAt,
	}
}

// Reseal returns a new packet for a pending message that has had its first attempt. The
// packet is what a retry would post (06#outbox-sender step 2), but Reseal is not an
// attempt: it uses only the cached descriptor, contacts no relay and does not change the
// entry.
//
// Codes: invalid_argument if the message is not such a message, stale_descriptor,
// not_permitted, identity_unavailable, storage_failed, lock_busy.
func (n *Node) Reseal(ctx context.Context, messageID string, now int64) (Unposted, error) {
	entry, err := n.viewEntry(ctx, messageID)
	if err != nil {
		return Unposted{}, err
	}

	awaitsRetry := entry.Attempts > 0 && AsOf(entry, now).State == store.Pending
	if !awaitsRetry {
		return Unposted{}, fault.New(fault.InvalidArgument, "message %s is not waiting for a retry", messageID)
	}

	content, err := n.contentToSend(ctx, entry)
	if err != nil {
		return Unposted{}, err
	}

	a := &attempt{entry: entry, number: entry.Attempts + 1, now: now, content: content}
	if err := n.prepare(ctx, a, n.cachedDescriptor); err != nil {
		return Unposted{}, err
	}
	if err := n.sealAttempt(a); err != nil {
		return Unposted{}, err
	}
	return n.unpostedOf(a), nil
}

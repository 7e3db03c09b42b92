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

// The bounds of what a custodian stores (custody#the-classes). A frame of 128 KiB has a header too.
const (
	maxDepositBodyBytes   = 32 << 10
	maxDepositPacketBytes = 128<<10 - 512
)

// copyForNeighbours returns what neighbours get of a sealed attempt. Recovery data holds the
// sender's whole key event log, so the copy leaves it out if a custodian could not store it.
func (n *Node) copyForNeighbours(a *attempt) Unposted {
	u := n.unpostedOf(a)
	mayBeStored := !u.Governed && u.BodyBytes <= maxDepositBodyBytes
	tooLarge := len(u.Packet.Raw()) > maxDepositPacketBytes
	if !mayBeStored || !tooLarge || a.recovery == nil {
		return u
	}

	small := &attempt{entry: a.entry, number: a.number, now: a.now, content: a.content, recipient: a.recipient}
	small.recovery = nil
	if err := n.sealAttempt(small); err != nil {
		return u // neighbours can still forward the large packet
	}

	a.copyLacksRecovery = true
	u.Packet = small.Packet
	return u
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
// entry. It leaves out recovery data that would make the packet too large for custody.
//
// Codes: invalid_argument if the message is not such a message, stale_descriptor,
// not_permitted, identity_unavailable, storage_failed, lock_busy.
func (n *Node) Reseal(ctx context.Context, messageID string, now int64) (Unposted, error) {
	a, err := n.sealRetry(ctx, messageID, now)
	if err != nil {
		return Unposted{}, err
	}
	return n.copyForNeighbours(a), nil
}

// sealRetry seals what the next retry of a message would post.
func (n *Node) sealRetry(ctx context.Context, messageID string, now int64) (*attempt, error) {
	entry, err := n.viewEntry(ctx, messageID)
	if err != nil {
		return nil, err
	}

	awaitsRetry := entry.Attempts > 0 && AsOf(entry, now).State == store.Pending
	if !awaitsRetry {
		return nil, fault.New(fault.InvalidArgument, "message %s is not waiting for a retry", messageID)
	}

	content, err := n.contentToSend(ctx, entry)
	if err != nil {
		return nil, err
	}

	a := &attempt{entry: entry, number: entry.Attempts + 1, now: now, content: content}
	if err := n.prepare(ctx, a, n.cachedDescriptor); err != nil {
		return nil, err
	}
	if err := n.sealAttempt(a); err != nil {
		return nil, err
	}
	return a, nil
}

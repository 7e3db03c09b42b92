package delivery

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

const (
	// SlowRelay is how long a relay may take before the mesh is used without it.
	SlowRelay = route.SlowRelay
	// sendPendingWindow limits the packets of SendPending that await their receipt.
	sendPendingWindow = 64
	// sendPendingTimeout is how long SendPending waits for a full link to make progress.
	sendPendingTimeout = 30 * time.Second
)

// Links are direct connections to peers. Set Neighbour and Send, or neither. They are called
// concurrently and must return promptly.
type Links struct {
	// Neighbour returns the PublishedAgent that a peer presented on its link, as JSON,
	// or nil if there is no link to the peer.
	Neighbour func(ctx context.Context, aceID string) []byte
	// Send queues a packet on the link to its recipient and reports whether it did.
	Send func(context.Context, *packet.Packet) bool
	// SendAll, if not nil, is Send for several packets to one recipient. It returns how
	// many of the first ones it has queued.
	SendAll func(context.Context, []*packet.Packet) int
}

func (l Links) neighbour(ctx context.Context, aceID string) []byte {
	if l.Neighbour == nil {
		return nil
	}
	return l.Neighbour(ctx, aceID)
}

// send queues packets for one recipient, and returns how many of the first ones it has queued.
func (l Links) send(ctx context.Context, packets []*packet.Packet) (queued int) {
	if l.SendAll != nil {
		return l.SendAll(ctx, packets)
	}
	for l.Send != nil && queued < len(packets) && l.Send(ctx, packets[queued]) {
		queued++
	}
	return queued
}

// Linked reports whether there is a direct link to a peer.
func (n *Node) Linked(ctx context.Context, aceID string) bool {
	return n.links.neighbour(ctx, aceID) != nil
}

// Find is [Node.Lookup], except that a neighbour's descriptor comes from its link.
func (n *Node) Find(ctx context.Context, id string, now int64) (found Found, linked bool, err error) {
	if published, err := wire.Parse(n.links.neighbour(ctx, id), wire.MaxJSONDepth); err == nil {
		if found, err := n.ImportAgent(ctx, published, now); err == nil && found.Agent.ACEID == id {
			return found, true, nil
		}
	}
	found, err = n.Lookup(ctx, id, now)
	return found, false, err
}

// SendPending sends a neighbour new packets of the pending messages to it that have had
// an attempt, oldest first. Like [Node.Reseal], it contacts no relay and changes no entry.
// It stops when the link takes no more. Codes: storage_failed, lock_busy.
func (n *Node) SendPending(ctx context.Context, peer string, clock func() int64) error {
	var ids []string
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		ids, err = tx.OutboxAttempted(peer)
		return err
	})
	var sent []string // not known to be settled
	for _, id := range ids {
		u, err := n.Reseal(ctx, id, clock())
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			continue // the message's next attempt records the reason
		}
		// Receipts pace the sending, so that the link keeps room for other packets.
		if len(sent) == sendPendingWindow {
			route.Await(ctx, route.LinkHeadStart, n.isSettled(sent[0]))
			sent = sent[1:]
		}
		for ; n.links.send(ctx, []*packet.Packet{u.Packet}) == 0; sent = sent[1:] {
			if len(sent) == 0 || !route.Await(ctx, sendPendingTimeout, n.isSettled(sent[0])) {
				return nil
			}
		}
		sent = append(sent, id)
	}
	return err
}

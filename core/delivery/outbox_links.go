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
	if l.Send == nil {
		return 0
	}

	for i, p := range packets {
		if !l.Send(ctx, p) {
			return i
		}
	}
	return len(packets)
}

// Linked reports whether there is a direct link to a peer.
func (n *Node) Linked(ctx context.Context, aceID string) bool {
	return n.links.neighbour(ctx, aceID) != nil
}

// Find is [Node.Lookup], except that a neighbour's descriptor comes from its link.
func (n *Node) Find(ctx context.Context, id string, now int64) (found Found, linked bool, err error) {
	if found, ok := n.importNeighbour(ctx, id, now); ok {
		return found, true, nil
	}

	found, err = n.Lookup(ctx, id, now)
	return found, false, err
}

// importNeighbour imports the descriptor that a peer presented on its link. It reports false if
// there is no link, or if the descriptor is invalid or belongs to another identity.
func (n *Node) importNeighbour(ctx context.Context, id string, now int64) (Found, bool) {
	published, err := wire.Parse(n.links.neighbour(ctx, id), wire.MaxJSONDepth)
	if err != nil {
		return Found{}, false
	}

	found, err := n.ImportAgent(ctx, published, now)
	if err != nil {
		return Found{}, false
	}
	return found, found.Agent.ACEID == id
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
	if err != nil {
		return err
	}

	var inFlight []string // the messages that may still await their receipt, oldest first
	for _, id := range ids {
		resealed, err := n.sealRetry(ctx, id, clock())
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			continue // the message's next attempt records the reason
		}

		// Receipts pace the sending, so that the link keeps room for other packets.
		if len(inFlight) == sendPendingWindow {
			route.Await(ctx, route.LinkHeadStart, n.isSettled(inFlight[0]))
			inFlight = inFlight[1:]
		}

		// While the link is full, wait for the oldest receipt and try again.
		for n.links.send(ctx, []*packet.Packet{resealed.Packet}) == 0 {
			if len(inFlight) == 0 {
				return nil
			}
			if !route.Await(ctx, sendPendingTimeout, n.isSettled(inFlight[0])) {
				return nil
			}
			inFlight = inFlight[1:]
		}
		inFlight = append(inFlight, id)
	}
	return nil
}

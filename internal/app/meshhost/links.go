package meshhost

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/mesh/meshctl"
)

// Hooks connects an endpoint to the identity's mesh node, in whichever process
// that runs. The hooks do nothing while there is no node.
func (h *Host) Hooks() core.Mesh {
	var said sync.Map // a batch gets each note once
	offer := func(ctx context.Context, u delivery.Unposted) {
		if note := h.offer(ctx, u); note != "" {
			if _, repeated := said.LoadOrStore(note, true); !repeated {
				h.owner.Process.Say("%s", note)
			}
		}
	}
	links := &directLinks{host: h}
	return core.Mesh{
		Links:      delivery.Links{Neighbour: links.neighbour, Send: links.send, SendAll: links.sendAll},
		Offer:      offer,
		Neighbours: links.neighbours,
		ConfirmsClock: func() bool {
			// A neighbour refuses the proof of a clock that is ahead of its own.
			node := h.node.Load()
			return node != nil && len(node.Peers().Peers) > 0
		},
	}
}

// unresponsiveNodePause is how long a process does without the links of a node that has
// not responded, so that a suspended node does not delay every packet.
const unresponsiveNodePause = time.Minute

// directLinks are the direct links of the identity's node.
type directLinks struct {
	host        *Host
	pausedUntil atomic.Pointer[time.Time]
}

func (l *directLinks) neighbour(ctx context.Context, aceID string) []byte {
	if node := l.host.node.Load(); node != nil {
		return node.Neighbour(aceID)
	}
	return l.call(ctx, meshctl.Request{Op: meshctl.Neighbour, Peer: aceID}).Agent
}

func (l *directLinks) neighbours(ctx context.Context) (ids []string) {
	for _, p := range l.call(ctx, meshctl.Request{Op: meshctl.Status}).State.Peers.Peers {
		ids = append(ids, p.Peer)
	}
	return ids
}

func (l *directLinks) send(ctx context.Context, p *packet.Packet) bool {
	return l.sendAll(ctx, []*packet.Packet{p}) == 1
}

func (l *directLinks) sendAll(ctx context.Context, packets []*packet.Packet) int {
	if node := l.host.node.Load(); node != nil {
		return meshctl.SendOn(node, packets)
	}
	if l.neighbour(ctx, packets[0].To) == nil {
		return 0
	}
	q := meshctl.Request{Op: meshctl.Send}
	for _, p := range packets {
		q.Packets = append(q.Packets, p.Raw())
	}
	return l.call(ctx, q).Queued
}

// call asks the node of another process. A failure means that there is no link.
func (l *directLinks) call(ctx context.Context, q meshctl.Request) meshctl.Response {
	if until := l.pausedUntil.Load(); until != nil && time.Now().Before(*until) {
		return meshctl.Response{}
	}
	limited, cancel := context.WithTimeout(ctx, delivery.SlowRelay)
	defer cancel()
	r, err := l.host.owner.Dir.Call(limited, q)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		l.pausedUntil.Store(new(time.Now().Add(unresponsiveNodePause)))
	}
	return r
}

// offer passes a packet to the node. It returns a note for the sender, or "".
func (h *Host) offer(ctx context.Context, u delivery.Unposted) (note string) {
	m := custodyFacts(u)
	if node := h.node.Load(); node != nil {
		meshctl.OfferTo(node, u.Packet, m)
		return ""
	}
	_, err := h.owner.Dir.Call(ctx, meshctl.Request{Op: meshctl.Offer, Packet: u.Packet.Raw(), Message: m})
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, meshctl.ErrNotRunning):
		if !u.Receipt && h.owner.Config().On() {
			return "the mesh is configured but not running; start ace mesh serve to offer the message to your neighbours"
		}
	case err != nil:
		h.owner.Process.Warn("could not pass the packet to the mesh: %v", err)
	case !u.Receipt && !m.IsFile(): // the sending command says what a file needs
		return "no relay has accepted the message, so it is offered to your mesh neighbours" + custodyCaveat(*m, len(u.Packet.Raw()))
	}
	return ""
}

// custodyFacts returns what decides whether a packet may go into custody, or nil for a
// receipt.
func custodyFacts(u delivery.Unposted) *custody.Message {
	if u.Receipt {
		return nil
	}
	return &custody.Message{
		Type: u.Type, Governed: u.Governed, PublishedPrekey: !u.PeerPrekey,
		BodyBytes: u.BodyBytes, DescriptorAge: u.Packet.Timestamp - u.DescriptorIssuedAt,
	}
}

// custodyCaveat warns a sender who might leave too early that no neighbour will store
// an attempt (custody#the-classes).
func custodyCaveat(m custody.Message, size int) string {
	switch {
	case m.Carried(size):
		return ""
	case m.RetryCarried(size):
		return "; only the next attempt can go into custody, so keep the node running"
	}
	return "; they can forward it but cannot take it into custody"
}

package mesh

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/custody"
)

const (
	maxMalformed    = 8 // frames per link and minute
	echoTime        = time.Minute
	maxInboxPackets = 64
	maxInboxBytes   = 16 << 20

	// A packet from an unknown sender costs a decapsulation before it is
	// authenticated. This budget covers all links.
	strangerBurst    = 64
	strangerInterval = 15 * time.Second
)

// dropReason says why a received frame was dropped; "" means that it was not.
type dropReason string

const (
	dropMalformed        dropReason = "malformed"
	dropOwnEcho          dropReason = "own_echo"
	dropStorageFailed    dropReason = "storage_failed"
	dropBlockedSender    dropReason = "blocked_sender"
	dropUnknownPrefix    dropReason = "unknown_prefix"
	dropControlMisrouted dropReason = "control_misrouted"
	dropControlStale     dropReason = "control_stale"
	dropControlUnsigned  dropReason = "control_unsigned"
	dropBadPacket        dropReason = "bad_packet"
	dropStalePacket      dropReason = "stale_packet"
	dropPeerRate         dropReason = "peer_rate"
	dropEcho             dropReason = "echo"
	dropStrangerBudget   dropReason = "stranger_budget"
	dropReceiverBusy     dropReason = "receiver_busy"
)

// receive handles one frame from a link. Drops are counted and never answered.
// An error closes the link.
func (n *Node) receive(ctx context.Context, l *link, data []byte) error {
	reason := n.route(ctx, l, data)
	n.mu.Lock()
	l.framesIn++
	n.status.Frames.Received++
	if reason != "" {
		n.status.Frames.Dropped[string(reason)]++
	}
	n.mu.Unlock()
	if reason != dropMalformed {
		return nil
	}
	l.malformed = slices.DeleteFunc(l.malformed, func(t time.Time) bool { return time.Since(t) >= time.Minute })
	if l.malformed = append(l.malformed, time.Now()); len(l.malformed) > maxMalformed {
		return errAbusive
	}
	return nil
}

func (n *Node) route(ctx context.Context, l *link, data []byte) dropReason {
	f, request, err := decodeFrame(data)
	if err != nil {
		return dropMalformed
	}
	if f.sender == n.id {
		return dropOwnEcho
	}
	standing, err := n.host.Standing(ctx, f.sender)
	switch {
	case err != nil:
		return dropStorageFailed
	case standing == Blocked:
		return dropBlockedSender
	case strings.HasPrefix(f.content, custody.ReceiptPrefix):
		return n.receiveControl(ctx, l, f)
	case !f.isPacket():
		return dropUnknownPrefix
	}
	p, err := f.packet()
	switch {
	case err != nil:
		return dropBadPacket
	case p.CheckWindow(n.now().Unix()) != nil:
		return dropStalePacket
	case f.recipient == n.id:
		return n.receiveLocal(l, inbound{p, f.key()}, standing)
	}
	fw := n.newForward(f, request, p.Timestamp, l)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.admit(fw, f)
	return ""
}

// receiveControl handles a custody receipt (custody#authentication,
// custody#what-the-depositor-does-with-it). Its only input from the outbox is
// whether the message is pending, and its only effect is one time in memory.
func (n *Node) receiveControl(ctx context.Context, l *link, f *frame) dropReason {
	if f.recipient != n.id || f.sender != l.peer || f.hops != 0 {
		return dropControlMisrouted
	}
	nowMS := n.nowMS()
	if max(nowMS-f.timestampMS, f.timestampMS-nowMS) > wire.TimestampWindowSeconds*1000 {
		return dropControlStale
	}
	n.mu.Lock()
	allowed := n.limits.take(l.peer, limitControl, time.Now())
	n.mu.Unlock()
	if !allowed {
		return dropPeerRate
	}
	if !f.signedBy(l.state, nowMS/1000) {
		return dropControlUnsigned
	}
	receipt, err := custody.DecodeReceipt(f.content)
	if err != nil || !n.host.Pending(ctx, receipt.ID) {
		n.mu.Lock()
		n.status.Own.ReceiptsIgnored++
		n.mu.Unlock()
		return ""
	}
	n.mu.Lock()
	untilMS := n.receipts.Add(l.peer, receipt, f.timestampMS, nowMS)
	n.status.Own.ReceiptsReceived++
	n.mu.Unlock()
	n.emit(Event{Kind: EventReceipt, Peer: l.peer, MessageID: receipt.ID, ExpiresAt: untilMS / 1000})
	return ""
}

// inbound is a packet for this device.
type inbound struct {
	packet *packet.Packet
	key    frameKey
}

// receiveLocal applies the limits that a relay would otherwise enforce.
func (n *Node) receiveLocal(l *link, in inbound, sender Standing) dropReason {
	n.mu.Lock()
	defer n.mu.Unlock()
	now, size := time.Now(), len(in.packet.Raw())
	switch {
	case !n.limits.take(l.peer, limitLocal, now):
		return dropPeerRate
	case n.handled.has(in.key, now):
		return dropEcho
	case sender == Stranger && !(n.limits.take(l.peer, limitStranger, now) && n.strangers.take(rate{strangerBurst, strangerInterval}, now)):
		return dropStrangerBudget
	case len(n.inbox) == cap(n.inbox) || n.inboxBytes+size > maxInboxBytes:
		return dropReceiverBusy
	}
	n.inboxBytes += size
	n.inbox <- in
	return ""
}

// deliverLoop passes packets to the host, one at a time.
func (n *Node) deliverLoop(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case in := <-n.inbox:
			n.deliver(ctx, in)
		case <-ctx.Done():
		}
	}
}

func (n *Node) deliver(ctx context.Context, in inbound) {
	n.mu.Lock()
	n.inboxBytes -= len(in.packet.Raw())
	// Copies that took different routes can be in the queue together.
	echo := n.handled.has(in.key, time.Now())
	if echo {
		n.status.Frames.Dropped[string(dropEcho)]++
	}
	n.mu.Unlock()
	if !echo && n.host.Deliver(ctx, in.packet) {
		n.mu.Lock()
		n.handled.add(in.key, "", time.Now())
		n.mu.Unlock()
	}
}

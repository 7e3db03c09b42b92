package mesh

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
)

const (
	maxOffers       = 256
	maxOfferBytes   = 32 << 20
	maxOfferTargets = 8 // neighbours other than the recipient that get one attempt
)

// offer is the latest attempt of one of this device's messages. It is cached so
// that a neighbour that comes up later gets it without another attempt.
type offer struct {
	frame      *frame
	size       int
	carried    bool // class A
	resealable bool // only its prekey keeps it out of class A

	targets map[string]offerState // by ACE ID; guarded by Node.mu
}

type offerState int

const (
	offerWaiting offerState = iota // for a token or room on the link
	offerQueued                    // on the link, or written
)

// Offer hands an outbox attempt to the mesh after every relay has failed. It
// replaces the previous attempt of the message and does not block. The node
// reports nothing back, so an offer cannot change the message's state.
func (n *Node) Offer(p *packet.Packet, m custody.Message) {
	if p.From != n.id {
		return
	}
	f := packetFrame(p, n.cfg.MaxTTL, n.nowMS())
	size, key := len(f.encodeDeposit()), f.key()
	o := &offer{frame: f, size: size, carried: m.Carried(size), targets: map[string]offerState{}}
	o.resealable = !o.carried && m.RetryCarried(size)

	n.mu.Lock()
	defer n.mu.Unlock()
	n.withdraw(f.id)
	total := size + n.offerBytes()
	for len(n.offers) >= maxOffers || total > maxOfferBytes {
		i := max(0, slices.IndexFunc(n.offers, func(o *offer) bool { return !n.hasPriority(o.frame.id) }))
		total -= n.offers[i].size
		n.offers = slices.Delete(n.offers, i, i+1)
	}
	n.offers = append(n.offers, o)
	n.status.Own.Offered++
	for _, l := range n.targets(key, f.recipient) {
		o.targets[l.peer] = offerWaiting
	}
	n.flush()
}

// WantsOffer reports whether the node has a use for a new packet of a message: it has none and
// could cache one, or only a new one could go into custody.
func (n *Node) WantsOffer(messageID string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, o := range n.offers {
		if o.frame.id == messageID {
			return o.resealable
		}
	}

	hasRoom := len(n.offers) < maxOffers && n.offerBytes()+maxFrameBytes <= maxOfferBytes
	return hasRoom || n.hasPriority(messageID)
}

// offerBytes requires Node.mu.
func (n *Node) offerBytes() (total int) {
	for _, o := range n.offers {
		total += o.size
	}
	return total
}

// Withdraw stops offering a message, for example because a later attempt reached
// a relay. The node itself drops messages that are no longer pending.
func (n *Node) Withdraw(messageID string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.withdraw(messageID)
}

// SendReceipt sends an ACE receipt that no relay took. The receipt has five
// seconds to reach a link; it is neither cached nor deposited. SendReceipt does
// not block.
func (n *Node) SendReceipt(p *packet.Packet) {
	if p.From != n.id {
		return
	}
	fw := n.newForward(packetFrame(p, n.cfg.MaxTTL, n.nowMS()), custody.Request{}, p.Timestamp, nil)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.enqueue(fw)
}

// withdraw requires Node.mu.
func (n *Node) withdraw(messageID string) {
	n.offers = slices.DeleteFunc(n.offers, func(o *offer) bool { return o.frame.id == messageID })
}

// offerTo adds a new neighbour to the targets of the cached offers. It requires
// Node.mu.
func (n *Node) offerTo(neighbour string) {
	for _, o := range n.offers {
		_, known := o.targets[neighbour]
		useful := n.links[o.frame.recipient] == nil && len(o.targets) < maxOfferTargets
		if !known && (useful || neighbour == o.frame.recipient) {
			o.targets[neighbour] = offerWaiting
		}
	}
}

// flushOffers reports whether no offer is left waiting. It requires Node.mu.
func (n *Node) flushOffers(now time.Time) bool {
	// A meeting may be short, so its deposits get the tokens first.
	n.flushSelected(now, func(o *offer, l *link) bool { return l.meeting.hasReserved(o.frame.id) })

	return n.flushSelected(now, func(o *offer, l *link) bool {
		mayBeDeposit := (o.carried || o.resealable) && l.peer != o.frame.recipient
		return !mayBeDeposit || !l.meeting.planning
	})
}

// flushSelected is flushOffers for the selected copies.
func (n *Node) flushSelected(now time.Time, selected func(*offer, *link) bool) bool {
	done := true
	for _, o := range n.offers {
		for neighbour, state := range o.targets {
			switch l := n.links[neighbour]; {
			case state != offerWaiting:
			case l == nil:
				delete(o.targets, neighbour)
			case selected(o, l) && n.takeSendToken(l, 0, now):
				o.targets[neighbour] = offerQueued
				l.push(&offerCopy{offer: o}, now.Add(maxOverdue))
			default:
				done = false
			}
		}
	}
	return done
}

// offerCopy is an offer on its way to one neighbour.
type offerCopy struct {
	offer     *offer
	requested bool
}

func (c *offerCopy) prepare(ctx context.Context, n *Node, l *link) []byte {
	f := c.offer.frame
	if !n.host.Pending(ctx, f.id) {
		n.Withdraw(f.id)
		return nil
	}

	deposits := n.store.Config().Deposit
	n.mu.Lock()
	c.requested = deposits && n.reserveDeposit(c.offer, l)
	n.mu.Unlock()

	if c.requested {
		n.host.Deposited(ctx, f.id, l.peer)
		return f.encodeDeposit()
	}
	return f.encode()
}

func (c *offerCopy) finish(n *Node, l *link, written bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case !written:
		c.offer.targets[l.peer] = offerWaiting
		n.wakeFlusher.notify()
	case c.requested:
		n.status.Own.WithRequest++
	}
}

// forgetSettled drops the offers, reservations and custody receipts of messages that are no
// longer pending.
func (n *Node) forgetSettled(ctx context.Context) {
	n.mu.Lock()
	ids := n.receipts.MessageIDs()
	for _, o := range n.offers {
		ids = append(ids, o.frame.id)
	}
	for _, l := range n.links {
		ids = slices.AppendSeq(ids, maps.Keys(l.meeting.reserved))
	}
	n.mu.Unlock()

	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if !n.host.Pending(ctx, id) {
			n.mu.Lock()
			n.withdraw(id)
			n.receipts.Forget(id)
			for _, l := range n.links {
				delete(l.meeting.reserved, id)
			}
			n.mu.Unlock()
		}
	}
}

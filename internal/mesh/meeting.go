package mesh

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ace-toolkit/ace/internal/mesh/custody"
)

// meeting decides which of this device's messages a neighbour is asked to store while one link is up.
//
// A custodian confirms every deposit, and by default evicts the oldest to make room (custody#quotas).
// A meeting therefore asks for at most the default quota. The neighbour gets the other messages only
// to forward them. The order comes from this device's own requests, because a custody receipt may do
// nothing but suppress a request (custody#what-the-depositor-does-with-it).
type meeting struct {
	planning bool                   // the backlog has not had its turn yet, so deposits wait
	ranks    map[string]int         // by message ID, the place in [Host.DepositOrder]
	reserved map[string]reservation // by message ID
}

// reservation is a message's share of the quota. It ends when the message is settled, or after the
// default hold.
type reservation struct {
	bytes   int64
	untilMS int64
}

// reserve gives an offer a share of the quota, and reports whether there was room.
func (m *meeting) reserve(o *offer, nowMS int64) bool {
	maps.DeleteFunc(m.reserved, func(_ string, r reservation) bool { return r.untilMS <= nowMS })

	entries := int64(1)
	bytes := int64(o.size)
	for id, r := range m.reserved {
		if id != o.frame.id {
			entries++
			bytes += r.bytes
		}
	}

	quota := custody.DefaultConfig()
	if entries > quota.MaxEntriesPerDepositor || bytes > quota.MaxBytesPerDepositor {
		return false
	}

	if m.reserved == nil {
		m.reserved = map[string]reservation{}
	}
	m.reserved[o.frame.id] = reservation{bytes: int64(o.size), untilMS: nowMS + quota.HoldMS}
	return true
}

func (m *meeting) hasReserved(messageID string) bool {
	_, found := m.reserved[messageID]
	return found
}

func (m *meeting) rank(messageID string) int {
	if rank, found := m.ranks[messageID]; found {
		return rank
	}
	return maxOffers
}

// hasPriority reports whether a message is among the first of a meeting, so that its offer takes
// the place of another in a full cache. It requires Node.mu.
func (n *Node) hasPriority(messageID string) bool {
	for _, l := range n.links {
		if l.meeting.rank(messageID) < maxOffers/2 {
			return true
		}
	}
	return false
}

// reserveDeposit reports whether the copy of an offer for a neighbour may ask for custody, and if so
// counts it towards the quota. It requires Node.mu.
func (n *Node) reserveDeposit(o *offer, l *link) bool {
	recipientIsLinked := l.peer == o.frame.recipient || n.links[o.frame.recipient] != nil
	if !o.carried || recipientIsLinked || n.receipts.InForce(o.frame.id, l.peer, n.nowMS()) {
		return false
	}
	return l.meeting.reserve(o, n.nowMS())
}

// meetingLoop offers the backlog after links have come up.
func (n *Node) meetingLoop(ctx context.Context) {
	for n.wakeMeetings.wait(ctx) {
		links := n.linkList()
		n.mu.Lock()
		links = slices.DeleteFunc(links, func(l *link) bool { return !l.meeting.planning })
		n.mu.Unlock()

		for _, l := range links {
			n.loadRanks(ctx, l)
		}
		n.host.OfferBacklog(ctx)
		deposits := n.store.Config().Deposit

		n.mu.Lock()
		for _, l := range links {
			l.meeting.planning = false
			if deposits && !l.down {
				n.planDeposits(l)
			}
		}
		n.flush()
		n.mu.Unlock()
	}
}

func (n *Node) loadRanks(ctx context.Context, l *link) {
	order := n.host.DepositOrder(ctx, l.peer)
	ranks := map[string]int{}
	for rank, id := range order[:min(len(order), maxOffers)] {
		ranks[id] = rank
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	l.meeting.ranks = ranks
}

// planDeposits divides a meeting's quota among the cached offers. They include those that the
// neighbour got at an earlier meeting only to forward them. It requires Node.mu.
func (n *Node) planDeposits(l *link) {
	offers := slices.Clone(n.offers)
	slices.SortStableFunc(offers, func(a, b *offer) int {
		return cmp.Compare(l.meeting.rank(a.frame.id), l.meeting.rank(b.frame.id))
	})

	for _, o := range offers {
		_, isTarget := o.targets[l.peer]
		mayGetCopy := isTarget || len(o.targets) < maxOfferTargets
		if mayGetCopy && n.reserveDeposit(o, l) {
			o.targets[l.peer] = offerWaiting
		}
	}
}

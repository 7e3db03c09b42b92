package delivery

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/ace-toolkit/ace/core/internal/route"
)

// receiptGroup is the receipts of a page whose recipients have the same relays. Each has
// its own job, which also posts those whose jobs have not started.
type receiptGroup struct {
	mu      sync.Mutex
	waiting []*outgoingReceipt
}

// groupReceipts seals receipts on all cores and lets them share requests.
func (n *Node) groupReceipts(receipts []*outgoingReceipt) {
	onAllCores(n, receipts, func(r *outgoingReceipt) { _ = n.sealReceipt(r) }) // postReceipt meets an error again
	groups := map[string]*receiptGroup{}
	for _, r := range receipts {
		relays := strings.Join(r.to.agent.Relays, " ")
		if groups[relays] == nil {
			groups[relays] = &receiptGroup{}
		}
		if r.Packet != nil {
			r.group = groups[relays]
			r.group.waiting = append(r.group.waiting, r)
		}
	}
}

// postWithGroup posts a receipt and as many waiting ones as one request takes. If another
// job has taken the receipt, it waits for that request instead.
func (n *Node) postWithGroup(ctx context.Context, r *outgoingReceipt) {
	room := n.router.Capacity(r.to.agent.Relays)
	parcels := r.group.take(r, min(room.Entries, room.Bytes/packetOverhead))
	if parcels == nil {
		<-r.posted // the jobs of a reading are cancelled together
		return
	}
	defer close(r.posted)
	n.router.Post(ctx, route.Route{Relays: r.to.agent.Relays}, parcels...)
}

// take removes a receipt and up to most-1 others from the waiting ones, and returns their
// parcels. It returns nil if the receipt is not waiting.
func (g *receiptGroup) take(r *outgoingReceipt, most int) (parcels []*route.Parcel) {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.waiting, r)
	if i < 0 {
		return nil
	}
	others := slices.Delete(g.waiting, i, i+1)
	count := min(len(others), max(most-1, 0))
	posted := make(chan struct{})
	for _, taken := range append([]*outgoingReceipt{r}, others[:count]...) {
		taken.posted, parcels = posted, append(parcels, &taken.Parcel)
	}
	g.waiting = others[count:]
	return parcels
}

// withdraw keeps other jobs from posting a receipt, which may be nil. It returns false if
// one has already taken it.
func (r *outgoingReceipt) withdraw() bool {
	return r == nil || r.group == nil || r.group.take(r, 1) != nil
}

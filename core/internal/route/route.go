// Package route posts sealed packets. A packet takes a direct link if there is one, then
// the recipient's relays (06#outbox-sender step 3), and then the neighbours of the mesh.
// Messages, receipts, contact packets and file parts all leave through [Router.Post].
package route

import (
	"context"

	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// Net sends packets to relays.
type Net interface {
	Post(ctx context.Context, relay string, packet, permit []byte) error
}

// batchNet is a [Net] that can use the batch route; see delivery.BatchNet.
type batchNet interface {
	BatchLimit(relay string) relayapi.BatchLimit
	PostBatch(ctx context.Context, relay string, entries []relayapi.SendEntry) []error
}

// Config configures a [Router].
type Config struct {
	Net Net
	// Link queues packets on the link to their common recipient, and returns how many of
	// the first ones it has queued.
	Link       func(context.Context, []*packet.Packet) int
	Store      *store.Store // remembers unresponsive relays for other processes
	Sequential bool         // failover waits for each relay
}

// Router posts packets. It is safe for concurrent use.
type Router struct {
	config Config
	line   *line
}

// New returns a router.
func New(c Config) *Router { return &Router{config: c, line: newLine()} }

// Parcel is a packet with its permit, which may be nil, and the result of posting it.
type Parcel struct {
	Packet *packet.Packet
	Permit []byte
	// Settled reports whether the packet's receipt has arrived. It is nil for a packet
	// that is not in the outbox.
	Settled func(context.Context) bool
	// Offer, if not nil, passes the packet to the neighbours.
	Offer func(context.Context)
	// BeforeRelays, if not nil, posts what must reach the relays ahead of the packet.
	BeforeRelays func(context.Context)

	Result
	answers map[string]error // by relay
}

// Result is the outcome of a [Parcel].
type Result struct {
	Done     bool      // if false, the packet is still to be posted
	Err      error     // nil if the packet is on its way
	Relay    string    // that accepted the packet or caused Err, or ""
	Failures []Failure // of each relay, if none accepted the packet
	Linked   bool      // a direct link took the packet
}

// Route is the way to one or more recipients.
type Route struct {
	Relays []string
	Link   LinkRule
}

// Post posts parcels in order, in as few requests as the route allows, and stops at the
// first failure. The first parcel is always done afterwards. No packet overtakes an
// earlier one to the same recipient.
func (r *Router) Post(ctx context.Context, to Route, parcels ...*Parcel) {
	for i, p := range parcels {
		if !p.Done && !p.Linked {
			r.sendOverLink(ctx, to.Link, parcels[i:])
		}
		switch {
		case p.Done:
		case p.Linked && to.Link == LinkAndRelays:
			r.copyToRelays(ctx, to.Relays, parcels[i:])
		case p.Linked && p.Settled(ctx): // the receipt came while an earlier parcel was posted
			p.Done = true
		default:
			r.postOrOffer(ctx, to.Relays, parcels[i:])
		}
		if p.Err != nil {
			return
		}
	}
}

// Capacity returns what one request to the relays should carry. It is zero unless one of
// them is known to accept batches, and small on a slow line.
func (r *Router) Capacity(relays []string) relayapi.BatchLimit {
	for _, relay := range relays {
		if limit := r.batchLimit(relay); limit.Entries > 0 {
			return limit
		}
	}
	return relayapi.BatchLimit{}
}

func (r *Router) batchLimit(relay string) relayapi.BatchLimit {
	net, ok := r.config.Net.(batchNet)
	if !ok {
		return relayapi.BatchLimit{}
	}
	limit := net.BatchLimit(relay)
	limit.Bytes = min(limit.Bytes, r.line.size())
	return limit
}

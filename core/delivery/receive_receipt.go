package delivery

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
)

// isCore reports whether a type belongs to the core profile. Such packets get no
// receipts and bypass the outbox.
func isCore(messageType string) bool {
	return messageType == profile.ReceiptType || messageType == profile.ContactType
}

// maxPreparedAge is how long a receipt may wait in the queue before it is prepared again.
const maxPreparedAge = time.Second

// outgoingReceipt is a receipt on its way. It does not refer to the packet that it answers.
type outgoingReceipt struct {
	to     peers.Peer // only its ID until the receipt is prepared
	body   ReceiptBody
	now    int64
	waited bool // in the queue, so the peer may have been blocked or removed

	content packet.Content
	keys    sealingKeys       // zero until the receipt is prepared
	permit  *admission.Permit // the peer's permit, or nil
	renewal *admission.Permit // the renewed permit that it carries, or nil
	route.Parcel
}

// newReceipt returns the unprepared receipt that the outcome calls for, or nil.
func (in *incoming) newReceipt() *outgoingReceipt {
	if body, due := in.receiptBody(); due {
		return &outgoingReceipt{to: peers.Peer{ID: in.packet.From}, body: body, now: in.now}
	}
	return nil
}

func receiptKey(peer string) string { return "receipt " + peer }

// submitReceipts queues the jobs of receipts. They share requests if the relays, which must
// be those of each recipient, take batches. One that has waited is dated when it is sent.
func (n *Node) submitReceipts(ctx context.Context, d *dispatcher, queue string, relays []string, jobs ...*job) {
	room := func() int {
		room := n.router.Capacity(relays)
		return min(room.Entries, room.Bytes/packetOverhead)
	}
	d.submitAll(ctx, queue, jobs, room, func(ctx context.Context, jobs []*job) {
		receipts := make([]*outgoingReceipt, len(jobs))
		for i, j := range jobs {
			if r := j.receipt; d.clock != nil && time.Since(j.submitted) >= maxPreparedAge {
				j.receipt = &outgoingReceipt{to: r.to, body: r.body, now: d.clock(), waited: true}
			}
			receipts[i] = j.receipt
		}
		n.sendReceipts(ctx, receipts...)
		for _, j := range jobs {
			if j.receipt.Done {
				d.complete(ctx, j, receiptFailure(ctx, j.receipt.Err))
			}
		}
	})
}

// submitReceipt queues the receipt that the outcome calls for and returns its job, or nil.
func (in *incoming) submitReceipt(ctx context.Context) (j *job) {
	if r := in.newReceipt(); r != nil {
		j = newJob(receiptKey(r.to.ID), r)
		in.n.submitReceipts(ctx, in.jobs, j.key, nil, j)
	}
	return j
}

// sendReceipts makes the single attempt of 06#receipts, until one fails at the relays. It
// encrypts to the sender's published prekey and presents the sender's permit, if one is
// held. The first receipt is done afterwards.
func (n *Node) sendReceipts(ctx context.Context, receipts ...*outgoingReceipt) {
	n.resetSuperseded(ctx, receipts)
	onAllCores(n, receipts, func(r *outgoingReceipt) { n.sealReceipt(ctx, r) })
	var to route.Route
	var parcels []*route.Parcel
	for _, r := range receipts {
		if !r.Done && (parcels == nil || slices.Equal(to.Relays, r.to.Agent.Relays)) {
			to.Relays, parcels = r.to.Agent.Relays, append(parcels, &r.Parcel)
		}
	}
	n.router.Post(ctx, to, parcels...)
	for _, r := range receipts {
		if r.Err != nil {
			r.Err = n.unsent(ctx, r.to.ID, r.body.MessageID, r.Err, r.now)
		} else if r.Done {
			r.Err = n.peers.CommitIssued(ctx, r.to.ID, r.renewal, r.now)
		}
	}
}

// resetSuperseded discards what was prepared for each receipt whose recipient's pin has
// changed since. Its prekey, relays and permit may be those of a superseded key
// (04#caching). If the pin cannot be read, preparing the receipt again reports the error.
func (n *Node) resetSuperseded(ctx context.Context, receipts []*outgoingReceipt) {
	pins := map[string][]byte{}
	for _, r := range receipts {
		if r.Done || r.keys.to == nil {
			continue
		}
		id := r.to.ID
		if _, read := pins[id]; !read {
			_ = n.store.View(ctx, func(tx *store.Tx) error {
				pin, _, err := tx.Pin(id)
				pins[id] = pin.KEL
				return err
			})
		}
		if !bytes.Equal(pins[id], r.to.Pin.Raw()) {
			*r = outgoingReceipt{to: peers.Peer{ID: id}, body: r.body, now: r.now, waited: r.waited}
		}
	}
}

// receiptFailure returns an error if the receipt failed transiently or was cancelled, so that
// the packet is processed again. A permanent failure, such as no route, returns nil.
func receiptFailure(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil && !isTransient(err) {
		return nil
	}
	return cmp.Or(ctx.Err(), err)
}

// sealReceipt makes the packet of a receipt, unless it has one. The receipt is done if that
// fails, or if it is no longer wanted.
func (n *Node) sealReceipt(ctx context.Context, r *outgoingReceipt) {
	switch {
	case r.Packet != nil:
		return
	case r.keys.to == nil:
		r.Err = n.prepareLate(ctx, r)
	case r.permit == nil: // a peer with a new signing key sends one, possibly after the packet being answered
		r.Err = n.store.View(ctx, func(tx *store.Tx) (err error) {
			r.permit, err = n.peers.HeldPermit(tx, r.to, r.keys.t)
			return err
		})
	}
	if r.Err == nil && r.keys.to != nil {
		r.Packet, r.Err = n.sealWith(r.keys, r.to.ID, suite.NewMessageID(), r.content)
	}
	r.Done, r.Permit = r.Packet == nil, rawPermit(r.permit)
	if n.unposted != nil {
		r.Offer = func(ctx context.Context) { n.unposted(ctx, Unposted{Packet: r.Packet, Receipt: true}) }
	}
}

// prepareLate prepares a receipt outside the transaction of its packet. It may look the
// peer up.
func (n *Node) prepareLate(ctx context.Context, r *outgoingReceipt) error {
	p, err := n.peers.View(ctx, r.to.ID, r.now)
	if state := p.State(); err != nil || r.waited && state != admission.Admitted && state != admission.Pending {
		return err
	}
	if p, err = n.peers.EnsureAgent(ctx, p, r.now); err != nil {
		return err
	}
	return n.store.Update(ctx, func(tx *store.Tx) error { return n.prepareReceipt(tx, &peerCache{}, p, r) })
}

// prepareReceipt builds a receipt for a peer with a usable descriptor.
func (n *Node) prepareReceipt(tx *store.Tx, cache *peerCache, p peers.Peer, r *outgoingReceipt) (err error) {
	r.to = p
	if r.permit, r.renewal, err = n.receiptPermits(tx, cache, p, r.now); err != nil {
		return err
	}
	body := r.body
	if r.renewal != nil {
		body.Permit = r.renewal.Value()
	}
	r.content = n.coreContent(profile.ReceiptType, body.Value())
	r.keys, err = n.sealingKeys(tx, cache, p.ID, p.Agent.Prekey, r.now)
	return err
}

// receiptPermits returns the permit to present and the renewal to include; either may
// be nil (05#delivery-permits, Renewal). 05 is silent on a peer that was never issued a
// permit. If it is admitted, we send its first permit as a renewal.
func (n *Node) receiptPermits(tx *store.Tx, cache *peerCache, p peers.Peer, now int64) (held, renewal *admission.Permit, err error) {
	if cache.permit != nil {
		return *cache.permit, nil, nil
	}
	if held, err = n.peers.HeldPermit(tx, p, now); err != nil {
		return nil, nil, err
	}
	issued, due, err := n.peers.IssuedPermit(tx, p.ID, now)
	if err != nil || !due || issued == nil && p.State() != admission.Admitted {
		if err == nil {
			cache.permit = &held
		}
		return held, nil, err
	}
	renewal, err = n.peers.IssuePermit(p.ID, now)
	return held, renewal, err
}

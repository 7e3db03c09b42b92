package delivery

import (
	"bytes"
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
	body, due := in.receiptBody()
	if !due {
		return nil
	}
	return &outgoingReceipt{to: peers.Peer{ID: in.packet.From}, body: body, now: in.now}
}

// receiptKey returns the key of the jobs that send receipts to a peer.
func receiptKey(peer string) string { return "receipt " + peer }

// submitReceipts queues the jobs of receipts whose recipients have the same relays. The
// receipts share requests if those relays accept batches.
func (n *Node) submitReceipts(ctx context.Context, d *dispatcher, queue string, relays []string, jobs ...*job) {
	d.submitAll(ctx, &jobGroup{
		queue: queue,
		capacity: func() int {
			capacity := n.router.Capacity(relays)
			return min(capacity.Entries, capacity.Bytes/packetOverhead)
		},
		run:     func(ctx context.Context, due []*job) { n.runReceiptJobs(ctx, d, due) },
		waiting: jobs,
	})
}

// runReceiptJobs sends the jobs' receipts, and completes the jobs whose receipts are done. A
// receipt that has waited in the queue is prepared again with the current time.
func (n *Node) runReceiptJobs(ctx context.Context, d *dispatcher, jobs []*job) {
	receipts := make([]*outgoingReceipt, len(jobs))
	for i, j := range jobs {
		stale := d.clock != nil && time.Since(j.submitted) >= maxPreparedAge
		if stale {
			j.receipt = &outgoingReceipt{to: j.receipt.to, body: j.receipt.body, now: d.clock(), waited: true}
		}
		receipts[i] = j.receipt
	}

	n.sendOrStoreReceipts(ctx, d, receipts)

	for _, j := range jobs {
		if j.receipt.Done {
			d.complete(ctx, j, receiptFailure(ctx, j.receipt.Err))
		}
	}
}

// submitReceipt queues the receipt that the outcome calls for and returns its job, or nil.
func (in *incoming) submitReceipt(ctx context.Context) *job {
	receipt := in.newReceipt()
	if receipt == nil {
		return nil
	}

	j := newJob(receiptKey(receipt.to.ID), receipt)
	in.n.submitReceipts(ctx, in.jobs, j.key, nil, j)
	return j
}

// sendReceipts makes the single attempt of 06#receipts. It encrypts to the sender's published
// prekey and presents the sender's permit, if one is held.
//
// The first receipt is always done afterwards. Another one is left for the next call if its
// relays differ, or if an earlier one has failed at the relays.
func (n *Node) sendReceipts(ctx context.Context, receipts ...*outgoingReceipt) {
	n.resetSuperseded(ctx, receipts)
	onAllCores(n, receipts, func(r *outgoingReceipt) { n.sealReceipt(ctx, r) })

	var destination route.Route
	var parcels []*route.Parcel
	for _, r := range receipts {
		if r.Done {
			continue
		}
		if len(parcels) == 0 {
			destination.Relays = r.to.Agent.Relays
		}
		if slices.Equal(destination.Relays, r.to.Agent.Relays) {
			parcels = append(parcels, &r.Parcel)
		}
	}
	n.router.Post(ctx, destination, parcels...)
	n.observeReceipts(ctx, receipts)

	for _, r := range receipts {
		switch {
		case r.Err != nil:
			r.Err = n.unsent(ctx, r.to.ID, r.body.MessageID, r.Err, r.now)
		case r.Done:
			r.Err = n.peers.CommitIssued(ctx, r.to.ID, r.renewal, r.now)
		}
	}
}

// isPrepared reports whether the receipt has its content and its keys.
func (r *outgoingReceipt) isPrepared() bool { return r.keys.to != nil }

// resetSuperseded discards what was prepared for each receipt whose recipient's pin has
// changed since. Its prekey, relays and permit may be those of a superseded key
// (04#caching). If the pin cannot be read, preparing the receipt again reports the error.
func (n *Node) resetSuperseded(ctx context.Context, receipts []*outgoingReceipt) {
	pins := map[string][]byte{}
	for _, r := range receipts {
		if r.Done || !r.isPrepared() {
			continue
		}

		id := r.to.ID
		if _, loaded := pins[id]; !loaded {
			_ = n.store.View(ctx, func(tx *store.Tx) error {
				pin, _, err := tx.Pin(id)
				pins[id] = pin.KEL
				return err
			})
		}

		superseded := !bytes.Equal(pins[id], r.to.Pin.Raw())
		if superseded {
			*r = outgoingReceipt{to: peers.Peer{ID: id}, body: r.body, now: r.now, waited: r.waited}
		}
	}
}

// receiptFailure returns an error if the receipt failed transiently or was cancelled, so that
// the packet is processed again. A permanent failure, such as no route, returns nil.
func receiptFailure(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case isTransient(err):
		return err
	}
	return nil
}

// sealReceipt makes the packet of a receipt, unless it has one. The receipt is done if that
// fails, or if it is no longer wanted.
func (n *Node) sealReceipt(ctx context.Context, r *outgoingReceipt) {
	if r.Packet != nil {
		return
	}

	switch {
	case !r.isPrepared():
		r.Err = n.prepareLate(ctx, r)
	case r.permit == nil:
		// A peer with a new signing key sends a permit, possibly after the packet being answered.
		r.Err = n.store.View(ctx, func(tx *store.Tx) (err error) {
			r.permit, err = n.peers.HeldPermit(tx, r.to, r.keys.t)
			return err
		})
	}
	if r.Err == nil && r.isPrepared() {
		r.Packet, r.Err = n.sealWith(r.keys, r.to.ID, suite.NewMessageID(), r.content)
	}

	r.Done = r.Packet == nil
	r.Permit = rawPermit(r.permit)
	if n.unposted != nil {
		r.Offer = func(ctx context.Context) { n.unposted(ctx, Unposted{Packet: r.Packet, Receipt: true}) }
	}
}

// prepareLate prepares a receipt outside the transaction of its packet. It may look the
// peer up. The receipt stays unprepared if the contact has ended while it was queued.
func (n *Node) prepareLate(ctx context.Context, r *outgoingReceipt) error {
	peer, err := n.peers.View(ctx, r.to.ID, r.now)
	if err != nil {
		return err
	}

	isContact := peer.State() == admission.Admitted || peer.State() == admission.Pending
	if r.waited && !isContact {
		return nil
	}

	peer, err = n.peers.EnsureAgent(ctx, peer, r.now)
	if err != nil {
		return err
	}
	return n.store.Update(ctx, func(tx *store.Tx) error { return n.prepareReceipt(tx, &peerCache{}, peer, r) })
}

// prepareReceipt builds a receipt for a peer with a usable descriptor.
func (n *Node) prepareReceipt(tx *store.Tx, cache *peerCache, peer peers.Peer, r *outgoingReceipt) (err error) {
	r.to = peer
	r.permit, r.renewal, err = n.receiptPermits(tx, cache, peer, r.now)
	if err != nil {
		return err
	}

	body := r.body
	if r.renewal != nil {
		body.Permit = r.renewal.Value()
	}
	r.content = n.coreContent(profile.ReceiptType, body.Value())

	r.keys, err = n.sealingKeys(tx, cache, peer.ID, peer.Agent.Prekey, r.now)
	return err
}

// receiptPermits returns the permit to present and the renewal to include; either may
// be nil (05#delivery-permits, Renewal). 05 is silent on a peer that was never issued a
// permit. If it is admitted, we send its first permit as a renewal.
func (n *Node) receiptPermits(
	tx *store.Tx, cache *peerCache, peer peers.Peer, now int64,
) (held, renewal *admission.Permit, err error) {
	if cache.permit != nil {
		return *cache.permit, nil, nil
	}

	held, err = n.peers.HeldPermit(tx, peer, now)
	if err != nil {
		return nil, nil, err
	}
	issued, due, err := n.peers.IssuedPermit(tx, peer.ID, now)
	if err != nil {
		return held, nil, err
	}

	entitled := issued != nil || peer.State() == admission.Admitted
	if !due || !entitled {
		cache.permit = &held
		return held, nil, nil
	}

	renewal, err = n.peers.IssuePermit(peer.ID, now)
	return held, renewal, err
}

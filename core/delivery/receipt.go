package delivery

import (
	"context"
	"time"

	"github.com/ace-toolkit/ace/core/admission"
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

// submitReceipt queues the receipt that the outcome calls for and returns its job, or nil
// if none is due. prepared may be nil. A receipt that has waited in the queue is dated
// when it is sent, and is dropped if the peer was blocked or removed meanwhile.
func (in *incoming) submitReceipt(ctx context.Context, prepared *outgoingReceipt) *job {
	body, due := in.receiptBody()
	if !due {
		return nil
	}
	// The job must not refer to in, which holds the packet.
	n, to, now, clock, queued := in.n, in.packet.From, in.now, in.jobs.clock, time.Now()
	return in.jobs.submit(ctx, receiptKey(to), func(ctx context.Context) error {
		switch {
		case clock != nil && time.Since(queued) >= maxPreparedAge && prepared.withdraw():
			now = clock()
			p, err := n.viewPeer(ctx, to, now)
			if state := p.state(); err != nil || state != admission.Admitted && state != admission.Pending {
				return err
			}
		case prepared != nil:
			return receiptFailure(ctx, n.postReceipt(ctx, prepared))
		}
		return n.sendReceipt(ctx, to, body, now)
	})
}

func receiptKey(peer string) string { return "receipt " + peer }

// sendReceipt makes the single attempt of 06#receipts. It encrypts to the sender's
// published prekey and presents the sender's permit, if one is held. It returns only
// transient errors, after which the packet is processed again. If there is no route, it
// sends nothing and returns nil.
func (n *Node) sendReceipt(ctx context.Context, to string, body ReceiptBody, now int64) error {
	return receiptFailure(ctx, n.tryReceipt(ctx, to, body, now))
}

// receiptFailure returns an error if the receipt failed transiently or was cancelled. A
// permanent failure returns nil, because fetching the packet again would not help.
func receiptFailure(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	if isTransient(err) {
		return err
	}
	return nil
}

func (n *Node) tryReceipt(ctx context.Context, to string, body ReceiptBody, now int64) error {
	r, err := n.makeReceipt(ctx, to, body, now)
	if err != nil {
		return n.unsent(ctx, to, body.MessageID, err, now)
	}
	return n.postReceipt(ctx, r)
}

func (n *Node) makeReceipt(ctx context.Context, to string, body ReceiptBody, now int64) (r *outgoingReceipt, err error) {
	p, err := n.viewPeer(ctx, to, now)
	if err != nil {
		return nil, err
	}
	if p, err = n.ensureAgent(ctx, p, now); err != nil {
		return nil, err
	}
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		r, err = n.prepareReceipt(tx, &peerCache{}, p, body, now)
		return err
	})
	return r, err
}

// outgoingReceipt is a receipt that can be posted once the transaction that prepared it
// has committed.
type outgoingReceipt struct {
	to           peer   // includes the descriptor to encrypt to
	answers      string // message ID
	content      packet.Content
	key          *suite.EncapsulationKey
	now, t       int64             // when it was prepared, and the packet's timestamp
	permit       *admission.Permit // the peer's permit, or nil
	renewal      *admission.Permit // the renewed permit that it carries, or nil
	route.Parcel                   // empty before sealReceipt

	group  *receiptGroup // nil if it is posted alone
	posted chan struct{} // closed when the request that took it has ended; guarded by group.mu
}

// prepareReceipt builds a receipt and stores the peer prekey that it offers. The peer's
// descriptor must be usable.
func (n *Node) prepareReceipt(tx *store.Tx, cache *peerCache, p peer, body ReceiptBody, now int64) (*outgoingReceipt, error) {
	r := &outgoingReceipt{to: p, answers: body.MessageID, now: now, t: n.id.SigningTime(now)}
	var err error
	if r.permit, r.renewal, err = n.receiptPermits(tx, cache, p, now); err != nil {
		return nil, err
	}
	if r.renewal != nil {
		body.Permit = r.renewal.Value()
	}
	r.content = n.coreContent(profile.ReceiptType, body.Value())
	r.key, err = once(&cache.key, func() (*suite.EncapsulationKey, error) { return encapsulationKey(p.id, p.agent.Prekey) })
	if err != nil {
		return nil, err
	}
	r.content.Prekey, err = cache.offer(tx, p.id, r.t, now)
	return r, err
}

// sealReceipt makes the packet of a receipt, unless it has one.
func (n *Node) sealReceipt(r *outgoingReceipt) error {
	if r.Packet != nil {
		return nil
	}
	plaintext, err := r.content.Canonical()
	if err != nil {
		return err
	}
	r.Packet, err = packet.Seal(n.id, r.to.id, suite.NewMessageID(), r.t, plaintext, r.key)
	r.Permit = rawPermit(r.permit)
	if n.unposted != nil {
		r.Offer = func(ctx context.Context) { n.unposted(ctx, Unposted{Packet: r.Packet, Receipt: true}) }
	}
	return err
}

// postReceipt seals and posts a receipt, and records the permit it carries as issued.
func (n *Node) postReceipt(ctx context.Context, r *outgoingReceipt) error {
	if err := n.sealReceipt(r); err != nil {
		return err
	}
	if err := n.findReceiptPermit(ctx, r); err != nil {
		return err
	}
	if r.group != nil {
		n.postWithGroup(ctx, r)
	}
	n.router.Post(ctx, route.Route{Relays: r.to.agent.Relays}, &r.Parcel) // unless the group has
	if r.Err != nil {
		return n.unsent(ctx, r.to.id, r.answers, r.Err, r.now)
	}
	return n.recordIssued(ctx, r.to.id, r.renewal, r.now)
}

// findReceiptPermit picks up a permit that has arrived since the receipt was prepared.
// A peer with a new signing key sends one, possibly after the packet being answered.
func (n *Node) findReceiptPermit(ctx context.Context, r *outgoingReceipt) error {
	if r.permit != nil {
		return nil
	}
	return n.store.View(ctx, func(tx *store.Tx) (err error) {
		r.permit, err = n.heldPermit(tx, r.to, r.t)
		r.Permit = rawPermit(r.permit)
		return err
	})
}

// receiptPermits returns the permit to present and the renewal to include; either may
// be nil (05#delivery-permits, Renewal). 05 is silent on a peer that was never issued a
// permit. If it is admitted, we send its first permit as a renewal.
func (n *Node) receiptPermits(tx *store.Tx, cache *peerCache, p peer, now int64) (held, renewal *admission.Permit, err error) {
	if cache.permit != nil {
		return *cache.permit, nil, nil
	}
	if held, err = n.heldPermit(tx, p, now); err != nil {
		return nil, nil, err
	}
	issued, due, err := n.issuedPermit(tx, p.id, now)
	if err != nil || !due || issued == nil && p.state() != admission.Admitted {
		if err == nil {
			cache.permit = &held
		}
		return held, nil, err
	}
	renewal, err = n.issue(p.id, now)
	return held, renewal, err
}

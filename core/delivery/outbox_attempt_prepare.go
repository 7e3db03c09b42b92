package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// attempt is the state and result of one attempt (06#outbox-sender).
type attempt struct {
	entry   store.OutboxEntry
	number  int
	now     int64
	content packet.Content
	recipient
	route.Parcel

	prekey  string            // ID of the prekey that the packet is encrypted to, or ""
	issued  *admission.Permit // new permit in the content, recorded as issued once it is on its way
	reason  string            // local reason for the failure, or ""
	stopped bool              // cancelled before the post completed, so the attempt does not count
	result  *Attempted
}

// recipient is what the packets of a round to one peer share.
type recipient struct {
	peer   peers.Peer
	permit *admission.Permit // the peer's permit, presented to the relay
	keys   sealingKeys
	isPeer bool // they encrypt to a peer prekey

	recovery *packet.Admission // for a retry, or nil
	renewal  *admission.Permit // the permit in recovery, if it is new
}

func (a *attempt) isRelayed() bool { return a.Err == nil && a.Relay != "" }

// sharesLookup reports whether a recent lookup that found nothing also fails this attempt. A retry
// that the owner makes ahead of its time asks again.
func (a *attempt) sharesLookup() bool {
	return isTextCopy(a.entry) && a.entry.NextAttemptAt <= a.now && a.peer.Agent != nil
}

// prepare fills in the recipient of an attempt.
func (n *Node) prepare(ctx context.Context, a *attempt, findDescriptor func(context.Context, *attempt) error) error {
	if err := n.findAccess(ctx, a, findDescriptor); err != nil {
		return err
	}
	if err := n.findRecoveryData(ctx, a); err != nil {
		return err
	}
	return n.findKeys(ctx, a)
}

// findDescriptor is step 1. It refreshes the peer's descriptor if the cached one is
// unusable, and on every attempt after the first. A link keeps a neighbour's current.
func (n *Node) findDescriptor(ctx context.Context, a *attempt) error {
	p, err := n.peers.View(ctx, a.entry.Peer, a.now)
	if err != nil {
		return err
	}
	usable := p.Usable(a.now)
	a.peer = p
	switch {
	case usable && a.number == 1:
		a.peer, err = n.withYoungPrekey(ctx, p, a.now)
		return err
	case usable && n.Linked(ctx, p.ID):
		return nil
	case !usable && a.sharesLookup() && n.peers.WasUnknown(p.ID, a.now, unknownSeconds):
		return peers.OfflineError(p.ID)
	}
	if a.peer, err = n.peers.Refresh(ctx, p, a.now); err != nil && usable {
		a.peer, err = n.stillUsable(ctx, p.ID, a.now)
	}
	return err
}

// stillUsable returns a peer after a failed refresh of its usable descriptor. The pin may
// have moved although no relay served a usable descriptor.
func (n *Node) stillUsable(ctx context.Context, id string, now int64) (peers.Peer, error) {
	p, err := n.peers.View(ctx, id, now)
	if err == nil && !p.Usable(now) {
		err = fault.New(fault.StalePeerBinding, "the published keys of %s are older than the known ones", id)
	}
	return p, err
}

// cachedDescriptor is step 1 when no relay is to be asked.
func (n *Node) cachedDescriptor(ctx context.Context, a *attempt) (err error) {
	if a.peer, err = n.peers.View(ctx, a.entry.Peer, a.now); err == nil && !a.peer.Usable(a.now) {
		err = fault.New(fault.StaleDescriptor, "no current public keys of %s are known", a.entry.Peer)
	}
	return err
}

// findKeys chooses the keys of step 2. The first attempt encrypts to the held peer prekey
// if it is young. All other attempts encrypt to the published prekey.
func (n *Node) findKeys(ctx context.Context, a *attempt) error {
	return n.store.Update(ctx, func(tx *store.Tx) error {
		key := a.peer.Agent.Prekey
		held, err := peers.LoadHeldPrekey(tx, a.peer.ID)
		if err == nil && a.number == 1 && isYoung(held, a.peer, a.now) {
			if _, invalid := suite.ParseEncapsulationKey(held.PublicKey); invalid == nil {
				key, a.isPeer = held.PublicKey, true
			} else { // 04#peer-prekeys: a key that cannot be encapsulated to is dropped.
				_, err = peers.DropHeldPrekey(tx, a.peer.ID, held.ID)
			}
		}
		if err == nil {
			a.keys, err = n.sealingKeys(tx, &peerCache{}, a.peer.ID, key, a.now)
		}
		return err
	})
}

// findRecoveryData is 05#admission-recovery step 1. Every retry to an admitted peer carries
// recovery data, in case the peer has lost its state. There is none while this identity
// has no unexpired PublishedAgent.
func (n *Node) findRecoveryData(ctx context.Context, a *attempt) error {
	if a.number == 1 || a.peer.State() != admission.Admitted {
		return nil
	}
	var source *descriptor.PublishedAgent
	var reply *admission.Permit
	var due bool
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		if source, err = n.ownAgent(tx, a.now); err != nil {
			return err
		}
		reply, due, err = n.peers.IssuedPermit(tx, a.peer.ID, a.now)
		return err
	})
	if err != nil || source == nil {
		return err
	}
	if due {
		if reply, err = n.peers.IssuePermit(a.peer.ID, a.now); err != nil {
			return err
		}
		a.renewal = reply
	}
	a.recovery = &packet.Admission{Proof: a.permit.Value(), Permit: reply.Value(), Source: source.Value()}
	return nil
}

// sealAttempt is step 2 for a prepared attempt. It omits recovery data that does not fit.
func (n *Node) sealAttempt(a *attempt) (err error) {
	c := a.content
	if a.recovery != nil {
		with := c
		with.Admission, with.Prekey = a.recovery, make([]byte, wire.PrekeyBytes) // only the key's size matters here
		if _, err := with.Canonical(); err == nil {
			c.Admission, a.issued = a.recovery, a.renewal
		}
	}
	if a.Packet, err = n.sealWith(a.keys, a.peer.ID, a.entry.MessageID, c); err == nil {
		a.prekey, a.Permit = a.Packet.Prekey, a.permit.Raw()
	}
	return err
}

func (n *Node) viewAccess(ctx context.Context, stage access.Stage, m feature.Message, now int64) (d access.Decision, p peers.Peer, permit *admission.Permit, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		if p, err = n.peers.Load(tx, m.Peer, now); err != nil {
			return err
		}
		d.Facts, permit, err = n.accessFacts(tx, p, stage, m, now)
		return err
	})
	return access.Decide(d.Facts), p, permit, err
}

// findAccess finds the descriptor and the permit of an attempt (06#outbox-sender steps 1 and 3).
// There is no fallback to the stranger path. A message that may not go stays on its retry schedule.
func (n *Node) findAccess(ctx context.Context, a *attempt, findDescriptor func(context.Context, *attempt) error) error {
	m := featureEntry(a.entry, wire.Value{})
	d, p, permit, err := n.viewAccess(ctx, access.Attempt, m, a.now)
	if err != nil {
		return err
	}
	if d.Reason != access.OwnKeyEnded && d.Reason != access.Blocked {
		if err := findDescriptor(ctx, a); err != nil {
			return err
		}
		// A lookup can bring a sealed permit, or a new key that voids the held one.
		if !d.Passes || p.Pin != a.peer.Pin {
			if d, _, permit, err = n.viewAccess(ctx, access.Attempt, m, a.now); err != nil {
				return err
			}
		}
	}
	switch {
	case d.Passes:
		a.permit = permit
		return nil
	case d.Reason == access.OwnKeyEnded:
		a.reason = ReasonNoIdentity
	case d.Reason == access.Blocked:
		a.reason = ReasonBlocked
	default:
		a.reason = ReasonNoPermit
	}
	return d.Err()
}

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

	prekey  string                 // ID of the prekey that the packet is encrypted to, or ""
	issued  *admission.Permit      // new permit in the content, recorded as issued once it is on its way
	reason  string                 // local reason for the failure, or ""
	stopped bool                   // cancelled before the post completed, so the attempt does not count
	notes   map[string]access.Note // about the failures, by relay
	result  *Attempted

	copyLacksRecovery bool // neighbours got a packet without the recovery data
}

// recipient is what the packets of a round to one peer share.
type recipient struct {
	peer           peers.Peer
	permit         *admission.Permit // the peer's permit, presented to the relay
	keys           sealingKeys
	usesPeerPrekey bool // keys encrypts to a peer prekey, not to the published one

	recovery *packet.Admission // the recovery data of a retry, or nil
	renewal  *admission.Permit // the permit in recovery, if it is new
}

// descriptorFinder sets the peer of an attempt, or fails if the peer has no usable descriptor.
// It is either [Node.findDescriptor] or [Node.cachedDescriptor].
type descriptorFinder func(context.Context, *attempt) error

func (a *attempt) isRelayed() bool { return a.Err == nil && a.Relay != "" }

// sharesLookup reports whether the attempt may reuse a recent lookup that found no descriptor.
// Only the due copies of posts do. A retry that the owner makes early looks the peer up again.
func (a *attempt) sharesLookup() bool {
	isDue := a.entry.NextAttemptAt <= a.now
	return isTextCopy(a.entry) && isDue && a.peer.Agent != nil
}

// prepare fills in the recipient of an attempt.
func (n *Node) prepare(ctx context.Context, a *attempt, findDescriptor descriptorFinder) error {
	if err := n.findAccess(ctx, a, findDescriptor); err != nil {
		return err
	}
	if err := n.findRecoveryData(ctx, a); err != nil {
		return err
	}
	return n.findKeys(ctx, a)
}

// findDescriptor is 06#outbox-sender step 1. It refreshes the peer's descriptor if the cached
// one is unusable, and on every attempt after the first.
func (n *Node) findDescriptor(ctx context.Context, a *attempt) error {
	cached, err := n.peers.View(ctx, a.entry.Peer, a.now)
	if err != nil {
		return err
	}
	a.peer = cached

	usable := cached.Usable(a.now)
	switch {
	case usable && a.number == 1:
		a.peer, err = n.withYoungPrekey(ctx, cached, a.now)
		return err
	case usable && n.Linked(ctx, cached.ID):
		return nil // the link keeps a neighbour's descriptor current
	case !usable && a.sharesLookup() && n.peers.WasUnknown(cached.ID, a.now, unknownSeconds):
		return peers.OfflineError(cached.ID)
	}

	a.peer, err = n.peers.Refresh(ctx, cached, a.now)
	if err != nil && usable {
		a.peer, err = n.stillUsable(ctx, cached.ID, a.now)
	}
	return err
}

// stillUsable reloads a peer after a failed refresh, and fails unless its cached descriptor is
// still usable. Even a failed refresh may have advanced the pin beyond that descriptor.
func (n *Node) stillUsable(ctx context.Context, id string, now int64) (peers.Peer, error) {
	peer, err := n.peers.View(ctx, id, now)
	if err != nil {
		return peer, err
	}

	if !peer.Usable(now) {
		return peer, fault.New(fault.StalePeerBinding, "the published keys of %s are older than the known ones", id)
	}
	return peer, nil
}

// cachedDescriptor is 06#outbox-sender step 1 without a lookup.
func (n *Node) cachedDescriptor(ctx context.Context, a *attempt) (err error) {
	a.peer, err = n.peers.View(ctx, a.entry.Peer, a.now)
	if err != nil {
		return err
	}

	if !a.peer.Usable(a.now) {
		return fault.New(fault.StaleDescriptor, "no current public keys of %s are known", a.entry.Peer)
	}
	return nil
}

// findKeys chooses the keys for 06#outbox-sender step 2.
func (n *Node) findKeys(ctx context.Context, a *attempt) error {
	return n.store.Update(ctx, func(tx *store.Tx) error {
		key, err := a.choosePrekey(tx)
		if err != nil {
			return err
		}

		a.keys, err = n.sealingKeys(tx, &peerCache{}, a.peer.ID, key, a.now)
		return err
	})
}

// choosePrekey returns the prekey to encrypt to. A first attempt uses the held peer prekey if
// that is young. All other attempts use the published prekey.
func (a *attempt) choosePrekey(tx *store.Tx) ([]byte, error) {
	held, err := peers.LoadHeldPrekey(tx, a.peer.ID)
	if err != nil {
		return nil, err
	}

	published := a.peer.Agent.Prekey
	if a.number != 1 || !isYoung(held, a.peer, a.now) {
		return published, nil
	}

	// 04#peer-prekeys: a key that cannot be encapsulated to is dropped.
	if _, invalid := suite.ParseEncapsulationKey(held.PublicKey); invalid != nil {
		_, err := peers.DropHeldPrekey(tx, a.peer.ID, held.ID)
		return published, err
	}

	a.usesPeerPrekey = true
	return held.PublicKey, nil
}

// findRecoveryData is 05#admission-recovery step 1. Every retry to an admitted peer carries
// recovery data, in case the peer has lost its state. There is none while this identity
// has no unexpired PublishedAgent.
func (n *Node) findRecoveryData(ctx context.Context, a *attempt) error {
	if a.number == 1 || a.peer.State() != admission.Admitted {
		return nil
	}

	var ownAgent *descriptor.PublishedAgent
	var issued *admission.Permit
	var needsRenewal bool
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		ownAgent, err = n.ownAgent(tx, a.now)
		if err != nil {
			return err
		}
		issued, needsRenewal, err = n.peers.IssuedPermit(tx, a.peer.ID, a.now)
		return err
	})
	if err != nil {
		return err
	}
	if ownAgent == nil {
		return nil
	}

	if needsRenewal {
		issued, err = n.peers.IssuePermit(a.peer.ID, a.now)
		if err != nil {
			return err
		}
		a.renewal = issued
	}

	a.recovery = &packet.Admission{
		Proof:  a.permit.Value(),
		Permit: issued.Value(),
		Source: ownAgent.Value(),
	}
	return nil
}

// sealAttempt is 06#outbox-sender step 2 for a prepared attempt. It omits recovery data that
// does not fit.
func (n *Node) sealAttempt(a *attempt) (err error) {
	content, err := n.datedContent(a)
	if err != nil {
		return err
	}
	if a.recovery != nil && hasRoomForRecovery(content, a.recovery) {
		content.Admission = a.recovery
		a.issued = a.renewal
	}

	a.Packet, err = n.sealWith(a.keys, a.peer.ID, a.entry.MessageID, content)
	if err != nil {
		return err
	}

	a.prekey = a.Packet.Prekey
	a.Permit = a.permit.Raw()
	return nil
}

// hasRoomForRecovery reports whether content stays within the size limit with recovery data added.
func hasRoomForRecovery(content packet.Content, recovery *packet.Admission) bool {
	content.Admission = recovery
	content.Prekey = make([]byte, wire.PrekeyBytes) // only the key's size matters here
	_, err := content.Canonical()
	return err == nil
}

// viewAccess decides from stored state whether a message may go. It also returns the peer and
// the permit on which the decision rests.
func (n *Node) viewAccess(
	ctx context.Context, stage access.Stage, m feature.Message, now int64,
) (_ access.Decision, peer peers.Peer, permit *admission.Permit, err error) {
	var facts access.Facts
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		peer, err = n.peers.Load(tx, m.Peer, now)
		if err != nil {
			return err
		}
		facts, permit, err = n.accessFacts(tx, peer, stage, m, now)
		return err
	})
	return access.Decide(facts), peer, permit, err
}

// findAccess finds the descriptor and the permit of an attempt (06#outbox-sender steps 1 and 3).
// There is no fallback to the stranger path. A message that may not go stays on its retry schedule.
func (n *Node) findAccess(ctx context.Context, a *attempt, findDescriptor descriptorFinder) error {
	message := featureEntry(a.entry, wire.Value{})
	decision, cached, permit, err := n.viewAccess(ctx, access.Attempt, message, a.now)
	if err != nil {
		return err
	}

	// No lookup can remove these two obstacles.
	if decision.Reason == access.OwnKeyEnded || decision.Reason == access.Blocked {
		return a.applyAccess(decision, permit)
	}

	if err := findDescriptor(ctx, a); err != nil {
		return err
	}

	// A lookup can bring a sealed permit, or a new key that voids the held one.
	pinChanged := cached.Pin != a.peer.Pin
	if !decision.Passes || pinChanged {
		decision, _, permit, err = n.viewAccess(ctx, access.Attempt, message, a.now)
		if err != nil {
			return err
		}
	}
	return a.applyAccess(decision, permit)
}

// applyAccess gives the attempt its permit if the message may go. Otherwise it sets the
// attempt's reason and returns the refusal.
func (a *attempt) applyAccess(decision access.Decision, permit *admission.Permit) error {
	if decision.Passes {
		a.permit = permit
		return nil
	}

	switch decision.Reason {
	case access.OwnKeyEnded:
		a.reason = ReasonNoIdentity
	case access.Blocked:
		a.reason = ReasonBlocked
	default:
		a.reason = ReasonNoPermit
	}
	return decision.Err()
}

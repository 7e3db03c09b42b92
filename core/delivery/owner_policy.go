package delivery

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// CheckPolicy checks that every peer named in p is known locally.
//
// Codes: invalid_argument with a [*policy.UnknownPeer], storage_failed.
func (n *Node) CheckPolicy(ctx context.Context, p policy.Policy) error {
	return n.store.View(ctx, func(tx *store.Tx) error { return p.Resolve(n.names(tx, feature.Message{})) })
}

// Decide returns the policy's decision for a message type to or from a peer. For an
// incoming message, every peer that the policy names must be known.
//
// Code: invalid_argument for a rule that cannot be applied.
func (n *Node) Decide(tx *store.Tx, d policy.Direction, peer, messageType string) (policy.Decision, error) {
	if d == policy.In {
		if err := n.policy().Resolve(n.names(tx, feature.Message{})); err != nil {
			return policy.Decision{}, err
		}
	}
	return n.policy().Decide(d, peer, messageType, n.names(tx, feature.Message{Peer: peer, Type: messageType}))
}

// MaySend returns an error if the policy denies sending a message type to a peer.
//
// Codes: not_permitted with a [*policy.Denied], invalid_argument.
func (n *Node) MaySend(ctx context.Context, to, messageType string, now int64) error {
	err := n.store.View(ctx, func(tx *store.Tx) error {
		_, err := n.judgeOutgoing(tx, feature.Message{Peer: to, Type: messageType}, noSecret, now)
		return err
	})
	return n.noteDenial(ctx, to, err, now)
}

// noteDenial returns failure, after adding an audit row if it is a denial by the policy.
func (n *Node) noteDenial(ctx context.Context, to string, failure error, now int64) error {
	if _, denied := errors.AsType[*policy.Denied](failure); !denied {
		return failure
	}

	err := n.store.Update(ctx, func(tx *store.Tx) error { return note(tx, audit.MessageDenied, to, now) })
	return errors.Join(failure, err)
}

// judgeOutgoing is the one decision on content that is about to leave. It returns nil if
// the content may leave, or else why it needs approval. Callers run it in the transaction
// that stores or counts the content, so concurrent processes cannot exceed the budget.
//
// An agent or a handler must also pass the saved policy, because the owner may have
// changed it since the process started, for example during an upload.
//
// Codes: not_permitted with a [*policy.Denied], invalid_argument.
func (n *Node) judgeOutgoing(
	tx *store.Tx, m feature.Message, search secretSearch, now int64,
) (*policy.NeedsApproval, error) {
	current := n.policy()
	policies := []policy.Policy{current}
	if !current.Sender.IsAutomatic() { // the owner has no budget, and may send secrets
		return n.judgeRules(tx, policies, m)
	}

	if saved, ok := n.loadSavedPolicy(); ok {
		saved.Sender = current.Sender
		policies = append(policies, saved)
	}

	heldByRule, err := n.judgeRules(tx, policies, m)
	if err != nil {
		return nil, err
	}
	heldForSecret, err := judgeSecrets(policies, m.Type, search)
	if err != nil {
		return nil, err
	}

	if held := cmp.Or(heldForSecret, heldByRule); held != nil {
		return held, nil
	}
	return n.judgeBudget(tx, policies, m, now)
}

// judgeRules fails if a rule of any policy denies a message, and asks for approval if a rule does.
func (n *Node) judgeRules(tx *store.Tx, policies []policy.Policy, m feature.Message) (*policy.NeedsApproval, error) {
	var held *policy.NeedsApproval
	for _, p := range policies {
		decision, err := p.Decide(policy.Out, m.Peer, m.Type, n.names(tx, m))
		if err != nil {
			return nil, err
		}

		switch decision.Do {
		case policy.Deny:
			return nil, fault.Wrap(fault.NotPermitted, &policy.Denied{Rule: decision.Rule, Type: m.Type})
		case policy.Ask:
			held = &policy.NeedsApproval{Rule: decision.Rule}
		}
	}
	return held, nil
}

// judgeSecrets applies the strictest of the policies' actions for secrets.
func judgeSecrets(policies []policy.Policy, messageType string, search secretSearch) (*policy.NeedsApproval, error) {
	asks := slices.ContainsFunc(policies, func(p policy.Policy) bool { return p.Secrets == policy.Ask })
	denies := slices.ContainsFunc(policies, func(p policy.Policy) bool { return p.Secrets == policy.Deny })
	if !asks && !denies {
		return nil, nil
	}

	secret, err := search()
	if err != nil {
		return nil, err
	}

	switch {
	case secret == "":
		return nil, nil
	case denies:
		return nil, fault.Wrap(fault.NotPermitted, &policy.Denied{Type: messageType, Secret: secret})
	default:
		return &policy.NeedsApproval{Secret: secret}, nil
	}
}

// judgeBudget asks for approval if a message would exceed the budget of any policy.
func (n *Node) judgeBudget(
	tx *store.Tx, policies []policy.Policy, m feature.Message, now int64,
) (*policy.NeedsApproval, error) {
	account, alreadyCounted, err := n.features.Account(tx, m)
	if err != nil {
		return nil, err
	}
	if alreadyCounted {
		return nil, nil
	}

	count := func(peer string, seconds int64) (int64, error) { return tx.CountAutomatic(peer, seconds, now) }
	sameBudget := func(a, b policy.Policy) bool { return a.Budget == b.Budget }
	for _, p := range slices.CompactFunc(policies, sameBudget) {
		allowed, err := p.Budget.Allows(account, count)
		if err != nil {
			return nil, err
		}
		if !allowed {
			return &policy.NeedsApproval{}, nil
		}
	}
	return nil, nil
}

// underPolicy judges a new entry, which stays pending or is marked as awaiting approval.
//
// Codes: those of judgeOutgoing.
func (n *Node) underPolicy(
	tx *store.Tx, entry store.OutboxEntry, search secretSearch, now int64,
) (store.OutboxEntry, error) {
	held, err := n.judgeOutgoing(tx, subjectOf(entry), search, now)
	if err != nil {
		return entry, err
	}
	if held == nil {
		return entry, nil
	}

	entry.State = store.PendingApproval
	entry.HeldAt = now
	entry.HeldUntil = now + n.policy().TTL()
	if entry.Deadline != 0 {
		entry.HeldUntil = min(entry.HeldUntil, entry.Deadline)
	}

	switch {
	case held.Secret != "":
		entry.Reason = ReasonSecret
		entry.Secret = held.Secret
	case held.Rule == 0: // neither a secret nor a rule holds the message
		entry.Reason = ReasonOverBudget
	}
	return entry, nil
}

// passSearched applies the policy to content that cannot wait for approval, and counts it toward
// the budget. If the content needs approval, an agent or a handler is refused.
//
// Codes: those of judgeOutgoing; not_permitted with a [*policy.NeedsApproval].
func (n *Node) passSearched(tx *store.Tx, m feature.Message, search secretSearch, now int64) error {
	needsApproval, err := n.judgeOutgoing(tx, m, search, now)
	if err != nil {
		return err
	}

	if !n.policy().Sender.IsAutomatic() {
		return nil // the owner's own command counts as the approval
	}
	if needsApproval != nil {
		return fault.Wrap(fault.NotPermitted, needsApproval)
	}
	return n.count(tx, m, true, now)
}

// passNote judges the note that an agent or a handler adds to a contact request or a
// rejection as a text message. Other contact packets are not subject to the policy.
//
// Codes: those of passSearched.
func (n *Node) passNote(tx *store.Tx, peer, note string, now int64) error {
	if note == "" || !n.policy().Sender.IsAutomatic() {
		return nil
	}

	asText := feature.Message{Peer: peer, Type: profile.TextType}
	search := func() (string, error) { return secretIn(wire.NewString(note), "the note"), nil }
	return n.passSearched(tx, asText, search, now)
}

// recordSender records who wrote an entry that has just been stored: in the budget if the entry
// may leave, or for the owner's review if it is held.
func (n *Node) recordSender(tx *store.Tx, entry store.OutboxEntry, now int64) error {
	sender := cmp.Or(n.policy().Sender, policy.Owner)
	if entry.State != store.PendingApproval {
		return n.count(tx, subjectOf(entry), sender.IsAutomatic(), now)
	}

	held := store.Audit{
		At:        now,
		Event:     audit.ApprovalHeld,
		Code:      entry.Reason,
		Peer:      entry.Peer,
		MessageID: entry.MessageID,
	}
	if err := tx.AddAudit(held); err != nil {
		return err
	}
	return tx.SetReview(entry.Peer, entry.MessageID, store.Review{Sender: string(sender)})
}

// AlsoWithhold quarantines the incoming messages that a second policy denies. What an
// agent or a handler sends must also pass that policy. saved is called for each message,
// inside its transaction.
func (n *Node) AlsoWithhold(saved func() policy.Policy) { n.second.Store(&saved) }

// loadSavedPolicy returns the second policy of [Node.AlsoWithhold], if there is one.
func (n *Node) loadSavedPolicy() (policy.Policy, bool) {
	load := n.second.Load()
	if load == nil {
		return policy.Policy{}, false
	}
	return (*load)(), true
}

// Release moves a quarantined message to the end of the inbox.
//
// Codes: invalid_argument if no message has the number, storage_failed if it is
// damaged.
func (n *Node) Release(ctx context.Context, number, now int64) (released store.Withheld, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		withheld, found, err := tx.WithheldMessage(number)
		if err != nil {
			return err
		}
		if !found {
			return fault.New(fault.InvalidArgument, "no message in quarantine has the number %d", number)
		}
		if withheld.Damaged != nil {
			return withheld.Damaged
		}

		body, err := wire.Parse(withheld.Body, wire.MaxJSONDepth)
		if err != nil {
			return fault.Wrapf(fault.StorageFailed, err, "message %s", withheld.MessageID)
		}

		if err := n.addMessage(tx, withheld.Message, body, now); err != nil {
			return err
		}
		if err := noteMessage(tx, audit.QuarantineReleased, withheld.Peer, withheld.MessageID, now); err != nil {
			return err
		}

		released = withheld
		_, err = tx.DropWithheld(number)
		return err
	})
	return released, err
}

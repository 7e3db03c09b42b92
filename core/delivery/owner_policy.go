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

// noteDenial logs failure if it is a denial by the policy, and returns it.
func (n *Node) noteDenial(ctx context.Context, to string, failure error, now int64) error {
	var denied *policy.Denied
	if !errors.As(failure, &denied) {
		return failure
	}
	return errors.Join(failure, n.store.Update(ctx, func(tx *store.Tx) error { return note(tx, audit.MessageDenied, to, now) }))
}

// judgeOutgoing is the one decision on content that is about to leave. It returns nil if
// the content may leave, or else why it needs approval. Callers run it in the transaction
// that stores or counts the content, so concurrent processes cannot exceed the budget.
//
// An agent or a handler must also pass the saved policy, because the owner may have
// changed it since the process started, for example during an upload.
//
// Codes: not_permitted with a [*policy.Denied], invalid_argument.
func (n *Node) judgeOutgoing(tx *store.Tx, m feature.Message, search secretSearch, now int64) (needs *policy.NeedsApproval, err error) {
	policies := []policy.Policy{n.policy()}
	sender := policies[0].Sender
	if saved := n.second.Load(); saved != nil && sender.IsAutomatic() {
		policies = append(policies, (*saved)())
	}
	for _, p := range policies {
		p.Sender = sender
		decision, err := p.Decide(policy.Out, m.Peer, m.Type, n.names(tx, m))
		switch {
		case err != nil:
			return nil, err
		case decision.Do == policy.Deny:
			return nil, fault.Wrap(fault.NotPermitted, &policy.Denied{Rule: decision.Rule, Type: m.Type})
		case decision.Do == policy.Ask:
			needs = &policy.NeedsApproval{Rule: decision.Rule}
		}
	}
	if !sender.IsAutomatic() {
		return needs, nil
	}
	if secret, err := judgeSecrets(policies, m.Type, search); err != nil || secret != nil || needs != nil {
		return cmp.Or(secret, needs), err
	}
	account, counted, err := n.features.Account(tx, m)
	if err != nil || counted {
		return nil, err
	}
	count := func(peer string, seconds int64) (int64, error) { return tx.CountAutomatic(peer, seconds, now) }
	for _, p := range slices.CompactFunc(policies, func(a, b policy.Policy) bool { return a.Budget == b.Budget }) {
		if ok, err := p.Budget.Allows(account, count); err != nil || !ok {
			return &policy.NeedsApproval{}, err
		}
	}
	return nil, nil
}

// judgeSecrets applies the strictest of the policies' actions for secrets.
func judgeSecrets(policies []policy.Policy, messageType string, search secretSearch) (*policy.NeedsApproval, error) {
	anyHas := func(do policy.Action) bool {
		return slices.ContainsFunc(policies, func(p policy.Policy) bool { return p.Secrets == do })
	}
	if !anyHas(policy.Ask) && !anyHas(policy.Deny) {
		return nil, nil
	}
	switch secret, err := search(); {
	case err != nil || secret == "":
		return nil, err
	case anyHas(policy.Deny):
		return nil, fault.Wrap(fault.NotPermitted, &policy.Denied{Type: messageType, Secret: secret})
	default:
		return &policy.NeedsApproval{Secret: secret}, nil
	}
}

// underPolicy judges a new entry, which stays pending or is marked as awaiting approval.
//
// Codes: those of judgeOutgoing.
func (n *Node) underPolicy(tx *store.Tx, entry store.OutboxEntry, search secretSearch, now int64) (store.OutboxEntry, error) {
	needs, err := n.judgeOutgoing(tx, subjectOf(entry), search, now)
	if err != nil || needs == nil {
		return entry, err
	}
	entry.State, entry.HeldAt, entry.HeldUntil = store.PendingApproval, now, now+n.policy().TTL()
	if entry.Deadline != 0 {
		entry.HeldUntil = min(entry.HeldUntil, entry.Deadline)
	}
	switch {
	case needs.Secret != "":
		entry.Reason, entry.Secret = ReasonSecret, needs.Secret
	case needs.Rule == 0:
		entry.Reason = ReasonOverBudget
	}
	return entry, nil
}

// passSearched judges content that cannot be held, and counts it toward the budget. The
// owner's own command is its approval.
//
// Codes: those of judgeOutgoing; not_permitted with a [*policy.NeedsApproval].
func (n *Node) passSearched(tx *store.Tx, m feature.Message, search secretSearch, now int64) error {
	needs, err := n.judgeOutgoing(tx, m, search, now)
	switch {
	case err != nil || !n.policy().Sender.IsAutomatic():
		return err
	case needs != nil:
		return fault.Wrap(fault.NotPermitted, needs)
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
	return n.passSearched(tx, feature.Message{Peer: peer, Type: profile.TextType}, func() (string, error) { return secretIn(wire.NewString(note), "the note"), nil }, now)
}

// recordSender records who wrote an entry that has just been stored.
func (n *Node) recordSender(tx *store.Tx, entry store.OutboxEntry, now int64) error {
	sender := cmp.Or(n.policy().Sender, policy.Owner)
	if entry.State == store.PendingApproval {
		held := store.Audit{At: now, Event: audit.ApprovalHeld, Code: entry.Reason, Peer: entry.Peer, MessageID: entry.MessageID}
		if err := tx.AddAudit(held); err != nil {
			return err
		}
		return tx.SetReview(entry.Peer, entry.MessageID, store.Review{Sender: string(sender)})
	}
	return n.count(tx, subjectOf(entry), sender.IsAutomatic(), now)
}

// AlsoWithhold quarantines the incoming messages that a second policy denies. What an
// agent or a handler sends must also pass that policy. saved is called for each message,
// inside its transaction.
func (n *Node) AlsoWithhold(saved func() policy.Policy) { n.second.Store(&saved) }

// Release moves a quarantined message to the end of the inbox.
//
// Codes: invalid_argument if no message has the number, storage_failed if it is
// damaged.
func (n *Node) Release(ctx context.Context, number, now int64) (released store.Withheld, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		w, ok, err := tx.WithheldMessage(number)
		switch {
		case err != nil:
			return err
		case !ok:
			return fault.New(fault.InvalidArgument, "no message in quarantine has the number %d", number)
		case w.Damaged != nil:
			return w.Damaged
		}
		body, err := wire.Parse(w.Body, wire.MaxJSONDepth)
		if err != nil {
			return fault.Wrapf(fault.StorageFailed, err, "message %s", w.MessageID)
		}
		if err := n.addMessage(tx, w.Message, body, now); err != nil {
			return err
		}
		if err := noteMessage(tx, audit.QuarantineReleased, w.Peer, w.MessageID, now); err != nil {
			return err
		}
		released = w
		_, err = tx.DropWithheld(number)
		return err
	})
	return released, err
}

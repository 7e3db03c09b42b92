package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Invited is the result of [Node.Invite].
type Invited struct {
	Invitation *admission.Invitation
	Contact    store.Contact
	// AgentExpiresAt is when the descriptor in the invitation expires.
	AgentExpiresAt int64
	// Unblocked, if not nil, is the decision that removed a block. The caller registers
	// it at the relay.
	Unblocked *store.Block
}

// Invite creates an invitation for a peer (05#invitations step 1). It admits the peer,
// removes any block and issues a permit valid for lifetime seconds. agent is the peer's
// PublishedAgent, which Invite pins, or null if the peer is already pinned.
//
// Codes: invalid_argument, unknown_peer without a pin, identity_unavailable if this
// identity has no descriptor, and those of 04#verification.
func (n *Node) Invite(ctx context.Context, id string, agent wire.Value, lifetime, now int64) (Invited, error) {
	if err := n.checkOther(id); err != nil {
		return Invited{}, err
	}

	own, err := n.needOwnAgent(ctx, now)
	if err != nil {
		return Invited{}, err
	}
	permit, err := admission.IssuePermit(n.id, id, now, lifetime)
	if err != nil {
		return Invited{}, err
	}

	var invited Invited
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		invited = Invited{Invitation: admission.NewInvitation(own, permit), AgentExpiresAt: own.ExpiresAt}
		if err := n.pinInvitee(tx, id, agent, now); err != nil {
			return err
		}

		invited.Contact, invited.Unblocked, err = n.admitInvitee(tx, id, now)
		if err != nil {
			return err
		}
		if err := n.choose(tx, id, true, now); err != nil {
			return err
		}
		return n.peers.RecordIssued(tx, id, permit, now)
	})
	return invited, n.peers.NoteConflict(ctx, id, err, now)
}

// pinInvitee pins agent. If agent is null, it checks that the peer is already pinned.
func (n *Node) pinInvitee(tx *store.Tx, id string, agent wire.Value, now int64) error {
	if agent.Kind() != wire.Null {
		_, err := n.peers.Adopt(tx, id, agent, now)
		return err
	}

	pin, err := n.peers.LoadPin(tx, id, now)
	if err != nil {
		return err
	}
	if pin == nil {
		return fault.New(fault.UnknownPeer, "%s has not been looked up yet", id)
	}
	return nil
}

// admitInvitee admits a peer. If that removes a block, it also returns the decision to unblock.
func (n *Node) admitInvitee(tx *store.Tx, id string, now int64) (row store.Contact, unblocked *store.Block, err error) {
	row, _, err = tx.Contact(id, now)
	if err != nil {
		return row, nil, err
	}
	if row.State == string(admission.Admitted) {
		return row, nil, nil
	}

	if row.State == string(admission.Blocked) {
		decision, err := n.decideBlock(tx, id, false, now)
		if err != nil {
			return row, nil, err
		}
		unblocked = &decision
	}

	// A new row has no profile. A pending row keeps its profile.
	row = store.Contact{Peer: id, State: string(admission.Admitted), Profile: row.Profile, Since: now}
	if err := note(tx, audit.ContactAdmitted, id, now); err != nil {
		return row, nil, err
	}
	return row, unblocked, tx.SetContact(row)
}

// Import imports an invitation (05#invitations step 2). It verifies and pins the
// inviter's agent, then verifies and stores the permit. The admission table does not
// change.
//
// Codes: those of 04#verification, invalid_authorization.
func (n *Node) Import(ctx context.Context, i *admission.Invitation, now int64) (inviter string, err error) {
	inviter = i.Inviter()
	if !wire.IsACEID(inviter) || inviter == n.id.ACEID() {
		return "", fault.New(fault.InvalidAuthorization,
			"invitation.agent: names %.80q, which is not another agent", inviter)
	}

	err = n.store.Update(ctx, func(tx *store.Tx) error {
		adopted, err := n.peers.Adopt(tx, inviter, i.Agent, now)
		if err != nil {
			return err
		}
		if err := i.Permit.Verify(adopted.Pin, inviter, n.id.ACEID(), now); err != nil {
			return fault.Wrapf(fault.InvalidAuthorization, err, "invitation.permit")
		}

		if err := n.choose(tx, inviter, true, now); err != nil {
			return err
		}
		return n.peers.HoldPermit(tx, inviter, adopted.Pin, i.Permit, now)
	})
	return inviter, n.peers.NoteConflict(ctx, inviter, err, now)
}

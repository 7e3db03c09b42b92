package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Invitation is the result of [Endpoint.Invite].
type Invitation struct {
	Text      []byte // canonical JSON; a bearer credential, so share it privately
	Contact   Contact
	ExpiresAt int64          // of the permit
	ImportBy  int64          // when the descriptor in it or the permit expires, whichever is first
	Unblocked *BlockDecision // set if the invitation removed a block
}

// InviteOptions configures [Endpoint.Invite].
type InviteOptions struct {
	Agent    wire.Value // the peer's PublishedAgent, received out of band; null means look it up
	Lifetime int64      // permit lifetime in seconds; 0 means MAX_PERMIT_LIFETIME
}

// Invite admits a peer and creates an invitation, which the peer passes to
// [Endpoint.ImportInvitation] (05#invitations). It removes any block of the
// peer. If the relay does not confirm the unblock, upkeep retries it.
//
// Codes: invalid_argument, those of [Endpoint.Lookup] and 04#verification, and
// the relay codes (07#client-rules).
func (e *Endpoint) Invite(ctx context.Context, aceID string, o InviteOptions) (Invitation, error) {
	now, err := e.now()
	if err != nil {
		return Invitation{}, err
	}
	if o.Lifetime == 0 {
		o.Lifetime = wire.MaxPermitLifetime
	}
	if err := e.ensureContactSource(ctx, aceID, now); err != nil {
		return Invitation{}, err
	}
	e.freshenDescriptor(ctx, now)
	if o.Agent.Kind() == wire.Null {
		if _, err := e.Lookup(ctx, aceID); err != nil {
			return Invitation{}, err
		}
	}
	made, err := e.node.Invite(ctx, aceID, o.Agent, o.Lifetime, now)
	if err != nil {
		return Invitation{}, err
	}
	i := Invitation{Text: made.Invitation.Text(), ExpiresAt: made.Invitation.Permit.ExpiresAt}
	i.ImportBy = min(i.ExpiresAt, made.AgentExpiresAt)
	if made.Unblocked != nil {
		d, _ := e.registerDecision(ctx, *made.Unblocked, now) // d says whether the relay confirmed
		i.Unblocked = &d
	}
	i.Contact, err = e.viewContact(context.WithoutCancel(ctx), made.Contact)
	return i, err
}

// freshenDescriptor replaces a descriptor that is more than an hour old, because an
// invitation can be imported only until the descriptor in it expires. After a failure,
// Invitation.ImportBy is earlier.
func (e *Endpoint) freshenDescriptor(ctx context.Context, now int64) {
	const freshSeconds = 3600
	var own store.Document
	err := e.store.View(ctx, func(tx *store.Tx) (err error) {
		own, _, err = tx.Own(store.OwnDescriptor)
		return err
	})
	if err == nil && now-own.IssuedAt > freshSeconds {
		_, _ = e.Publish(ctx, PublishOptions{Force: true, Unasked: true})
	}
}

// ImportInvitation pins the inviter and stores the invitation's permit, so that
// [Endpoint.Connect] can reach the inviter. It does not change the admission
// table (05#invitations step 2).
//
// Codes: invalid_authorization, and those of 04#verification.
func (e *Endpoint) ImportInvitation(ctx context.Context, text []byte) (Contact, error) {
	now, err := e.now()
	if err != nil {
		return Contact{}, err
	}
	i, err := admission.DecodeInvitation(text)
	if err != nil {
		return Contact{}, err
	}
	inviter, err := e.node.Import(ctx, i, now)
	if err != nil {
		return Contact{}, err
	}
	var row store.Contact
	err = e.store.View(ctx, func(tx *store.Tx) error {
		row, _, err = tx.Contact(inviter, now)
		return err
	})
	if err != nil {
		return Contact{}, err
	}
	row.Peer = inviter
	return e.viewContact(ctx, row)
}

// Forget removes a contact, abandons the unfinished messages to it and returns
// their number. Permits issued to the peer stay valid until they expire; use
// [Endpoint.Block] to suspend them.
//
// Codes: invalid_argument, not_permitted for a blocked peer.
func (e *Endpoint) Forget(ctx context.Context, aceID string) (abandoned int, err error) {
	now, err := e.now()
	if err != nil {
		return 0, err
	}
	return e.node.Forget(ctx, aceID, now)
}

package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

// Accept accepts a pending contact request. It pins and admits the requester and
// replies with a permit (05#flow step 3). If only the reply fails, Accept
// returns both the contact and the error; call it again to resend the reply.
//
// Codes: invalid_argument if there is no such request, not_permitted if the peer
// is blocked, those of 04#verification, and the relay codes (07#client-rules).
func (e *Endpoint) Accept(ctx context.Context, from string) (Contact, error) {
	now, err := e.now()
	if err != nil {
		return Contact{}, err
	}
	if err := e.ensureContactSource(ctx, from, now); err != nil {
		return Contact{}, err
	}
	row, err := e.node.AcceptRequest(ctx, from, now)
	if row.Peer == "" {
		return Contact{}, err
	}
	e.notePairing()
	e.turnAfterPull(ctx) // the requester may have come for a room
	c, viewErr := e.viewContact(ctx, row)
	if err == nil {
		err = viewErr
	}
	return c, err
}

// Reject declines a pending contact request and notifies the requester. The
// request is removed even if the reply fails; the error then wraps
// [delivery.ErrNoReply].
//
// Codes: as for [Endpoint.Accept].
func (e *Endpoint) Reject(ctx context.Context, from string) error {
	return e.RejectWithReason(ctx, from, "")
}

// RejectWithReason is [Endpoint.Reject] with a text of at most 512 bytes that the
// requester sees. The policy applies to it as to the note of [Endpoint.Connect].
func (e *Endpoint) RejectWithReason(ctx context.Context, from, reason string) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	if err := e.ensureContactSource(ctx, from, now); err != nil {
		return err
	}
	defer e.notePairing()
	return e.node.RejectRequestWithReason(ctx, from, reason, now)
}

// Connect sends a contact request for a profile, with an optional note (05#flow
// step 1). It does not wait for the reply. If the endpoint holds a permit from
// the peer, the request goes to the peer's relays. Otherwise it goes to the home
// relay in the peer's card record, which must be open. A peer with a direct link
// gets the request over that link, and no relay is needed.
//
// The returned contact is pending. A peer that is already admitted stays
// admitted, and the request only refreshes the permits.
//
// If the relay's allowance for strangers refuses the request, the error wraps
// [delivery.ErrRequestRepeated]. Pull, Listen, Poll and upkeep then repeat it.
//
// The policy treats the note of an agent or a handler as a text message, and
// refuses it with not_permitted where a message would be denied or held.
//
// Codes: not_permitted if the peer is blocked locally or its card record is
// closed or missing, invalid_argument if the profile is not shared or the note
// is too long, those of [Endpoint.Lookup], and the relay codes
// (07#client-rules).
func (e *Endpoint) Connect(ctx context.Context, aceID, profileID, note string) (Contact, error) {
	c, err := e.connect(ctx, aceID, profileID, note, true)
	if err == nil {
		e.turnAfterPull(ctx) // a room may have to tell the peer of this choice
	}
	return c, err
}

func (e *Endpoint) connect(ctx context.Context, aceID, profileID, note string, byOwner bool) (Contact, error) {
	now, err := e.now()
	if err != nil {
		return Contact{}, err
	}
	if _, err := e.node.CanSend(ctx, aceID, now); err != nil {
		return Contact{}, err
	}
	if !wire.IsACEID(aceID) || aceID == e.ACEID() {
		return Contact{}, fault.New(fault.InvalidArgument, "%.80q is not the ACE ID of another agent", aceID)
	}
	request, err := e.contactRequest(ctx, aceID, now)
	if err != nil {
		return Contact{}, err
	}
	request.Profile, request.Note, request.Repeat, request.ByOwner = profileID, note, true, byOwner
	if err := e.ensureContactSource(ctx, aceID, now); err != nil {
		return Contact{}, err
	}
	if err := e.presence.EnsureListed(ctx, profileID); err != nil {
		return Contact{}, err
	}
	row, err := e.node.SendRequest(ctx, request, now)
	if err != nil {
		return Contact{}, err
	}
	return e.viewContact(ctx, row)
}

// contactRequest looks up a peer and returns a request addressed to it.
func (e *Endpoint) contactRequest(ctx context.Context, aceID string, now int64) (delivery.ContactRequest, error) {
	found, linked, err := e.node.Find(ctx, aceID, now)
	if err != nil {
		return delivery.ContactRequest{}, err
	}
	findHome := e.openHome
	if linked {
		findHome = e.neighbourHome
	}
	home, err := findHome(ctx, found.Agent, now)
	return delivery.ContactRequest{To: aceID, Home: home}, err
}

// openHome returns the relay for a request without a permit, or "" if a permit
// is held. It fetches the peer's card record, which must be open.
func (e *Endpoint) openHome(ctx context.Context, agent *descriptor.PublishedAgent, now int64) (string, error) {
	withPermit, err := e.node.CanSend(ctx, agent.ACEID, now)
	if err != nil || withPermit {
		return "", err
	}
	card, err := e.lookupCard(ctx, agent, now)
	switch {
	case err != nil:
		return "", err
	case card == nil:
		return "", fault.New(fault.NotPermitted, "%s does not accept contact requests: it has no card record", agent.ACEID)
	}
	return homeIfOpen(card)
}

func homeIfOpen(card *descriptor.CardBundle) (string, error) {
	if card.Contact != admission.Open {
		return "", fault.Wrapf(fault.NotPermitted, errCardClosed, "%s does not accept contact requests", card.ACEID)
	}
	return card.Home, nil
}

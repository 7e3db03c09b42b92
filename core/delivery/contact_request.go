package delivery

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// contactPacket is an ace:contact:1 to send.
type contactPacket struct {
	to      peers.Peer        // includes the descriptor to encrypt to
	permit  *admission.Permit // the peer's permit; nil for the stranger path
	relays  []string          // nil means the descriptor's relays
	kind    string
	profile string
	note    string
}

// sendContact makes the single attempt of a contact packet, encrypted to the peer's
// published prekey (06#receipts). The packet carries this identity's descriptor, which
// the peer pins, and a permit, unless it is a rejection. On success, sendContact
// records that both were sent.
//
// Codes: identity_unavailable if this identity has no descriptor, those of an invalid
// permit, and those of lookups and relays.
func (n *Node) sendContact(ctx context.Context, c contactPacket, now int64) error {
	source, err := n.needOwnAgent(ctx, now)
	if err != nil {
		return err
	}
	c.to, err = n.peers.EnsureAgent(ctx, c.to, now)
	if err != nil {
		return err
	}
	if c.permit != nil {
		// 04#caching: the pin may have moved since the permit was chosen.
		if err := c.permit.Verify(c.to.Pin, c.to.ID, n.id.ACEID(), now); err != nil {
			return err
		}
	}

	var issued *admission.Permit
	if c.kind != admission.Rejected {
		issued, err = n.peers.IssuePermit(c.to.ID, now)
		if err != nil {
			return err
		}
	}
	if c.note == "" {
		c.note, err = n.noteFor(ctx, c.to.ID, c.kind)
		if err != nil {
			return err
		}
	}
	content := n.coreContent(profile.ContactType, admission.Body(c.kind, c.profile, c.note, source, issued))

	if c.relays == nil {
		c.relays = c.to.Agent.Relays
	}
	if err := n.postCore(ctx, c.to, c.relays, content, c.permit, now); err != nil {
		return err
	}

	if issued == nil {
		return nil
	}
	return n.store.Update(ctx, func(tx *store.Tx) error {
		return n.recordContactPosted(tx, c, issued, now)
	})
}

// recordContactPosted records that a relay has accepted c, which carries the permit issued.
func (n *Node) recordContactPosted(tx *store.Tx, c contactPacket, issued *admission.Permit, now int64) error {
	if err := tx.ClearPrekeyLost(c.to.ID); err != nil {
		return err
	}
	if err := n.pairingAnswered(tx, c.to.ID); err != nil {
		return err
	}

	if c.kind == admission.Accepted {
		if err := tx.SetPendingReply(c.to.ID, ""); err != nil {
			return err
		}
	}

	isRefresh := c.kind == admission.Request && c.to.State() == admission.Admitted
	if isRefresh {
		if err := tx.SetUnanswered(c.to.ID); err != nil {
			return err
		}
	}

	return n.peers.RecordIssued(tx, c.to.ID, issued, now)
}

// addressContactPacket sets the recipient of c, and the recipient's permit if a valid one is held.
func (n *Node) addressContactPacket(tx *store.Tx, c *contactPacket, peer string, now int64) (err error) {
	c.to, err = n.peers.Load(tx, peer, now)
	if err != nil {
		return err
	}
	c.permit, err = n.peers.HeldPermit(tx, c.to, now)
	return err
}

// ContactRequest is a request to connect (05#flow step 1).
type ContactRequest struct {
	To      string // ACE ID of a peer that was looked up
	Profile string // "" means the recorded profile, or else any shared one
	Prefer  string // the profile to use if Profile is "", none is recorded and this one is shared
	Note    string // at most MAX_NOTE_BYTES
	// Home is the home relay in the peer's card record, which must be open. It is used
	// when no permit from the peer is held.
	Home string
	// Repeat has the request repeated if the relay's allowance for strangers refuses it.
	Repeat bool
	// ByOwner says that the owner asks for the contact, which can then outlast a shared room.
	ByOwner bool
}

// CanSend reports whether a permit from the peer is held for sending a request.
//
// Code: not_permitted for a blocked peer.
func (n *Node) CanSend(ctx context.Context, id string, now int64) (withPermit bool, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		peer, err := n.peers.Load(tx, id, now)
		if err != nil {
			return err
		}
		if peer.State() == admission.Blocked {
			return fault.New(fault.NotPermitted, "%s is blocked", id)
		}

		permit, err := n.peers.HeldPermit(tx, peer, now)
		if err != nil {
			return err
		}
		withPermit = permit != nil
		return nil
	})
	return withPermit, err
}

// SendRequest records a peer as pending and sends it a contact request (05#flow step
// 1). An admitted peer stays admitted, and the request only refreshes the permits. If
// the request fails permanently, the peer's previous row is restored.
//
// Codes: invalid_argument, not_permitted, identity_unavailable, and those of lookups
// and relays.
func (n *Node) SendRequest(ctx context.Context, q ContactRequest, now int64) (store.Contact, error) {
	if len(q.Note) > wire.MaxNoteBytes {
		return store.Contact{}, fault.New(fault.InvalidArgument,
			"note has %d bytes, more than %d", len(q.Note), wire.MaxNoteBytes)
	}

	peer, err := n.peers.View(ctx, q.To, now)
	if err != nil {
		return store.Contact{}, err
	}
	peer, err = n.peers.EnsureAgent(ctx, peer, now)
	if err != nil {
		return store.Contact{}, err
	}

	hasProfile := q.Profile != "" || peer.Contact.Profile != ""
	if !hasProfile && n.shares(q.Prefer, peer.Agent.Profiles) {
		q.Profile = q.Prefer
	}
	q.Profile, err = n.contactProfile(peer, q.Profile)
	if err != nil {
		return store.Contact{}, err
	}

	row, permit, err := n.recordPending(ctx, peer, q, now)
	if err != nil {
		return store.Contact{}, n.noteDenial(ctx, peer.ID, err, now)
	}

	packet := contactPacket{to: peer, permit: permit, kind: admission.Request, profile: q.Profile, note: q.Note}
	if permit == nil {
		packet.relays = []string{q.Home}
	}
	sendErr := n.sendContact(ctx, packet, now)
	if sendErr == nil {
		return row, nil
	}

	permanent := ctx.Err() == nil && !isTransient(sendErr)
	if permanent {
		return peer.Contact, n.undoPending(ctx, peer, row, sendErr, now)
	}
	askedAsStranger := permit == nil && row.State == string(admission.Pending)
	if q.Repeat && askedAsStranger {
		return row, n.keepIfRefused(ctx, q, sendErr)
	}
	return row, sendErr
}

// recordPending checks that a request may be made, and stores the peer as pending unless it is
// admitted. It returns the peer's contact row, and its permit if a valid one is held.
func (n *Node) recordPending(
	ctx context.Context, p peers.Peer, q ContactRequest, now int64,
) (row store.Contact, permit *admission.Permit, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		row, _, err = tx.Contact(p.ID, now)
		if err != nil {
			return err
		}
		permit, err = n.peers.HeldPermit(tx, p, now)
		if err != nil {
			return err
		}

		if row.State == string(admission.Blocked) {
			return fault.New(fault.NotPermitted, "%s is blocked", p.ID)
		}
		if permit == nil && q.Home == "" {
			return fault.New(fault.NotPermitted,
				"you have no permit from %s, and it does not accept contact requests", p.ID)
		}
		if err := n.passNote(tx, p.ID, q.Note, now); err != nil {
			return err
		}

		if q.ByOwner {
			if err := n.choose(tx, p.ID, false, now); err != nil {
				return err
			}
		}
		if row.State == string(admission.Admitted) {
			return nil
		}

		row = store.Contact{
			Peer:      p.ID,
			State:     string(admission.Pending),
			Profile:   q.Profile,
			Since:     now,
			ExpiresAt: now + wire.OfflineWindowSeconds,
		}
		return savePendingContact(tx, row, now)
	})
	return row, permit, err
}

// savePendingContact stores the row of a new request, and clears the outcome of an earlier one.
func savePendingContact(tx *store.Tx, row store.Contact, now int64) error {
	if err := tx.SetDeclineReason(row.Peer, ""); err != nil {
		return err
	}
	if err := tx.DeleteRefusedRequest(row.Peer); err != nil {
		return err
	}

	if err := note(tx, audit.ContactRequested, row.Peer, now); err != nil {
		return err
	}
	return tx.SetContact(row)
}

// undoPending restores the peer's previous row after a refused request, and returns the
// refusal. It leaves the row alone if it has changed meanwhile.
func (n *Node) undoPending(ctx context.Context, p peers.Peer, pending store.Contact, refused error, now int64) error {
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		row, _, err := tx.Contact(p.ID, pending.Since)
		if err != nil {
			return err
		}
		if row != pending {
			return nil
		}

		err = tx.AddAudit(store.Audit{
			At:    now,
			Event: audit.ContactRequestRefused,
			Code:  string(fault.CodeOf(refused)),
			Peer:  p.ID,
		})
		if err != nil {
			return err
		}

		wasStranger := p.Contact.State == ""
		if wasStranger {
			return tx.DeleteContact(p.ID)
		}
		return tx.SetContact(p.Contact)
	})
	if err != nil {
		return err
	}
	return refused
}

// findRequest returns a peer's held request, unless that has expired.
func (n *Node) findRequest(tx *store.Tx, from string, now int64) (*admission.Contact, error) {
	stored, found, err := tx.Request(from, now-wire.ContactRequestTTLSeconds)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fault.New(fault.InvalidArgument, "there is no contact request from %.80q", from)
	}
	return DecodeRequest(stored)
}

// DecodeRequest decodes a stored contact request. Code: storage_failed.
func DecodeRequest(q store.Request) (*admission.Contact, error) {
	if q.Damaged != nil {
		return nil, q.Damaged
	}
	body, err := wire.Parse(q.Body, wire.MaxJSONDepth)
	if err != nil {
		return nil, fault.Wrapf(fault.StorageFailed, err, "contact request of %s", q.Peer)
	}
	c, err := admission.DecodeContact(body)
	if err != nil {
		return nil, fault.Wrapf(fault.StorageFailed, err, "contact request of %s", q.Peer)
	}
	return c, nil
}

// ErrNoReply means that a decision about a contact request was saved, but the reply to
// the requester failed. The error that wraps it has the code of that failure.
var ErrNoReply = errors.New("the requester was not notified")

func noReply(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNoReply, err)
}

// AcceptRequest accepts a held contact request (05#flow step 3). It pins the source,
// stores the requester's permit, admits the requester and replies. If the reply fails
// ([ErrNoReply]), the request stays held, and accepting it again resends the reply.
//
// Codes: invalid_argument if no request is held, unsupported_schema if its profile is
// no longer enabled (05#contact-requests), not_permitted for a blocked peer,
// identity_unavailable, and those of 04#verification, lookups, permits and relays.
func (n *Node) AcceptRequest(ctx context.Context, from string, now int64) (store.Contact, error) {
	request, permit, err := n.openRequest(ctx, from, now)
	if err != nil {
		return store.Contact{}, err
	}
	if _, enabled := n.profiles.Profile(request.Profile); !enabled {
		return store.Contact{}, fault.New(fault.UnsupportedSchema,
			"the request is for the profile %.80q, which is no longer enabled", request.Profile)
	}

	row, err := n.admitRequester(ctx, from, request, permit, now)
	if err != nil {
		return store.Contact{}, err
	}

	peer, err := n.peers.View(ctx, from, now)
	if err != nil {
		return row, err
	}
	reply := contactPacket{to: peer, permit: permit, kind: admission.Accepted, profile: request.Profile}
	if err := n.sendContact(ctx, reply, now); err != nil {
		return row, noReply(err)
	}

	return row, n.store.Update(ctx, func(tx *store.Tx) error { return tx.DeleteRequest(from) })
}

// openRequest returns a peer's held request and the permit in it, which it does not verify.
func (n *Node) openRequest(ctx context.Context, from string, now int64) (*admission.Contact, *admission.Permit, error) {
	var request *admission.Contact
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		request, err = n.findRequest(tx, from, now)
		return err
	})
	if err != nil {
		return nil, nil, err
	}

	permit, err := admission.DecodePermit(request.Permit)
	if err != nil {
		return nil, nil, fault.Wrapf(fault.StorageFailed, err, "contact request of %s", from)
	}
	return request, permit, nil
}

// admitRequester is AcceptRequest's transaction. If the descriptor in the request has
// expired meanwhile, it looks up a current one, and reports a failure of that lookup
// (04#caching).
func (n *Node) admitRequester(
	ctx context.Context, from string, c *admission.Contact, permit *admission.Permit, now int64,
) (row store.Contact, err error) {
	acceptWith := func(source wire.Value) error {
		return n.store.Update(ctx, func(tx *store.Tx) (err error) {
			row, err = n.recordAcceptedRequest(tx, from, c.Profile, source, permit, now)
			return err
		})
	}

	err = acceptWith(c.Source)
	if fault.CodeOf(err) != fault.InvalidAuthorization {
		return row, n.peers.NoteConflict(ctx, from, err, now)
	}

	current, lookupErr := n.Lookup(ctx, from, now)
	if lookupErr != nil {
		source, decodeErr := descriptor.DecodeStored(c.Source.Canonical())
		sourceExpired := decodeErr == nil && source.ExpiresAt <= now
		if !sourceExpired {
			return row, err
		}
		return row, fmt.Errorf("the request is still held, but the requester's public keys have expired "+
			"and the lookup of current ones failed: %w", lookupErr)
	}

	err = acceptWith(current.Agent.Value())
	return row, err
}

// recordAcceptedRequest admits a requester whose descriptor is source, and returns its contact row.
func (n *Node) recordAcceptedRequest(
	tx *store.Tx, from, profileID string, source wire.Value, permit *admission.Permit, now int64,
) (store.Contact, error) {
	row, _, err := tx.Contact(from, now)
	if err != nil {
		return row, err
	}
	if row.State == string(admission.Blocked) {
		return row, fault.New(fault.NotPermitted, "%s is blocked", from)
	}

	if err := n.admit(tx, from, source, permit, now); err != nil {
		return row, err
	}
	if err := n.chooseRequester(tx, from, now); err != nil {
		return row, err
	}
	if err := decideLinks(tx, from, PairingAnswering); err != nil {
		return row, err
	}
	if err := note(tx, audit.ContactRequestAccepted, from, now); err != nil {
		return row, err
	}

	if row.State != string(admission.Admitted) {
		if err := note(tx, audit.ContactAdmitted, from, now); err != nil {
			return row, err
		}
		row = store.Contact{Peer: from, State: string(admission.Admitted), Profile: profileID, Since: now}
	}
	return row, tx.SetContact(row)
}

// RejectRequest declines a held contact request and makes one attempt to reply. A
// failed reply is reported as [ErrNoReply]. The reply is encrypted to the request's
// source, which is not pinned. If the requester's permit is no longer valid, no reply
// is sent (04#caching).
//
// Codes: invalid_argument if no request is held, and those of AcceptRequest.
func (n *Node) RejectRequest(ctx context.Context, from string, now int64) error {
	return n.RejectRequestWithReason(ctx, from, "", now)
}

// RejectRequestWithReason is [Node.RejectRequest] with a note in the reply.
func (n *Node) RejectRequestWithReason(ctx context.Context, from, reason string, now int64) error {
	if len(reason) > wire.MaxNoteBytes || !utf8.ValidString(reason) {
		return fault.New(fault.InvalidArgument,
			"the reason must be UTF-8 text of at most %d bytes; it has %d", wire.MaxNoteBytes, len(reason))
	}

	request, permit, err := n.openRequest(ctx, from, now)
	if err != nil {
		return err
	}

	err = n.store.Update(ctx, func(tx *store.Tx) error {
		if err := n.passNote(tx, from, reason, now); err != nil {
			return err
		}

		if err := decideLinks(tx, from, PairingDeclined); err != nil {
			return err
		}
		if err := note(tx, audit.ContactRequestRejected, from, now); err != nil {
			return err
		}
		return tx.DeleteRequest(from)
	})
	if err != nil {
		return n.noteDenial(ctx, from, err, now)
	}

	err = n.sendRejection(ctx, from, reason, request, permit, now)
	return noReply(err)
}

// sendRejection replies to the request c. It uses the descriptor in c without pinning it.
func (n *Node) sendRejection(
	ctx context.Context, from, reason string, c *admission.Contact, permit *admission.Permit, now int64,
) error {
	peer, err := n.peers.View(ctx, from, now)
	if err != nil {
		return err
	}

	source, err := n.peers.VerifySource(from, c.Source, peer.Pin, now)
	if err != nil {
		return err
	}
	peer.Agent = source
	peer.Pin = source.State()

	reply := contactPacket{to: peer, permit: permit, kind: admission.Rejected, profile: c.Profile, note: reason}
	return n.sendContact(ctx, reply, now)
}

// admit pins a peer's descriptor, and verifies and stores its permit. The caller writes the contact row.
func (n *Node) admit(tx *store.Tx, id string, source wire.Value, permit *admission.Permit, now int64) error {
	adopted, err := n.peers.Adopt(tx, id, source, now)
	if err != nil {
		return err
	}

	if err := permit.Verify(adopted.Pin, id, n.id.ACEID(), now); err != nil {
		return err
	}
	return n.peers.HoldPermit(tx, id, adopted.Pin, permit, now)
}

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
	if c.to, err = n.peers.EnsureAgent(ctx, c.to, now); err != nil {
		return err
	}
	if c.permit != nil {
		// 04#caching: the pin may have moved since the permit was chosen.
		if err := c.permit.Verify(c.to.Pin, c.to.ID, n.id.ACEID(), now); err != nil {
			return err
		}
	}
	var reply *admission.Permit
	if c.kind != admission.Rejected {
		if reply, err = n.peers.IssuePermit(c.to.ID, now); err != nil {
			return err
		}
	}
	if c.note == "" {
		if c.note, err = n.noteFor(ctx, c.to.ID, c.kind); err != nil {
			return err
		}
	}
	content := n.coreContent(profile.ContactType, admission.Body(c.kind, c.profile, c.note, source, reply))
	relays := c.relays
	if relays == nil {
		relays = c.to.Agent.Relays
	}
	if err := n.postCore(ctx, c.to, relays, content, c.permit, now); err != nil || reply == nil {
		return err
	}
	return n.store.Update(ctx, func(tx *store.Tx) error {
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
		if c.kind == admission.Request && c.to.State() == admission.Admitted {
			if err := tx.SetUnanswered(c.to.ID); err != nil {
				return err
			}
		}
		return n.peers.RecordIssued(tx, c.to.ID, reply, now)
	})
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
		p, err := n.peers.Load(tx, id, now)
		if err != nil {
			return err
		}
		if p.State() == admission.Blocked {
			return fault.New(fault.NotPermitted, "%s is blocked", id)
		}
		permit, err := n.peers.HeldPermit(tx, p, now)
		withPermit = permit != nil
		return err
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
		return store.Contact{}, fault.New(fault.InvalidArgument, "note has %d bytes, more than %d", len(q.Note), wire.MaxNoteBytes)
	}
	p, err := n.peers.View(ctx, q.To, now)
	if err != nil {
		return store.Contact{}, err
	}
	if p, err = n.peers.EnsureAgent(ctx, p, now); err != nil {
		return store.Contact{}, err
	}
	if q.Profile == "" && p.Contact.Profile == "" && n.shares(q.Prefer, p.Agent.Profiles) {
		q.Profile = q.Prefer
	}
	if q.Profile, err = n.contactProfile(p, q.Profile); err != nil {
		return store.Contact{}, err
	}
	row, permit, err := n.recordPending(ctx, p, q, now)
	if err != nil {
		return store.Contact{}, n.noteDenial(ctx, p.ID, err, now)
	}
	packet := contactPacket{to: p, permit: permit, kind: admission.Request, profile: q.Profile, note: q.Note}
	if permit == nil {
		packet.relays = []string{q.Home}
	}
	if err := n.sendContact(ctx, packet, now); err != nil {
		if ctx.Err() == nil && !isTransient(err) {
			return p.Contact, n.undoPending(ctx, p, row, err, now)
		}
		if q.Repeat && permit == nil && row.State == string(admission.Pending) {
			err = n.keepIfRefused(ctx, q, err)
		}
		return row, err
	}
	return row, nil
}

func (n *Node) recordPending(ctx context.Context, p peers.Peer, q ContactRequest, now int64) (row store.Contact, permit *admission.Permit, err error) {
	err = n.store.Update(ctx, func(tx *store.Tx) error {
		if row, _, err = tx.Contact(p.ID, now); err != nil {
			return err
		}
		if permit, err = n.peers.HeldPermit(tx, p, now); err != nil {
			return err
		}
		switch {
		case row.State == string(admission.Blocked):
			return fault.New(fault.NotPermitted, "%s is blocked", p.ID)
		case permit == nil && q.Home == "":
			return fault.New(fault.NotPermitted, "you have no permit from %s, and it does not accept contact requests", p.ID)
		}
		err := n.passNote(tx, p.ID, q.Note, now)
		if err == nil && q.ByOwner {
			err = n.choose(tx, p.ID, false, now)
		}
		if err != nil || row.State == string(admission.Admitted) {
			return err
		}
		row = store.Contact{
			Peer: p.ID, State: string(admission.Pending), Profile: q.Profile, Since: now, ExpiresAt: now + wire.OfflineWindowSeconds,
		}
		if err := errors.Join(tx.SetDeclineReason(p.ID, ""), tx.DeleteRefusedRequest(p.ID)); err != nil {
			return err
		}
		if err := note(tx, audit.ContactRequested, p.ID, now); err != nil {
			return err
		}
		return tx.SetContact(row)
	})
	return row, permit, err
}

// undoPending restores the peer's previous row after a refused request, and returns the
// refusal. It leaves the row alone if it has changed meanwhile.
func (n *Node) undoPending(ctx context.Context, p peers.Peer, pending store.Contact, refused error, now int64) error {
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		row, _, err := tx.Contact(p.ID, pending.Since)
		if err != nil || row != pending {
			return err
		}
		undone := store.Audit{At: now, Event: audit.ContactRequestRefused, Code: string(fault.CodeOf(refused)), Peer: p.ID}
		if err := tx.AddAudit(undone); err != nil {
			return err
		}
		if p.Contact.State == "" {
			return tx.DeleteContact(p.ID)
		}
		return tx.SetContact(p.Contact)
	})
	if err != nil {
		return err
	}
	return refused
}

func (n *Node) findRequest(tx *store.Tx, from string, now int64) (*admission.Contact, error) {
	q, ok, err := tx.Request(from, now-wire.ContactRequestTTLSeconds)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fault.New(fault.InvalidArgument, "there is no contact request from %.80q", from)
	}
	return DecodeRequest(q)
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
	c, permit, err := n.openRequest(ctx, from, now)
	if err != nil {
		return store.Contact{}, err
	}
	if _, enabled := n.profiles.Profile(c.Profile); !enabled {
		return store.Contact{}, fault.New(fault.UnsupportedSchema, "the request is for the profile %.80q, which is no longer enabled", c.Profile)
	}
	row, err := n.admitRequester(ctx, from, c, permit, now)
	if err != nil {
		return store.Contact{}, err
	}
	p, err := n.peers.View(ctx, from, now)
	if err != nil {
		return row, err
	}
	if err := n.sendContact(ctx, contactPacket{to: p, permit: permit, kind: admission.Accepted, profile: c.Profile}, now); err != nil {
		return row, noReply(err)
	}
	return row, n.store.Update(ctx, func(tx *store.Tx) error { return tx.DeleteRequest(from) })
}

func (n *Node) openRequest(ctx context.Context, from string, now int64) (c *admission.Contact, permit *admission.Permit, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		c, err = n.findRequest(tx, from, now)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	permit, err = admission.DecodePermit(c.Permit)
	return c, permit, fault.Wrapf(fault.StorageFailed, err, "contact request of %s", from)
}

// admitRequester is AcceptRequest's transaction. If the descriptor in the request has
// expired meanwhile, it looks up a current one, and reports a failure of that lookup
// (04#caching).
func (n *Node) admitRequester(ctx context.Context, from string, c *admission.Contact, permit *admission.Permit, now int64) (row store.Contact, err error) {
	accept := func(tx *store.Tx, source wire.Value) error {
		if row, _, err = tx.Contact(from, now); err != nil {
			return err
		}
		if row.State == string(admission.Blocked) {
			return fault.New(fault.NotPermitted, "%s is blocked", from)
		}
		if err := n.admit(tx, from, source, permit, now); err != nil {
			return err
		}
		if err := n.chooseRequester(tx, from, now); err != nil {
			return err
		}
		if err := decideLinks(tx, from, PairingAnswering); err != nil {
			return err
		}
		if err := note(tx, audit.ContactRequestAccepted, from, now); err != nil {
			return err
		}
		if row.State == string(admission.Admitted) {
			return tx.SetContact(row)
		}
		if err := note(tx, audit.ContactAdmitted, from, now); err != nil {
			return err
		}
		row = store.Contact{Peer: from, State: string(admission.Admitted), Profile: c.Profile, Since: now}
		return tx.SetContact(row)
	}
	err = n.store.Update(ctx, func(tx *store.Tx) error { return accept(tx, c.Source) })
	if fault.CodeOf(err) != fault.InvalidAuthorization {
		return row, n.peers.NoteConflict(ctx, from, err, now)
	}
	found, lookupErr := n.Lookup(ctx, from, now)
	if lookupErr != nil {
		if source, unread := descriptor.DecodeStored(c.Source.Canonical()); unread == nil && source.ExpiresAt <= now {
			err = fmt.Errorf("the request is still held, but the requester's public keys have expired and the lookup of current ones failed: %w", lookupErr)
		}
		return row, err
	}
	err = n.store.Update(ctx, func(tx *store.Tx) error { return accept(tx, found.Agent.Value()) })
	return row, err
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
		return fault.New(fault.InvalidArgument, "the reason must be UTF-8 text of at most %d bytes; it has %d", wire.MaxNoteBytes, len(reason))
	}
	c, permit, err := n.openRequest(ctx, from, now)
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
	return noReply(n.sendRejection(ctx, from, reason, c, permit, now))
}

func (n *Node) sendRejection(ctx context.Context, from, reason string, c *admission.Contact, permit *admission.Permit, now int64) error {
	p, err := n.peers.View(ctx, from, now)
	if err != nil {
		return err
	}
	source, err := n.peers.VerifySource(from, c.Source, p.Pin, now)
	if err != nil {
		return err
	}
	p.Agent, p.Pin = source, source.State()
	return n.sendContact(ctx, contactPacket{to: p, permit: permit, kind: admission.Rejected, profile: c.Profile, note: reason}, now)
}

func (n *Node) admit(tx *store.Tx, id string, source wire.Value, permit *admission.Permit, now int64) error {
	a, err := n.peers.Adopt(tx, id, source, now)
	if err != nil {
		return err
	}
	if err := permit.Verify(a.Pin, id, n.id.ACEID(), now); err != nil {
		return err
	}
	return n.peers.HoldPermit(tx, id, a.Pin, permit, now)
}

package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
)

// authenticateContact authenticates a contact candidate (06#receive-pipeline). Its
// source must be a valid PublishedAgent that names the sender and agrees with the
// sender's pin, if any. The packet's signature must verify under the source's log.
func (in *incoming) authenticateContact(ctx context.Context) error {
	var setting string
	err := in.view(ctx, func(tx *store.Tx) (err error) {
		setting, err = in.strangerSetting(tx)
		return err
	})
	if err != nil {
		return err
	}
	sender := in.sender.State()
	if !admission.IsContactCandidate(sender, setting, in.content.Type, in.content.Body) {
		return drop(fault.New(fault.NotPermitted, "the sender has no pinned log that authenticates the packet"))
	}
	if in.contact, err = admission.DecodeContact(in.content.Body); err != nil {
		return drop(err)
	}
	if sender == admission.Stranger {
		if err := in.contact.CheckStrangerSource(); err != nil {
			return drop(err)
		}
	}
	if err := in.verifyContactSource(); err != nil {
		return err
	}
	if err := in.verifySignature(in.state); err != nil {
		return err
	}
	return in.verifyContactPermit()
}

// checkContact verifies the contact packet of a pinned sender
// (05#contact-requests).
func (in *incoming) checkContact() (err error) {
	if in.contact, err = admission.DecodeContact(in.content.Body); err != nil {
		return drop(err)
	}
	if err := in.verifyContactSource(); err != nil {
		return err
	}
	return in.verifyContactPermit()
}

func (in *incoming) verifyContactSource() (err error) {
	o := in.n.verify
	o.Pin = in.sender.Pin
	if in.source, err = in.contact.VerifySource(in.packet.From, in.now, o); err != nil {
		return drop(err)
	}
	_, in.state, err = kel.Reconcile(in.sender.Pin, in.source.State())
	if err != nil {
		return drop(err)
	}
	return nil
}

func (in *incoming) verifyContactPermit() (err error) {
	in.permit, err = in.contact.VerifyPermit(in.state, in.packet.From, in.n.id.ACEID(), in.now)
	if err != nil {
		return drop(err)
	}
	if !in.n.shares(in.contact.Profile, in.source.Profiles) {
		return drop(fault.New(fault.InvalidBody, "body.profile: %.80q is not shared with an equal digest", in.contact.Profile))
	}
	return nil
}

// strangerSetting returns the contact setting that applies to the packet of a stranger.
// A card that is open for expected requests counts as closed for everybody else. A link's
// holder is answered even if the card has closed since the relay accepted its request.
func (in *incoming) strangerSetting(tx *store.Tx) (string, error) {
	note, _ := in.content.Body.Get("note")
	text, _ := note.AsString()
	if link, _, err := in.n.provenLink(tx, in.packet.From, text); err != nil || link != nil {
		return admission.Open, err
	}
	return in.n.settingForStrangers(tx)
}

// processContact applies 05#flow to a verified contact packet.
func (in *incoming) processContact(tx *store.Tx) error {
	row, _, err := tx.Contact(in.packet.From, in.now)
	if err != nil {
		return err
	}
	_, revoked, err := tx.Revocation(in.packet.From)
	if err != nil {
		return err
	}
	state := admission.State(row.State)
	if state == admission.Blocked {
		return drop(fault.New(fault.NotPermitted, "sender is blocked"))
	}
	if handled, err := in.processPairing(tx, row); handled || err != nil {
		return err
	}
	same := row.Profile == in.contact.Profile
	switch kind := in.contact.Kind; {
	case kind == admission.Request && (state == admission.Admitted || !revoked && in.acceptedByRule()):
		in.accept = true
		return in.admit(tx, row)
	case kind == admission.Request:
		return in.holdRequest(tx)
	case kind == admission.Accepted && (state == admission.Admitted || state == admission.Pending && same):
		return in.admit(tx, row)
	case kind == admission.Rejected && state == admission.Pending && same:
		in.result.Contact = &store.Contact{Peer: in.packet.From, Profile: row.Profile}
		if err := note(tx, audit.ContactDeclined, in.packet.From, in.now); err != nil {
			return err
		}
		if err := tx.SetDeclineReason(in.packet.From, declineReason(in.contact.Note)); err != nil {
			return err
		}
		return tx.DeleteContact(in.packet.From)
	case kind == admission.Rejected && state == admission.Admitted: // it has forgotten this identity
		return tx.StopReconnecting(in.packet.From, in.now)
	}
	return nil // any other reply is ignored
}

// acceptedByRule reports whether acceptProfiles lists the request's profile with the
// installed digest (05#flow step 2). An earlier step has checked that the requester
// lists the same digest.
func (in *incoming) acceptedByRule() bool {
	digest, ok := in.n.owner.Load().accept[in.contact.Profile]
	own, installed := in.n.profiles.Profile(in.contact.Profile)
	return ok && installed && digest == own.Digest
}

// admit pins the source, stores its permit and records the sender as admitted (05#flow
// steps 3 and 4). An admitted sender keeps its row.
func (in *incoming) admit(tx *store.Tx, row store.Contact) error {
	if err := in.n.admit(tx, in.packet.From, in.contact.Source, in.permit, in.now); err != nil {
		return err
	}
	if err := in.recordAdmitted(tx, row); err != nil || !in.accept {
		return err
	}
	if err := tx.DeleteRequest(in.packet.From); err != nil {
		return err
	}
	return tx.SetPendingReply(in.packet.From, in.contact.Profile)
}

func (in *incoming) recordAdmitted(tx *store.Tx, row store.Contact) error {
	if row.State == string(admission.Admitted) {
		return tx.ClearUnanswered(row.Peer)
	}
	row = store.Contact{Peer: in.packet.From, State: string(admission.Admitted), Profile: in.contact.Profile, Since: in.now}
	in.result.Contact = &row
	if in.accept {
		if err := note(tx, audit.ContactRequestAccepted, row.Peer, in.now); err != nil {
			return err
		}
	}
	if err := note(tx, audit.ContactAdmitted, row.Peer, in.now); err != nil {
		return err
	}
	return tx.SetContact(row)
}

// holdRequest holds a contact request for a decision, within the bounds of
// 05#flow step 2.
func (in *incoming) holdRequest(tx *store.Tx) error {
	q := store.Request{Peer: in.packet.From, Body: in.content.Body.Canonical(), ReceivedAt: in.now}
	in.result.Request = &q
	kept, err := tx.RequestHeads(0)
	if err != nil {
		return err
	}
	held := make([]admission.HeldRequest, len(kept))
	for i, k := range kept {
		held[i] = admission.HeldRequest{From: k.Peer, ReceivedAt: k.ReceivedAt}
	}
	for _, leaving := range admission.Hold(held, q.Peer, q.ReceivedAt) {
		if err := tx.DeleteRequest(leaving.From); err != nil {
			return err
		}
	}
	if err := note(tx, audit.ContactRequestHeld, q.Peer, q.ReceivedAt); err != nil {
		return err
	}
	return tx.AddRequest(q)
}

// replyAccepted answers a request that step 10 accepted. It fails only if ctx is done.
func (in *incoming) replyAccepted(ctx context.Context) error {
	n, now := in.n, in.now
	if p, err := n.peers.View(ctx, in.packet.From, now); err == nil {
		reply := contactPacket{to: p, permit: in.permit, kind: admission.Accepted, profile: in.contact.Profile}
		_, _ = in.jobs.call(ctx, "reply "+p.ID, func(ctx context.Context) error { return n.sendReply(ctx, reply, now) })
	}
	return ctx.Err()
}

// endedBySender is [profile.State.EndContact]. It records no revocation, so the
// accept rules apply if the peer asks for contact again.
func (in *incoming) endedBySender(tx *store.Tx) error {
	from := in.packet.From
	if _, err := endContact(tx, from, audit.ContactRevokedByPeer, ReasonRevokedByPeer, in.now); err != nil {
		return err
	}
	return forgetPermits(tx, from)
}

// refuseRevoked drops a recovery candidate whose proof was issued before its
// contact was revoked.
func (in *incoming) refuseRevoked(tx *store.Tx) error {
	r, revoked, err := tx.Revocation(in.packet.From)
	if err != nil || !revoked || in.recovery.proof.IssuedAt > r.IssuedUntil {
		return err
	}
	in.candidate = true
	return drop(fault.New(fault.NotPermitted, "the contact with the sender was revoked"))
}

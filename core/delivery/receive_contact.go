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

	senderState := in.sender.State()
	if !admission.IsContactCandidate(senderState, setting, in.content.Type, in.content.Body) {
		return drop(fault.New(fault.NotPermitted, "the sender has no pinned log that authenticates the packet"))
	}

	in.contact, err = admission.DecodeContact(in.content.Body)
	if err != nil {
		return drop(err)
	}
	if senderState == admission.Stranger {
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
	in.contact, err = admission.DecodeContact(in.content.Body)
	if err != nil {
		return drop(err)
	}

	if err := in.verifyContactSource(); err != nil {
		return err
	}
	return in.verifyContactPermit()
}

// verifyContactSource verifies the descriptor in a contact packet, and reconciles its log
// with the sender's pin. It sets in.source and in.state.
func (in *incoming) verifyContactSource() (err error) {
	options := in.n.verify
	options.Pin = in.sender.Pin
	in.source, err = in.contact.VerifySource(in.packet.From, in.now, options)
	if err != nil {
		return drop(err)
	}

	_, in.state, err = kel.Reconcile(in.sender.Pin, in.source.State())
	if err != nil {
		return drop(err)
	}
	return nil
}

// verifyContactPermit verifies the permit in a contact packet, and sets in.permit. It also
// checks that both sides have the packet's profile.
func (in *incoming) verifyContactPermit() (err error) {
	in.permit, err = in.contact.VerifyPermit(in.state, in.packet.From, in.n.id.ACEID(), in.now)
	if err != nil {
		return drop(err)
	}

	profileID := in.contact.Profile
	if !in.n.shares(profileID, in.source.Profiles) {
		return drop(fault.New(fault.InvalidBody, "body.profile: %.80q is not shared with an equal digest", profileID))
	}
	return nil
}

// strangerSetting returns the contact setting that applies to the packet of a stranger.
// A card that is open for expected requests counts as closed for everybody else. A link's
// holder is answered even if the card has closed since the relay accepted its request.
func (in *incoming) strangerSetting(tx *store.Tx) (string, error) {
	note, _ := in.content.Body.Get("note")
	text, _ := note.AsString()
	link, _, err := in.n.provenLink(tx, in.packet.From, text)
	if err != nil {
		return "", err
	}

	if link != nil {
		return admission.Open, nil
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

	handled, err := in.processPairing(tx, row)
	if err != nil || handled {
		return err
	}

	admitted := state == admission.Admitted
	answersOwnRequest := state == admission.Pending && row.Profile == in.contact.Profile
	switch in.contact.Kind {
	case admission.Request:
		if admitted || (!revoked && in.acceptedByRule()) {
			in.accept = true
			return in.admit(tx, row)
		}
		return in.holdRequest(tx)

	case admission.Accepted:
		if admitted || answersOwnRequest {
			return in.admit(tx, row)
		}

	case admission.Rejected:
		if answersOwnRequest {
			return in.recordDeclined(tx, row)
		}
		if admitted { // the sender has forgotten this identity
			return tx.StopReconnecting(in.packet.From, in.now)
		}
	}
	return nil // any other reply is ignored
}

// recordDeclined removes the pending contact with a sender that has declined the request.
func (in *incoming) recordDeclined(tx *store.Tx, row store.Contact) error {
	from := in.packet.From
	in.result.Contact = &store.Contact{Peer: from, Profile: row.Profile}

	if err := note(tx, audit.ContactDeclined, from, in.now); err != nil {
		return err
	}
	if err := tx.SetDeclineReason(from, declineReason(in.contact.Note)); err != nil {
		return err
	}
	return tx.DeleteContact(from)
}

// acceptedByRule reports whether acceptProfiles lists the request's profile with the
// installed digest (05#flow step 2). An earlier step has checked that the requester
// lists the same digest.
func (in *incoming) acceptedByRule() bool {
	digest, listed := in.n.owner.Load().accept[in.contact.Profile]
	own, installed := in.n.profiles.Profile(in.contact.Profile)
	return listed && installed && digest == own.Digest
}

// admit pins the source, stores its permit and records the sender as admitted (05#flow
// steps 3 and 4). An admitted sender keeps its row.
func (in *incoming) admit(tx *store.Tx, row store.Contact) error {
	from := in.packet.From
	if err := in.n.admit(tx, from, in.contact.Source, in.permit, in.now); err != nil {
		return err
	}
	if err := in.recordAdmitted(tx, row); err != nil {
		return err
	}
	if !in.accept {
		return nil
	}

	// The packet is a request, which now needs a reply instead of a decision.
	if err := tx.DeleteRequest(from); err != nil {
		return err
	}
	return tx.SetPendingReply(from, in.contact.Profile)
}

// recordAdmitted writes the contact row and the audit events of a newly admitted sender. If the
// sender was admitted before, it only records that the sender has answered.
func (in *incoming) recordAdmitted(tx *store.Tx, row store.Contact) error {
	if row.State == string(admission.Admitted) {
		return tx.ClearUnanswered(row.Peer)
	}

	admitted := store.Contact{
		Peer:    in.packet.From,
		State:   string(admission.Admitted),
		Profile: in.contact.Profile,
		Since:   in.now,
	}
	in.result.Contact = &admitted

	if in.accept {
		if err := note(tx, audit.ContactRequestAccepted, admitted.Peer, in.now); err != nil {
			return err
		}
	}
	if err := note(tx, audit.ContactAdmitted, admitted.Peer, in.now); err != nil {
		return err
	}
	return tx.SetContact(admitted)
}

// holdRequest holds a contact request for a decision, within the bounds of
// 05#flow step 2.
func (in *incoming) holdRequest(tx *store.Tx) error {
	request := store.Request{Peer: in.packet.From, Body: in.content.Body.Canonical(), ReceivedAt: in.now}
	in.result.Request = &request

	rows, err := tx.RequestHeads(0)
	if err != nil {
		return err
	}
	held := make([]admission.HeldRequest, len(rows))
	for i, row := range rows {
		held[i] = admission.HeldRequest{From: row.Peer, ReceivedAt: row.ReceivedAt}
	}

	for _, evicted := range admission.Hold(held, request.Peer, in.now) {
		if err := tx.DeleteRequest(evicted.From); err != nil {
			return err
		}
	}

	if err := note(tx, audit.ContactRequestHeld, request.Peer, in.now); err != nil {
		return err
	}
	return tx.AddRequest(request)
}

// replyAccepted answers a request that step 10 accepted. It fails only if ctx is done,
// because upkeep repeats a reply that has failed.
func (in *incoming) replyAccepted(ctx context.Context) error {
	n := in.n // the job must not keep the packet in memory
	now := in.now
	sender, err := n.peers.View(ctx, in.packet.From, now)
	if err != nil {
		return ctx.Err()
	}

	reply := contactPacket{
		to:      sender,
		permit:  in.permit,
		kind:    admission.Accepted,
		profile: in.contact.Profile,
	}
	_, _ = in.jobs.call(ctx, "reply "+sender.ID, func(ctx context.Context) error {
		return n.sendReply(ctx, reply, now)
	})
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
	revocation, revoked, err := tx.Revocation(in.packet.From)
	if err != nil {
		return err
	}

	proofIsRevoked := revoked && in.recovery.proof.IssuedAt <= revocation.IssuedUntil
	if !proofIsRevoked {
		return nil
	}
	in.candidate = true
	return drop(fault.New(fault.NotPermitted, "the contact with the sender was revoked"))
}

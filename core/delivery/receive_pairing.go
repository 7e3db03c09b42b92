package delivery

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// processPairing is the part of step 10 for the contact packets of a pairing. row is the
// sender's, which is not blocked. If the packet is not handled, 05#flow applies to it.
func (in *incoming) processPairing(tx *store.Tx, row store.Contact) (handled bool, err error) {
	if in.contact.Kind == admission.Request {
		link, name, err := in.n.provenLink(tx, in.packet.From, in.contact.Note)
		if err != nil {
			return false, err
		}
		if link != nil {
			return true, in.redeem(tx, row, link.asOf(in.now), name)
		}
	}
	return in.finishJoin(tx, row)
}

// redeem answers the holder of a link. Making the link was the owner's explicit decision
// to admit its first holder (05#flow step 2), unless [Pairing.needsDecision] says otherwise.
// One transaction spends the link and admits the peer.
func (in *incoming) redeem(tx *store.Tx, row store.Contact, link Pairing, name string) (err error) {
	from := in.packet.From
	awaitsOwner := link.State == PairingConfirming
	if link.State == PairingWaiting && link.Places > 0 {
		link, err = link.takePlace(tx, from, row, in.now)
		if err != nil {
			return err
		}
	}

	available := link.State == PairingWaiting || (awaitsOwner && link.Peer == from)
	if !available {
		return in.answerSpentLink(tx, row, link)
	}

	link.Peer = from
	link.PeerName = name
	link.State = PairingAnswering
	in.result.Pairing = true

	needsDecision, err := link.needsDecision(tx, row)
	if err != nil {
		return err
	}
	if needsDecision || awaitsOwner {
		link.State = PairingConfirming
		if err := link.save(tx); err != nil {
			return err
		}
		return in.holdRequest(tx)
	}

	if err := in.savePaired(tx, link); err != nil {
		return err
	}
	if err := tx.SetRequestRepeated(from, 0); err != nil { // a lost reply is due at once
		return err
	}
	in.accept = true
	return in.admit(tx, row)
}

// answerSpentLink decides a request whose link admits nobody any more. It accepts the repeated
// request of the peer that the link has admitted, and sets in.refusal for any other.
func (in *incoming) answerSpentLink(tx *store.Tx, row store.Contact, link Pairing) error {
	usedBySender := link.Peer == in.packet.From
	if usedBySender && row.State == string(admission.Admitted) {
		in.accept = true
		if err := in.admit(tx, row); err != nil {
			return err
		}
		if !link.ForRoom {
			return nil
		}
		return in.n.features.Changed(tx, in.packet.From, feature.StillJoining, in.now)
	}

	closed := link.State == PairingExpired || link.State == PairingCancelled
	senderWasDeclined := link.State == PairingDeclined && usedBySender
	if closed || senderWasDeclined {
		in.refusal = link.State
	} else {
		in.refusal = PairingUsed
	}
	return nil
}

// savePaired stores a successful pairing, with the peer's petname and the origin of the contact.
func (in *incoming) savePaired(tx *store.Tx, pairing Pairing) error {
	if err := pairing.bindName(tx); err != nil {
		return err
	}
	if err := pairing.save(tx); err != nil {
		return err
	}
	return in.n.choosePaired(tx, pairing, in.now)
}

// finishJoin applies the inviter's reply to the newest join with it. A request from the
// inviter counts as an acceptance, because an inviter whose reply was lost sends one
// (05#delivery-permits).
func (in *incoming) finishJoin(tx *store.Tx, row store.Contact) (handled bool, err error) {
	joins, err := decodePairings(tx.PairingsWith(in.packet.From))
	if err != nil {
		return false, err
	}

	word, name := parseNote(in.contact.Note)
	rejected := in.contact.Kind == admission.Rejected
	joins = slices.DeleteFunc(joins, func(join Pairing) bool {
		if !join.awaitsReply() {
			return true
		}
		// An acceptance counts for a room's link only if its note names that link.
		return join.ForRoom && !rejected && word != join.pairedWord()
	})
	if len(joins) == 0 || row.State == "" {
		return false, nil
	}

	join := joins[len(joins)-1]
	in.result.Pairing = true
	if rejected {
		switch word {
		case PairingUsed, PairingExpired, PairingCancelled:
			join.State = word
		default:
			join.State = PairingDeclined
		}
		return false, join.save(tx)
	}

	join.State = PairingPaired
	join.PeerName = name
	if err := in.savePaired(tx, join); err != nil {
		return false, err
	}
	in.accept = in.contact.Kind == admission.Request
	return true, in.admit(tx, row)
}

// replyRefused makes one attempt to tell the holder of a link why it no longer works.
func (in *incoming) replyRefused(ctx context.Context) error {
	n := in.n // the job must not keep the packet in memory
	now := in.now
	reply := contactPacket{
		to:      peers.Peer{ID: in.packet.From, Agent: in.source, Pin: in.state},
		permit:  in.permit,
		kind:    admission.Rejected,
		profile: in.contact.Profile,
		note:    pairingNote(in.refusal, ""),
	}

	// If this fails, the holder's next request gets the reply or finds the card closed.
	_, _ = in.jobs.call(ctx, "reply "+reply.to.ID, func(ctx context.Context) error {
		return n.sendContact(ctx, reply, now)
	})
	return ctx.Err()
}

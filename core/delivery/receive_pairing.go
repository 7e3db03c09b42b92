package delivery

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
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
		if handled, err := in.refuseEarlierJoin(tx, joins, word); err != nil || handled {
			return handled, err
		}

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

// refuseEarlierJoin applies the refusal of a link to an earlier join, if it may answer that one.
// joins await the sender's reply, oldest first. A refusal does not name its link, but the inviter
// answers requests in order. The contact stays pending for the newest join, whose request is
// repeated in case the refusal was meant for it.
func (in *incoming) refuseEarlierJoin(tx *store.Tx, joins []Pairing, word string) (handled bool, err error) {
	refusesLink := word == PairingUsed || word == PairingExpired || word == PairingCancelled
	newest := len(joins) - 1
	if !refusesLink || joins[newest].State != PairingWaiting {
		return false, nil
	}

	requestedAt, err := tx.RequestRepeated(in.packet.From)
	if err != nil {
		return false, err
	}

	for i, join := range joins[:newest] {
		// A join is not repeated while a later one waits.
		requestHadExpired := in.packet.Timestamp > joins[i+1].CreatedAt+wire.ContactRequestTTLSeconds
		if requestHadExpired {
			continue
		}

		if join.State == PairingWaiting {
			join.State = PairingClosed // an acceptance still completes it
			if err := join.save(tx); err != nil {
				return false, err
			}
			return true, tx.SetRequestRepeated(in.packet.From, 0)
		}

		// The relay may have held two requests of the closed join.
		handled = requestedAt == 0
	}
	return handled, nil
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

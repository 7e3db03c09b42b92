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
func (in *incoming) redeem(tx *store.Tx, row store.Contact, link Pairing, name string) error {
	from, admitted := in.packet.From, row.State == string(admission.Admitted)
	held := link.State == PairingConfirming
	if link.State == PairingWaiting && link.Places > 0 {
		var err error
		if link, err = link.takePlace(tx, from, row, in.now); err != nil {
			return err
		}
	}
	switch {
	case link.State == PairingWaiting || held && link.Peer == from:
		link.Peer, link.PeerName, link.State = from, name, PairingAnswering
	case link.Peer == from && admitted: // a repeated request
		in.accept = true
		if err := in.admit(tx, row); err != nil || !link.ForRoom {
			return err
		}
		return in.n.features.Changed(tx, from, feature.StillJoining, in.now)
	case link.State == PairingExpired || link.State == PairingCancelled || link.State == PairingDeclined && link.Peer == from:
		in.refusal = link.State
		return nil
	default:
		in.refusal = PairingUsed
		return nil
	}
	in.result.Pairing = true
	ask, err := link.needsDecision(tx, row)
	if err != nil {
		return err
	}
	if ask || held {
		link.State = PairingConfirming
		if err := link.save(tx); err != nil {
			return err
		}
		return in.holdRequest(tx)
	}
	if err := link.bindName(tx); err != nil {
		return err
	}
	if err := link.save(tx); err != nil {
		return err
	}
	if err := in.n.choosePaired(tx, link, in.now); err != nil {
		return err
	}
	if err := tx.SetRequestRepeated(from, 0); err != nil { // a lost reply is due at once
		return err
	}
	in.accept = true
	return in.admit(tx, row)
}

// finishJoin applies the inviter's reply to the newest join with it. A request from the
// inviter counts as an acceptance, because an inviter whose reply was lost sends one
// (05#delivery-permits).
func (in *incoming) finishJoin(tx *store.Tx, row store.Contact) (handled bool, err error) {
	list, err := decodePairings(tx.PairingsWith(in.packet.From))
	word, name := parseNote(in.contact.Note)
	list = slices.DeleteFunc(list, func(p Pairing) bool {
		return !p.awaitsReply() || p.ForRoom && in.contact.Kind != admission.Rejected && word != p.pairedWord()
	})
	if err != nil || len(list) == 0 || row.State == "" {
		return false, err
	}
	join := list[len(list)-1]
	in.result.Pairing = true
	if in.contact.Kind == admission.Rejected {
		join.State = PairingDeclined
		if word == PairingUsed || word == PairingExpired || word == PairingCancelled {
			join.State = word
		}
		return false, join.save(tx)
	}
	join.State, join.PeerName = PairingPaired, name
	if err := join.bindName(tx); err != nil {
		return false, err
	}
	if err := join.save(tx); err != nil {
		return false, err
	}
	if err := in.n.choosePaired(tx, join, in.now); err != nil {
		return false, err
	}
	in.accept = in.contact.Kind == admission.Request
	return true, in.admit(tx, row)
}

// replyRefused makes one attempt to tell the holder of a link why it no longer works.
func (in *incoming) replyRefused(ctx context.Context) error {
	n, now := in.n, in.now
	reply := contactPacket{
		to:     peers.Peer{ID: in.packet.From, Agent: in.source, Pin: in.state},
		permit: in.permit, kind: admission.Rejected, profile: in.contact.Profile, note: pairingNote(in.refusal, ""),
	}
	// If this fails, the holder's next request gets the reply or finds the card closed.
	_, _ = in.jobs.call(ctx, "reply "+reply.to.ID, func(ctx context.Context) error { return n.sendContact(ctx, reply, now) })
	return ctx.Err()
}

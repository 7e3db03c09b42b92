package delivery

import (
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
)

// A room's link has several places. Each holder who takes one gets a pairing of its own, with
// the link's secret, which then goes through the states of an ordinary link.

// takePlace spends one place of a room's link and returns the holder's pairing, unsaved. row
// is the holder's.
func (p Pairing) takePlace(tx *store.Tx, holder string, row store.Contact, now int64) (Pairing, error) {
	place := p
	place.ID, place.CreatedAt = pairingMAC(p.Secret, "ace/pair/place/1", holder)[:pairingIDLength], now
	place.Link, place.Places, place.Code = p.ID, 0, ""
	place.WasContact = row.State == string(admission.Admitted)
	if p.Places--; p.Places == 0 {
		p.State = PairingUsed
	}
	return place, p.save(tx)
}

// pairedWord is the word in the reply that completes a pairing. For a room it names the link,
// because one contact can join several rooms of an owner, and a permit renewal answers none.
func (p Pairing) pairedWord() string {
	if p.ForRoom {
		return PairingPaired + "-" + pairingID(p.Secret)
	}
	return PairingPaired
}

// awaitsReply reports whether the inviter's reply can still complete a join.
func (p Pairing) awaitsReply() bool {
	return p.Joining && (p.State == PairingWaiting || p.State == PairingClosed)
}

package delivery

import (
	"context"
	"crypto/hmac"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
)

// A pairing uses ordinary contact packets (05#flow). Their note is
//
//	ace-pair/1 WORD NAME
//
// In the joiner's request, WORD is a MAC of both ACE IDs under the link's secret. It is of
// no use to anybody else, so it is not a credential (05#contact-requests). In the
// inviter's reply, WORD is [Pairing.pairedWord] or the state in which the join fails. NAME is the
// sender's display name.
const notePrefix = "ace-pair/1 "

// MaxDisplayName is the length limit of a display name in bytes.
const MaxDisplayName = 64

func pairingNote(word, name string) string { return notePrefix + word + " " + name }

// parseNote returns empty strings for a note that does not belong to a pairing.
func parseNote(note string) (word, name string) {
	rest, ok := strings.CutPrefix(note, notePrefix)
	if !ok {
		return "", ""
	}
	word, name, _ = strings.Cut(rest, " ")
	return word, strings.ToValidUTF8(name[:min(len(name), MaxDisplayName)], "")
}

// ReadableNote returns a request's note without the part that only programs read.
func ReadableNote(note string) string {
	if word, name := parseNote(note); word != "" {
		return name
	}
	return note
}

// declineReason returns the reason to show for the note of a rejection.
func declineReason(note string) string {
	if word, _ := parseNote(note); word == PairingUsed || word == PairingExpired || word == PairingCancelled {
		return "the link is " + word
	}
	return note
}

func linkProof(secret []byte, inviter, joiner string) string {
	return pairingMAC(secret, "ace/pair/proof/1", inviter, joiner)
}

// provenLink returns the link whose secret made the proof in a note, or nil, and the
// display name in that note. If the sender has a place of that link, it returns the place.
func (n *Node) provenLink(tx *store.Tx, from, note string) (link *Pairing, name string, err error) {
	proof, name := parseNote(note)
	if proof == "" {
		return nil, "", nil
	}
	list, err := decodePairings(tx.Pairings())
	for _, p := range list {
		applies := p.Link == "" && link == nil || p.Link != "" && p.Peer == from
		if !p.Joining && applies && hmac.Equal([]byte(proof), []byte(linkProof(p.Secret, n.id.ACEID(), from))) {
			link = &p
		}
	}
	return link, name, err
}

// noteFor returns the note that an unfinished pairing adds to a contact packet, or "".
func (n *Node) noteFor(ctx context.Context, peer, kind string) (note string, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		list, err := decodePairings(tx.PairingsWith(peer))
		for _, p := range slices.Backward(list) {
			switch {
			case p.Joining && p.State == PairingWaiting && kind == admission.Request:
				note = pairingNote(linkProof(p.Secret, peer, n.id.ACEID()), p.OwnName)
				return nil
			case note == "" && !p.Joining && (p.State == PairingAnswering || p.State == PairingPaired) && kind != admission.Rejected:
				note = pairingNote(p.pairedWord(), p.OwnName)
			}
		}
		return err
	})
	return note, err
}

// pairingAnswered records that a relay has accepted a permit for a peer.
func (n *Node) pairingAnswered(tx *store.Tx, peer string) error {
	return changePairings(tx, peer, func(p *Pairing) error {
		if p.State != PairingAnswering {
			return nil
		}
		p.State = PairingPaired
		n.features.WantTurn()
		return tx.DeleteRequest(peer) // held while the reply was failing
	})
}

// decideLinks applies the owner's decision about a request that a link has held.
func decideLinks(tx *store.Tx, peer, state string) error {
	return changePairings(tx, peer, func(p *Pairing) error {
		if p.State != PairingConfirming {
			return nil
		}
		p.State = state
		if state == PairingAnswering {
			return p.bindName(tx)
		}
		return nil
	})
}

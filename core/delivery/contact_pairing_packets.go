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

// parseNote splits a pairing's note. It returns empty strings for any other note.
func parseNote(note string) (word, name string) {
	rest, ok := strings.CutPrefix(note, notePrefix)
	if !ok {
		return "", ""
	}

	word, name, _ = strings.Cut(rest, " ")
	if len(name) > MaxDisplayName {
		name = name[:MaxDisplayName]
	}
	return word, strings.ToValidUTF8(name, "")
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
	word, _ := parseNote(note)
	switch word {
	case PairingUsed, PairingExpired, PairingCancelled:
		return "the link is " + word
	default:
		return note
	}
}

func linkProof(secret []byte, inviter, joiner string) string {
	return pairingMAC(secret, "ace/pair/proof/1", inviter, joiner)
}

// provenLink returns the link whose secret made the proof in a note, or nil, and the display name
// in that note. If the sender has used a room's link before, it returns the sender's own pairing.
func (n *Node) provenLink(tx *store.Tx, from, note string) (link *Pairing, name string, err error) {
	proof, name := parseNote(note)
	if proof == "" {
		return nil, "", nil
	}

	pairings, err := decodePairings(tx.Pairings())
	if err != nil {
		return nil, name, err
	}

	for _, p := range pairings {
		isLink := p.Link == ""
		isUseBySender := !isLink && p.Peer == from
		candidate := isUseBySender || (isLink && link == nil)
		if p.Joining || !candidate {
			continue
		}

		expected := linkProof(p.Secret, n.id.ACEID(), from)
		if hmac.Equal([]byte(proof), []byte(expected)) {
			link = &p
		}
	}
	return link, name, nil
}

// noteFor returns the note that a pairing adds to a contact packet, or "". The proof of the newest
// waiting join takes precedence over the answer to the newest link that the peer has used.
func (n *Node) noteFor(ctx context.Context, peer, kind string) (note string, err error) {
	err = n.store.View(ctx, func(tx *store.Tx) error {
		pairings, err := decodePairings(tx.PairingsWith(peer))
		if err != nil {
			return err
		}

		for _, p := range slices.Backward(pairings) {
			awaitsInviter := p.Joining && p.State == PairingWaiting
			if awaitsInviter && kind == admission.Request {
				note = pairingNote(linkProof(p.Secret, peer, n.id.ACEID()), p.OwnName)
				return nil
			}

			admittedByLink := !p.Joining && (p.State == PairingAnswering || p.State == PairingPaired)
			if admittedByLink && kind != admission.Rejected && note == "" {
				note = pairingNote(p.pairedWord(), p.OwnName)
			}
		}
		return nil
	})
	return note, err
}

// pairingAnswered completes the links that a peer has used, once a relay has accepted a permit
// for that peer.
func (n *Node) pairingAnswered(tx *store.Tx, peer string) error {
	return changePairings(tx, peer, func(p *Pairing) error {
		if p.State != PairingAnswering {
			return nil
		}

		p.State = PairingPaired
		n.features.WantTurn()
		return tx.DeleteRequest(peer) // the request was held while the reply was failing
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

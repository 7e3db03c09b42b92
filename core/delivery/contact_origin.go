package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// choose reports to the features that the owner wants a peer as a contact, even without a shared
// room. mutual is true for an invitation or an acceptance, on which the peer will rely.
//
// An agent may choose for the owner, unless a policy rule covers the peer through a room, because
// the contact would outlast that rule. In that case a request only renews the permits, and a
// mutual choice fails with [ErrChangesPolicy].
func (n *Node) choose(tx *store.Tx, peer string, mutual bool, now int64) error {
	for _, name := range n.guardedNames() {
		_, covered, err := n.features.Covers(tx, name, feature.Message{Peer: peer})
		if err != nil {
			return err
		}
		if !covered {
			continue
		}

		if mutual {
			return fault.Wrapf(fault.NotPermitted, ErrChangesPolicy,
				"this contact would outlast the policy's rule for %.80q", name)
		}
		return nil
	}
	return n.features.Changed(tx, peer, feature.Chosen, now)
}

// choosePaired is choose for the peer of a pairing that has succeeded, unless it is for a room.
// It does not matter whose process has received the peer's packet.
func (n *Node) choosePaired(tx *store.Tx, p Pairing, now int64) error {
	if p.ForRoom {
		return nil
	}
	return n.features.Changed(tx, p.Peer, feature.Chosen, now)
}

// chooseRequester is choose for a peer whose request the owner accepts. If links have held the
// request, the acceptance completes them instead. An answering link counts, because the owner
// accepts again after a failed reply.
func (n *Node) chooseRequester(tx *store.Tx, peer string, now int64) error {
	pairings, err := decodePairings(tx.PairingsWith(peer))
	if err != nil {
		return err
	}

	usedLink := false
	for _, p := range pairings {
		if p.State != PairingConfirming && p.State != PairingAnswering {
			continue
		}
		if err := n.choosePaired(tx, p, now); err != nil {
			return err
		}
		usedLink = true
	}

	if usedLink {
		return nil
	}
	return n.choose(tx, peer, true, now)
}

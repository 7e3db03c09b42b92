package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// choose tells the features that the owner has made a peer a contact of their own. An agent
// does that for the owner, unless a rule applies to the peer through a group, because the
// contact would outlast that rule. Its request then only renews the permits. A mutual choice is
// refused with [ErrChangesPolicy], because the peer would rely on it.
func (n *Node) choose(tx *store.Tx, peer string, mutual bool, now int64) error {
	for _, name := range n.guardedNames() {
		_, covers, err := n.features.Covers(tx, name, feature.Message{Peer: peer})
		if err == nil && covers && mutual {
			err = fault.Wrapf(fault.NotPermitted, ErrChangesPolicy, "this contact would outlast the policy's rule for %.80q", name)
		}
		if err != nil || covers {
			return err
		}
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
	list, err := decodePairings(tx.PairingsWith(peer))
	byLink := false
	for _, p := range list {
		if err == nil && (p.State == PairingConfirming || p.State == PairingAnswering) {
			byLink, err = true, n.choosePaired(tx, p, now)
		}
	}
	if err != nil || byLink {
		return err
	}
	return n.choose(tx, peer, true, now)
}

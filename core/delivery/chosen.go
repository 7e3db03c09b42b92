package delivery

import "github.com/ace-toolkit/ace/core/store"

// choose records that the owner has made a peer a contact of their own. It tells the features,
// and marks the pairings for rooms, whose roster may arrive later.
func (n *Node) choose(tx *store.Tx, peer string, now int64) error {
	list, err := decodePairings(tx.PairingsWith(peer))
	for _, p := range list {
		if err == nil && p.ForRoom && !p.WasContact {
			p.WasContact = true
			err = p.save(tx)
		}
	}
	if err != nil {
		return err
	}
	return n.features.Chosen(tx, peer, now)
}

// choosePaired is choose for the peer of a pairing that has succeeded, unless it is for a room.
func (n *Node) choosePaired(tx *store.Tx, p Pairing, now int64) error {
	if p.ForRoom {
		return nil
	}
	return n.choose(tx, p.Peer, now)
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
	return n.choose(tx, peer, now)
}

package room

import "cmp"

// A contact outlasts the rooms only if both users have chosen it. A side that has chosen it
// says so with the message keep. If the other side ends the contact all the same, it answers
// with the notice end, so that nobody goes on writing to a peer that drops the messages.

// choose records that the user has made a peer a contact of their own. The peer need not be
// admitted yet.
func (tx txn) choose(peer string) error {
	claimed, err := tx.isClaimed(peer)
	err = cmp.Or(err, tx.run("INSERT INTO room_choice VALUES (?, 1, 0) ON CONFLICT DO UPDATE SET own = 1", peer))
	if err != nil || !claimed {
		return err
	}
	return cmp.Or(tx.sayKept(peer), tx.cancelTask("", peer, endType), tx.release(peer))
}

// hasChosen reports whether the user has chosen a peer. A petname can be older than the record.
func (tx txn) hasChosen(peer string) (bool, error) {
	if name, err := tx.Store.Petname(peer); err != nil || name != "" {
		return err == nil, err
	}
	return tx.exists("SELECT 1 FROM room_choice WHERE peer = ? AND own", peer)
}

func (tx txn) sayKept(peer string) error {
	_, err := tx.send(peer, keepType, struct{}{})
	return err
}

// onKeep records that a peer has chosen the contact. That also withdraws its earlier end.
func (tx txn) onKeep(from string) error {
	chosen, err := tx.hasChosen(from)
	if err == nil && chosen {
		err = tx.release(from)
	}
	return cmp.Or(err, tx.run("INSERT INTO room_choice VALUES (?, 0, 1) ON CONFLICT DO UPDATE SET theirs = 1", from))
}

// onEnd lets the contact with a present or former member rest on rooms again. Its review then
// ends it. The notice can overtake the roster that ends the membership.
func (tx txn) onEnd(from string) error {
	if known, err := tx.exists("SELECT 1 FROM room_member WHERE peer = ?", from); err != nil || !known {
		return err
	}
	return cmp.Or(tx.run("UPDATE room_choice SET theirs = 0 WHERE peer = ?", from), tx.addClaim(from))
}

// sayEnded starts the notice end for a peer that has chosen the contact, and reports whether it did.
func (tx txn) sayEnded(peer string) (bool, error) {
	changed, err := tx.Exec("UPDATE room_choice SET theirs = 0 WHERE peer = ? AND theirs", peer)
	if err != nil || changed == 0 {
		return false, err
	}
	return true, tx.startTask("", peer, endType)
}

package room

import "cmp"

// A contact outlasts the rooms only if both users have chosen it. Otherwise one of them would
// go on writing to a peer that drops the messages. A side that chooses sends keep. Its claim is
// released when it has the peer's keep and the receipt for its own. That receipt proves that
// the peer had not ended the contact yet.

// choose records that the user has made a peer a contact of their own. The peer need not be
// admitted yet. A mutual choice needs no keep.
func (tx txn) choose(peer string, mutual bool) error {
	if mutual {
		return cmp.Or(tx.run("INSERT OR REPLACE INTO room_choice VALUES (?, 1, 1, 1)", peer), tx.release(peer))
	}
	if err := tx.run("INSERT INTO room_choice VALUES (?, 1, 0, 0) ON CONFLICT DO UPDATE SET own = 1", peer); err != nil {
		return err
	}
	return tx.announceChoice(peer)
}

// announceChoice has keep sent if the user has chosen a claimed contact, and the peer has not
// confirmed that.
func (tx txn) announceChoice(peer string) error {
	due, err := tx.exists("SELECT 1 FROM room_choice JOIN room_contact USING (peer) WHERE peer = ? AND own AND NOT confirmed", peer)
	if err != nil || !due {
		return err
	}
	return tx.ensureTask("", peer, keepType)
}

// keepFor returns the body of a keep, or nil. Without a shared room, a keep that has expired is
// not repeated, because the peer has probably ended the contact.
func (tx txn) keepFor(t task) (any, error) {
	if shares, err := tx.sharesRoom(t.peer); err != nil || !shares && t.messageID != "" {
		return nil, err
	}
	known, err := tx.exists("SELECT 1 FROM room_choice WHERE peer = ? AND theirs", t.peer)
	return keep{Asks: !known}, err
}

// confirmChoice records the receipt for a keep.
func (tx txn) confirmChoice(peer string) error {
	return tx.run("UPDATE room_choice SET confirmed = 1 WHERE peer = ? AND own", peer)
}

// onKeep records that a peer has chosen the contact, and answers if this side keeps it too.
func (tx txn) onKeep(from string, body keep) error {
	if err := tx.run("INSERT INTO room_choice VALUES (?, 0, 0, 1) ON CONFLICT DO UPDATE SET theirs = 1", from); err != nil {
		return err
	}
	ends, err := tx.exists("SELECT 1 FROM room_choice JOIN room_contact USING (peer) WHERE peer = ? AND NOT own", from)
	if err != nil || ends || !body.Asks {
		return err
	}
	return tx.ensureTask("", from, keepType)
}

// bothHaveChosen reports whether a contact outlasts the rooms. A receipt counts before the
// next turn records it, because the peer's next message may follow in the same pull.
func (tx txn) bothHaveChosen(peer string) (bool, error) {
	return tx.exists(`SELECT 1 FROM room_choice c WHERE peer = ?1 AND own AND theirs AND (confirmed OR EXISTS (SELECT 1 FROM room_task t
		JOIN outbox o USING (message_id) WHERE t.peer = ?1 AND t.room = '' AND t.type = ?2 AND +o.state = 'delivered'))`, peer, keepType)
}

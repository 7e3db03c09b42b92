package store

// FollowsHeldCopy reports whether an outgoing message is a copy of a post that was held
// together with an earlier copy, and is in the same state. The owner decides about both at once.
func (tx *Tx) FollowsHeldCopy(messageID string) (bool, error) {
	return tx.get(`SELECT 1 FROM room_copy AS c CROSS JOIN outbox AS o ON o.message_id = c.message_id
		CROSS JOIN room_copy AS sibling ON sibling.room = c.room AND sibling.post = c.post
		CROSS JOIN outbox AS earlier ON earlier.message_id = sibling.message_id
		WHERE c.message_id = ? AND +earlier.seq < o.seq AND +earlier.held_at = o.held_at AND +earlier.state = o.state`, []any{messageID}, new(int))
}

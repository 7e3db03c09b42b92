package room

import (
	"github.com/ace-toolkit/ace/internal/feature"
)

// Address returns what stands for a room where the store expects an ACE ID.
func Address(roomID string) string { return "room/" + roomID }

// covers reports whether a rule of the policy that names a room applies to a message. A post
// belongs to its own room. Another message belongs to the rooms of a member without a petname.
func (tx txn) covers(name string, m feature.Message) (known, covers bool, err error) {
	var id string
	if known, err = tx.Row("SELECT id FROM room WHERE name = ?", []any{fold(name)}, &id); err != nil || !known {
		return false, false, err
	}
	if p, ok := ParsePost(m.Type, m.ThreadID); ok {
		if isPost, err := tx.bothBelong(p.Room, m.Peer); err != nil || isPost {
			return true, p.Room == id, err
		}
	}
	member, err := tx.bothBelong(id, m.Peer)
	if err != nil || !member {
		return true, false, err
	}
	petname, err := tx.Store.Petname(m.Peer)
	return true, petname == "", err
}

// account counts a post towards the budget of its room, with its first copy that is not held.
func (tx txn) account(m feature.Message) (account string, counted bool, err error) {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return "", false, nil
	}
	counted, err = tx.exists(`SELECT 1 FROM room_copy c JOIN outbox USING (message_id)
		WHERE room = ? AND post = ? AND message_id <> ? AND held_at = 0 AND state <> 'expired'`, p.Room, p.ID, m.ID)
	return Address(p.Room), counted, err
}

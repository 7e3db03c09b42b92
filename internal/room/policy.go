package room

import (
	"github.com/ace-toolkit/ace/internal/feature"
)

// Address returns what stands for a room where the store expects an ACE ID.
func Address(roomID string) string { return "room/" + roomID }

// covers reports whether a rule of the policy that names a room applies to a message. It does
// to the room's posts, and to all messages with a member who has no petname.
func (tx txn) covers(name string, m feature.Message) (known, covers bool, err error) {
	var id string
	if known, err = tx.Row("SELECT id FROM room WHERE name = ?", []any{fold(name)}, &id); err != nil || !known {
		return false, false, err
	}
	if member, err := tx.exists("SELECT 1 FROM room_member WHERE room = ? AND peer = ?", id, m.Peer); err != nil || !member {
		return true, false, err
	}
	petname, err := tx.Store.Petname(m.Peer)
	p, _ := ParsePost(m.Type, m.ThreadID)
	return true, p.Room == id || petname == "", err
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

package room

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/fault"
)

// The ways in which a member disputes this identity's state. The member's next sync with a digest
// decides anew.
const (
	// unprovenChange ends with the next roster, which may bring the same change.
	unprovenChange int64 = 1
	// otherOwner means that there are two transfers for one term. Only a person can repair that.
	otherOwner int64 = 2
	// rejectedPost means that the member does not take both sides for members. It also ends with the
	// next roster.
	rejectedPost int64 = 3
)

// Doubt says why the members of a room may be out of date. The zero value is no doubt.
type Doubt struct {
	// Restored says that no other member has confirmed the room since a backup was restored.
	Restored bool
	// Inherited says that this identity is a new owner that lacks its predecessor's last roster.
	Inherited bool
	// Members have stated a newer state or another owner, and have not proved it.
	Members []string
	// Rejecters have rejected a post, and have not confirmed that they share the room with this identity.
	Rejecters []string
}

// Doubt returns the reasons to doubt the members of a room.
func (r Rooms) Doubt(ctx context.Context, room Room) (d Doubt, err error) {
	if room.State != Joined {
		return d, nil
	}
	err = r.view(ctx, func(tx txn) error {
		restored, err := tx.Store.IsRestored()
		if err != nil {
			return err
		}
		d.Restored = (restored || room.unconfirmed) && len(room.Present()) > 1
		d.Inherited = room.Owner == tx.self && room.rosterTerm < room.version.Term && len(room.Present()) > 1
		if d.Rejecters, err = tx.rejecters(room.ID); err != nil {
			return err
		}
		d.Members, err = tx.Texts("SELECT peer FROM room_member WHERE room = ? AND NOT gone AND (disputes IN (?, ?) OR (peer_term, peer_number) > (?, ?))",
			room.ID, unprovenChange, otherOwner, room.version.Term, room.version.Number)
		return err
	})
	return d, err
}

func (tx txn) rejecters(room string) ([]string, error) {
	return tx.Texts("SELECT peer FROM room_member WHERE room = ? AND NOT gone AND disputes = ?", room, rejectedPost)
}

// askRejecters compares the state with each member that has rejected a post. The member may have
// left, or it may not know this identity as a member.
func (tx txn) askRejecters() error {
	list, err := tx.memberships(`SELECT DISTINCT c.room, c.peer FROM outbox o CROSS JOIN room_copy c ON c.message_id = o.message_id
		CROSS JOIN room_member m ON m.room = c.room AND m.peer = c.peer CROSS JOIN room r ON r.id = c.room
		WHERE o.state = 'rejected' AND o.remote_code = ? AND +o.settled_at > m.rejected_at AND NOT m.gone AND r.state = 'member'`, string(fault.NotPermitted))
	for i := 0; err == nil && i < len(list); i++ {
		err = tx.askRejecter(list[i])
	}
	return err
}

func (tx txn) askRejecter(m membership) error {
	room, _, err := tx.room(m.room)
	canSync, err2 := tx.canSync(m.room, m.peer) // a legacy member could not end the dispute
	if err = cmp.Or(err, err2); err == nil {
		err = tx.Run(`UPDATE room_member SET rejected_at = ?, peer_term = 0, peer_number = 0, disputes = iif(? AND disputes = 0, ?, disputes)
			WHERE room = ? AND peer = ?`, tx.Now, canSync, rejectedPost, m.room, m.peer)
	}
	if err != nil {
		return err
	}
	return tx.tell(room, m.peer) // a sync that is on its way may not ask for an answer
}

// askRejectersAgain repeats the unanswered questions. It accompanies each post, because a member
// that has caught up in the meantime has no other reason to say so.
func (tx txn) askRejectersAgain(roomID string) error {
	peers, err := tx.rejecters(roomID)
	if err != nil || len(peers) == 0 {
		return err
	}
	room, _, err := tx.room(roomID)
	for i := 0; err == nil && i < len(peers); i++ {
		err = tx.tellOnce(room, peers[i])
	}
	return err
}

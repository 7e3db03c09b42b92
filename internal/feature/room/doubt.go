package room

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// Doubt says why the members of a room may be out of date. The zero value is no doubt.
type Doubt = roster.Doubt

// Doubt returns the reasons to doubt the members of a room.
func (r Rooms) Doubt(ctx context.Context, room Room) (d Doubt, err error) {
	err = r.view(ctx, func(tx txn) error {
		s, err := tx.loadMembers(room.ID)
		restored, err2 := tx.Store.IsRestored() // noteRestore has not run yet
		s.Unconfirmed = s.Unconfirmed || restored
		d = s.Doubt()
		return cmp.Or(err, err2)
	})
	return d, err
}

// SetSuccessor records that the user has invited the members of a room to a new one.
func (r Rooms) SetSuccessor(ctx context.Context, roomID, successorID string) error {
	return r.update(ctx, func(tx txn) error {
		return tx.Run("INSERT OR IGNORE INTO room_statement VALUES (?, ?, ?, 0, '', x'')", roomID, slotSuccessor, successorID)
	})
}

// Successor returns the name of the room to which the user has moved the members of a room. It returns
// "" if there is none, or if the user no longer belongs to it.
func (r Rooms) Successor(ctx context.Context, roomID string) (name string, err error) {
	err = r.view(ctx, func(tx txn) (err error) {
		name, err = tx.successor(roomID)
		return err
	})
	return name, err
}

func (tx txn) successor(roomID string) (name string, err error) {
	_, err = tx.Row("SELECT r.name FROM room_statement s CROSS JOIN room r ON r.id = s.key WHERE s.room = ? AND s.slot = ? AND r.state = 'member'",
		[]any{roomID, slotSuccessor}, &name)
	return name, err
}

// noteRejections applies the rejections of posts that have arrived since the last call.
func (tx txn) noteRejections() error {
	var list [][2]string
	var room, peer string
	err := tx.Rows(`SELECT DISTINCT c.room, c.peer FROM outbox o CROSS JOIN room_copy c ON c.message_id = o.message_id
		CROSS JOIN room_member m ON m.room = c.room AND m.peer = c.peer CROSS JOIN room r ON r.id = c.room
		WHERE o.state = 'rejected' AND o.remote_code = ? AND +o.settled_at > m.rejected_at AND NOT m.gone AND r.state = 'member'`,
		[]any{string(fault.NotPermitted)}, func() error { list = append(list, [2]string{room, peer}); return nil }, &room, &peer)
	for i := 0; err == nil && i < len(list); i++ {
		err = tx.noteRejection(list[i][0], list[i][1])
	}
	return err
}

func (tx txn) noteRejection(room, peer string) error {
	canSync, err := tx.canSync(room, peer)
	if err == nil {
		err = tx.Run("UPDATE room_member SET rejected_at = ? WHERE room = ? AND peer = ?", tx.Now, room, peer)
	}
	if err != nil {
		return err
	}
	return tx.apply(room, roster.Rejected{By: peer, Legacy: !canSync})
}

// notePost applies a post of this identity, which matters only while a member has a dispute.
func (tx txn) notePost(room string) error {
	if disputed, err := tx.Exists("SELECT 1 FROM room_member WHERE room = ? AND NOT gone AND disputes % ? > 0", room, int64(askBit)); err != nil || !disputed {
		return err
	}
	return tx.apply(room, roster.Posted{})
}

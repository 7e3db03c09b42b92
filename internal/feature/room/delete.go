package room

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
)

// The causes for which [Rooms.Delete] refuses.
var (
	ErrStillMember  = errors.New("you are still a member")
	ErrPostsPending = errors.New("some of your posts have no receipt yet")
)

// Delete deletes a room that this identity no longer belongs to, with its posts and names, and
// returns the number of posts. It keeps the room's ID, so that later posts are rejected, and the
// statements that prove this identity's departure or that the members may lack. Repeating it after an
// error deletes the rest.
//
// Code: not_permitted, with [ErrStillMember] or [ErrPostsPending].
func (r Rooms) Delete(ctx context.Context, roomID string) (posts int, err error) {
	var positions []int64
	err = r.update(ctx, func(tx txn) error {
		if err := tx.checkDeletable(roomID); err != nil {
			return err
		}
		if err := tx.Contacts().CheckNaming(func() error { return tx.deleteRoom(roomID) }); err != nil {
			return err
		}
		mail, err := tx.Store.MailWith(Address(roomID), math.MaxInt32)
		positions = nil
		for _, m := range mail {
			positions = append(positions, m.Position)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	deletion, err := r.Endpoint.DeleteMessages(ctx, positions)
	if err != nil {
		return deletion.Deleted, err
	}
	return deletion.Deleted, r.update(ctx, func(tx txn) error {
		if err := tx.checkDeletable(roomID); err != nil {
			return err
		}
		return tx.deleteRoom(roomID)
	})
}

func (tx txn) checkDeletable(id string) error {
	room, _, err := tx.room(id)
	if err == nil && room.State == Joined {
		err = fault.Wrapf(fault.NotPermitted, ErrStillMember, "room %s", room.Name)
	}
	if err != nil {
		return err
	}
	pending, err := tx.posts().PendingPosts(id)
	if len(pending) > 0 {
		return fault.Wrapf(fault.NotPermitted, ErrPostsPending, "room %s", room.Name)
	}
	return err
}

func (tx txn) deleteRoom(id string) error {
	if err := tx.posts().DeleteRoom(id); err != nil {
		return err
	}
	for _, query := range []string{
		"DELETE FROM room_departure WHERE room = ? /* scans: a rare command */",
		"DELETE FROM room_permit WHERE room = ?",
		"DELETE FROM room_statement WHERE room = ? AND slot = '" + slotSuccessor + "'",
		"DELETE FROM room_member WHERE room = ?",
		"DELETE FROM alias WHERE room = ?",
		"DELETE FROM room WHERE id = ?",
	} {
		if _, err := tx.Erase(query, id); err != nil {
			return err
		}
	}
	if err := tx.Run("INSERT OR IGNORE INTO room_statement VALUES (?, ?, '', 0, '', x'')", id, slotDeleted); err != nil {
		return err
	}
	return tx.eraseStatements(id)
}

// eraseStatements erases the rosters and the settled departures of others, if a room is deleted. A
// former owner keeps its own until the room's tasks have ended, because the members may still lack them.
func (tx txn) eraseStatements(room string) error {
	if deleted, err := tx.state().IsDeleted(room); err != nil || !deleted {
		return err
	}
	tasks, err := tx.queue().States()
	if err != nil {
		return err
	}
	sending := slices.ContainsFunc(tasks, func(t queue.Task) bool { return t.Room == room })
	s, err := tx.load(room)
	for _, h := range s.Statements {
		if kept := s.OutlastsDeletion(&h) || sending && h.Signer == tx.self; err == nil && !kept {
			_, err = tx.Erase("DELETE FROM room_statement WHERE room = ? AND slot = ? AND key = ?", room, string(h.Slot), keyOf(&h))
		}
	}
	return err
}

package post

import (
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
)

// A restored backup can bring a withdrawn post back. The restored member sends a sync that asks for
// an answer, and each member then repeats the withdrawals that it has made itself. reminder.go has
// those that the restored member has made.

const (
	// repeatInterval limits how often one member can cause that. A sync asks for other reasons too.
	repeatInterval = queue.Day
	// clockSlack covers the difference between the owner's clock and this identity's.
	clockSlack = 600
)

// OnAsks has the withdrawals repeated for a present member, now or when the interval has passed.
func (tx Tx) OnAsks(room, peer string) error {
	tx.WantTurn()
	return tx.Run("INSERT INTO room_repetition VALUES (?, ?, 1, 0) ON CONFLICT DO UPDATE SET asked = 1", room, peer)
}

// repeatWithdrawals answers the members that are due.
func (tx Tx) repeatWithdrawals() error {
	var due []membership
	var m membership
	err := tx.Rows("SELECT room, peer FROM room_repetition WHERE asked AND next_at <= ?", []any{tx.Now},
		func() error { due = append(due, m); return nil }, &m.room, &m.peer)
	for i := 0; err == nil && i < len(due); i++ {
		err = tx.repeatFor(due[i])
	}
	return err
}

func (tx Tx) repeatFor(to membership) error {
	room, err := tx.Room(to.room)
	var list []withdrawBody
	if err == nil && room.State == roomstate.Joined && room.Has(to.peer) {
		list, err = tx.withdrawalsFor(room, to.peer)
	}
	for i := 0; err == nil && i < len(list); i++ {
		_, err = tx.startWithdrawal(to.peer, list[i])
	}
	if err != nil {
		return err
	}
	return tx.Run("UPDATE room_repetition SET asked = 0, next_at = iif(?, ?, 0) WHERE room = ? AND peer = ?", len(list) > 0, tx.Now+repeatInterval, to.room, to.peer)
}

// withdrawalsFor returns this identity's withdrawals since a member first joined. Anybody may have
// shared an older post with it. Those as the owner count only while this identity owns the room. The
// reminders of the member's own withdrawals follow.
func (tx Tx) withdrawalsFor(room roomstate.Room, peer string) (list []withdrawBody, err error) {
	m, _ := room.Member(peer)
	var since int64
	if _, err := tx.Row("SELECT min(coalesce(min(at) / 1000, ?1), ?1) FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ?2 AND member = ?3 AND +kind = ?4",
		[]any{m.JoinedAt, room.ID, peer, string(EntryJoined)}, &since); err != nil {
		return nil, err
	}
	body := withdrawBody{Room: room.ID}
	err = tx.Rows(`SELECT author, key, role FROM room_withdrawal AS w WHERE room = ? AND +sender = ? AND key <> '' AND at >= ? AND (role = ? OR ?)
		AND NOT EXISTS (SELECT 1 FROM room_deleted_post WHERE id = w.post_id AND NOT left_here) ORDER BY seq`,
		[]any{room.ID, tx.Self, since - clockSlack, asAuthor, room.Owner == tx.Self}, func() error { list = append(list, body); return nil }, &body.Author, &body.Post, &body.As)
	if err != nil {
		return nil, err
	}
	return tx.appendReminders(list, room, peer)
}

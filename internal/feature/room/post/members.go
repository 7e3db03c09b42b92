package post

import (
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
)

// This file has what a change of the membership does to posts.

// StopCopies ends the unfinished copies for a member that is gone, including those that the
// owner could still approve late. If that member is this identity, it ends only the unapproved
// ones, so that a last post still arrives.
func (tx Tx) StopCopies(room, peer string) error {
	ids, err := tx.Texts(`SELECT message_id FROM room_copy c JOIN outbox o USING (message_id) WHERE room = ?1 AND (?2 = ?3 OR c.peer = ?2)
		AND (+o.state = 'pending_approval' OR +o.reason = ?4 OR +o.state = 'pending' AND ?2 <> ?3)`, room, peer, tx.Self, delivery.ReasonApprovalExpired)
	for i := 0; err == nil && i < len(ids); i++ {
		var e store.OutboxEntry
		if e, _, err = tx.Store.Outbox(ids[i]); err == nil {
			// A retry of an abandoned copy cannot skip its approval.
			e.Abandoned = e.State != store.Pending
			e.State, e.SettledAt, e.Reason = store.Expired, tx.Now, delivery.ReasonRevoked
			err = tx.Store.SaveOutbox(e)
		}
	}
	return err
}

// PendingPosts returns the IDs of the posts that lack a receipt. It includes the copies that a relay
// has accepted, because the relay may still drop them.
func (tx Tx) PendingPosts(room string) ([]string, error) {
	ids, err := tx.Texts("SELECT DISTINCT post FROM room_copy JOIN outbox o USING (message_id) WHERE room = ? AND +o.state = 'pending'", room)
	for i, id := range ids {
		ids[i] = Post{Room: room, ID: id}.IDFor(tx.Self)
	}
	return ids, err
}

// PendingCopies returns the message IDs of a member's copies that lack a receipt.
func (tx Tx) PendingCopies(room, peer string) ([]string, error) {
	return tx.Texts(`SELECT message_id FROM room_copy c JOIN outbox o USING (message_id)
		WHERE room = ? AND c.peer = ? AND +o.state = 'pending'`, room, peer)
}

// Unrelayed returns the members, except one, with a pending copy that no relay has accepted.
func (tx Tx) Unrelayed(room, except string) ([]string, error) {
	return tx.Texts(`SELECT DISTINCT +c.peer FROM room_copy c JOIN outbox o USING (message_id)
		WHERE room = ? AND +c.peer <> ? AND +o.state = 'pending' AND +o.relay = ''`, room, except)
}

// NoteArrivingFiles records which files were posted in time. Call it before a member is marked as
// gone. If the member is this identity, it concerns all the others.
func (tx Tx) NoteArrivingFiles(room, member string) error {
	return tx.Run(`INSERT OR IGNORE INTO room_arriving SELECT message_id, peer, 0, room FROM file CROSS JOIN room_member USING (peer)
			WHERE room = ?1 AND NOT gone AND ?2 IN (peer, ?3) AND outgoing = 0 AND state = 'open'`, room, member, tx.Self)
}

// DeleteRoom deletes what is stored of a room's posts besides their messages. Queued shares have the
// room's texts, so they end. Queued withdrawals stay.
func (tx Tx) DeleteRoom(id string) error {
	for _, query := range []string{
		"DELETE FROM withheld WHERE (message_id, peer) IN (SELECT message_id, peer FROM room_withheld WHERE room = ?) /* scans: a rare command */",
		"DELETE FROM draft WHERE peer = 'room/' || ?",
		"DELETE FROM room_withdrawal WHERE room = ?",
		"DELETE FROM room_share_post WHERE room = ? /* scans: a rare command */",
	} {
		if _, err := tx.Erase(query, id); err != nil {
			return err
		}
	}
	tasks, err := tx.queue().All()
	for _, t := range tasks {
		if err == nil && t.Room == id && t.Kind == shareType {
			err = tx.queue().End(t)
		}
	}
	return err
}

// JudgeEarlyPosts decides about the posts that arrived before this identity entered their room.
// Those of a former member stay, because their author has a receipt. The message of anybody whom
// the roster does not list is no post, unless a later roster adds its author.
func (tx Tx) JudgeEarlyPosts(room roomstate.Room) error {
	authors, err := tx.Texts("SELECT DISTINCT peer FROM room_received WHERE room = ? AND member = 0", room.ID)
	for i := 0; err == nil && i < len(authors); i++ {
		if _, listed := room.Member(authors[i]); listed {
			err = tx.AdoptPosts(room.ID, authors[i])
		} else {
			err = tx.unfilePosts(room.ID, authors[i])
		}
	}
	return err
}

const earlyPosts = ` FROM room_received AS r CROSS JOIN message AS m ON m.message_id = r.message_id AND m.peer = r.peer
		WHERE r.room = ?1 AND r.peer = ?2 AND r.member = 0)`

// unfilePosts moves the unadopted messages of a peer from a room to the peer's own conversation.
func (tx Tx) unfilePosts(room, peer string) error {
	for _, query := range []string{
		"DELETE FROM room_entry WHERE source IN (SELECT m.seq" + earlyPosts,
		"DELETE FROM post WHERE +author = ?2 AND message_id IN (SELECT m.message_id" + earlyPosts,
		"UPDATE mail SET peer = ?2, thread_id = (SELECT thread_id FROM message WHERE seq = source) WHERE source IN (SELECT m.seq" + earlyPosts,
	} {
		if err := tx.Run(query, room, peer); err != nil {
			return err
		}
	}
	return nil
}

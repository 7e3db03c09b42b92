package post

import (
	"context"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// A member of whom the author learns late gets the posts that were written after its join. The two
// times are from different machines, so each machine corrects its own by its relay's clock.
//
// The recipients of a post that needs approval are fixed when it is held. Whatever shows the post to
// a person therefore shows everybody who gets it, however long the decision takes.

// EntrySkipped says that its member does not get a post of this identity, because the post needed
// approval and the member was not among its recipients. Its Ref is the post's ID.
const EntrySkipped EntryKind = "skipped"

// RelayNow returns the time of a join for a roster.
func (tx Tx) RelayNow() int64 {
	offset, _ := tx.posts.Endpoint.ClockOffset()
	return tx.Now + offset
}

// firstUncorrected names the counter with the rowid of the first own post that awaits its correction.
const firstUncorrected = "first_uncorrected_post"

// recordClockOffset stores the correction for the time of a new post. If it is not known yet,
// [Tx.fillClockOffsets] stores it later.
func (tx Tx) recordClockOffset(p Post) error {
	if offset, known := tx.posts.Endpoint.ClockOffset(); known {
		return tx.Run("UPDATE post SET clock_offset = ? WHERE id = ?", offset, p.IDFor(tx.Self))
	}
	return tx.Run("INSERT INTO counter SELECT ?, rowid FROM post WHERE id = ? ON CONFLICT DO UPDATE SET value = min(value, excluded.value)",
		firstUncorrected, p.IDFor(tx.Self))
}

// fillClockOffsets gives the posts that were written without contact to the relay the first correction
// that is known afterwards. A later one would be wrong for them once the clock has been set.
func (tx Tx) fillClockOffsets() error {
	offset, known := tx.posts.Endpoint.ClockOffset()
	if !known {
		return nil
	}
	var first int64
	found, err := tx.Row("SELECT value FROM counter WHERE name = ?", []any{firstUncorrected}, &first)
	if err != nil || !found {
		return err
	}
	if err := tx.Run("UPDATE post SET clock_offset = ? WHERE rowid >= ? AND own AND clock_offset IS NULL", offset, first); err != nil {
		return err
	}
	return tx.Run("DELETE FROM counter WHERE name = ?", firstUncorrected)
}

// Skipped returns the ACE IDs of the members with an [EntrySkipped] for a post.
func (r Posts) Skipped(ctx context.Context, roomID, postID string) (peers []string, err error) {
	err = r.view(ctx, func(tx Tx) error {
		peers, err = tx.Texts("SELECT member FROM room_entry INDEXED BY room_entry_change WHERE kind <> 'post' AND room = ? AND +kind = ? AND ref = ?",
			roomID, string(EntrySkipped), postID)
		return err
	})
	return peers, err
}

// NoteJoin has [Tx.CatchUp] look at a new member.
func (tx Tx) NoteJoin(room, peer string) error {
	return tx.Run("UPDATE room_member SET catch_up = 1 WHERE room = ? AND peer = ?", room, peer)
}

// MarkEarlier keeps this identity's present posts from everybody who joins a room later.
func (tx Tx) MarkEarlier(room string) error {
	return tx.Run("UPDATE post SET earlier = 1 WHERE room = ? AND own", room)
}

type membership struct{ room, peer string }

// CatchUp sends the members of whom this identity has learnt late the posts that it has
// written since they joined.
func (tx Tx) CatchUp() error {
	if err := tx.fillClockOffsets(); err != nil {
		return err
	}
	var late []membership
	var m membership
	err := tx.Rows("SELECT room, peer FROM room_member WHERE catch_up = 1", nil, func() error { late = append(late, m); return nil }, &m.room, &m.peer)
	for i := 0; err == nil && i < len(late); i++ {
		err = tx.catchUpWith(late[i])
	}
	return err
}

func (tx Tx) catchUpWith(m membership) error {
	refused, err := tx.IsRefused(m.peer)
	if err != nil {
		return err
	}

	if !refused {
		if err := tx.resumeCopies(m); err != nil {
			return err
		}
		if err := tx.addCopies(m); err != nil {
			return err
		}
	}
	return tx.Run("UPDATE room_member SET catch_up = 0 WHERE room = ? AND peer = ?", m.room, m.peer)
}

// writtenSinceJoin matches the posts p that this identity, ?3, has written in the room ?1 since the
// member ?2 has joined. ?4 is the present correction of the clock.
const writtenSinceJoin = `p.room = ?1 AND ?2 <> ?3 AND p.own AND NOT p.stopped AND NOT p.earlier
	AND p.written_at + coalesce(p.clock_offset, ?4) >= (
		SELECT joined_at FROM room_member JOIN room ON id = room WHERE room = ?1 AND peer = ?2 AND NOT gone AND state = 'member')`

// resumeCopies undoes [Tx.StopCopies] for the posts that were written after a member had returned,
// but before this identity learnt of its departure.
func (tx Tx) resumeCopies(m membership) error {
	stopped, err := tx.Texts(`SELECT c.message_id FROM post AS p
		CROSS JOIN room_copy AS c ON c.room = p.room AND c.post = p.key AND c.peer = ?2
		CROSS JOIN outbox AS o ON o.message_id = c.message_id
		WHERE `+writtenSinceJoin+` AND +o.state = 'expired' AND +o.reason = ?5 AND NOT o.abandoned`,
		m.room, m.peer, tx.Self, tx.RelayNow()-tx.Now, delivery.ReasonRevoked)
	if err != nil {
		return err
	}

	for _, id := range stopped {
		if err := tx.Resume(id, m.peer); err != nil {
			return err
		}
	}
	return nil
}

// addCopies queues the posts since a member's join that have no copy for it.
func (tx Tx) addCopies(m membership) error {
	missed, err := tx.Texts(`SELECT id FROM post AS p WHERE `+writtenSinceJoin+`
		AND NOT EXISTS (SELECT 1 FROM room_copy WHERE room = ?1 AND post = p.key AND peer = ?2) ORDER BY +rowid`,
		m.room, m.peer, tx.Self, tx.RelayNow()-tx.Now)
	if err != nil {
		return err
	}

	for _, id := range missed {
		if err := tx.copyPost(m, id); err != nil {
			return err
		}
	}
	return nil
}

// copyPost queues a post for one more member, unless it has needed approval.
func (tx Tx) copyPost(to membership, postID string) error {
	p, _, err := tx.Store.Post(postID)
	if err != nil {
		return err
	}
	if feature.Approval(p.Approval) != feature.ApprovalNotNeeded {
		return tx.addOnce(to.room, Entry{Kind: EntrySkipped, Member: to.peer, At: tx.Now, Ref: postID})
	}
	// Only some copies may still have the content of a file.
	ids, err := tx.Texts(`SELECT message_id FROM room_copy c JOIN outbox o USING (message_id) WHERE room = ?1 AND post = ?2
		ORDER BY o.type = ?3 AND EXISTS (SELECT 1 FROM file f WHERE f.message_id = c.message_id AND +f.outgoing = 1 AND +f.blob <> '') DESC, message_id <> ?4`,
		p.Room, p.Key, file.ID, p.MessageID)
	for i := 0; err == nil && i < len(ids); i++ {
		var e store.OutboxEntry
		if e, _, err = tx.Store.Outbox(ids[i]); err == nil && e.Damaged == nil {
			return tx.Copy(feature.Original{MessageID: ids[i], Sender: p.Sender}, to.peer)
		}
	}
	return err
}

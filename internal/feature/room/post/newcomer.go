package post

import (
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// This file decides which posts a member gets of whom the author learns late.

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
	var late []membership
	var m membership
	err := tx.Rows("SELECT room, peer FROM room_member WHERE catch_up = 1", nil, func() error { late = append(late, m); return nil }, &m.room, &m.peer)
	for i := 0; err == nil && i < len(late); i++ {
		err = tx.catchUpWith(late[i])
	}
	return err
}

func (tx Tx) catchUpWith(m membership) error {
	if refused, err := tx.IsRefused(m.peer); err != nil || refused {
		if err != nil {
			return err
		}
		return tx.Run("UPDATE room_member SET catch_up = 0 WHERE room = ? AND peer = ?", m.room, m.peer)
	}
	missed, err := tx.Texts(`SELECT id FROM post AS p WHERE room = ?1 AND ?2 <> ?3 AND own AND NOT stopped AND NOT earlier
		AND written_at >= (SELECT joined_at FROM room_member JOIN room ON id = room WHERE room = ?1 AND peer = ?2 AND NOT gone AND state = 'member')
		AND NOT EXISTS (SELECT 1 FROM room_copy WHERE room = ?1 AND post = p.key AND peer = ?2) ORDER BY +rowid`, m.room, m.peer, tx.Self)
	for i := 0; err == nil && i < len(missed); i++ {
		err = tx.copyPost(m, missed[i])
	}
	if err != nil {
		return err
	}
	return tx.Run("UPDATE room_member SET catch_up = 0 WHERE room = ? AND peer = ?", m.room, m.peer)
}

// copyPost queues a post for one more member. The copy inherits the decision about the post,
// even if the rules treat its recipient differently.
func (tx Tx) copyPost(to membership, postID string) error {
	p, _, err := tx.Store.Post(postID)
	if err != nil {
		return err
	}
	// The copies also have the reason for a hold and the content of a file.
	ids, err := tx.Texts(`SELECT message_id FROM room_copy c JOIN outbox o USING (message_id) WHERE room = ?1 AND post = ?2
		ORDER BY ?3 AND o.state = 'pending_approval' DESC,
			o.type = ?4 AND EXISTS (SELECT 1 FROM file f WHERE f.message_id = c.message_id AND +f.outgoing = 1 AND +f.blob <> '') DESC, message_id <> ?5`,
		p.Room, p.Key, feature.Approval(p.Approval) == feature.ApprovalMissing, file.ID, p.MessageID)
	for i := 0; err == nil && i < len(ids); i++ {
		var e store.OutboxEntry
		if e, _, err = tx.Store.Outbox(ids[i]); err == nil && e.Damaged == nil {
			return tx.Copy(feature.Original{MessageID: ids[i], Sender: p.Sender, Approval: feature.Approval(p.Approval)}, to.peer)
		}
	}
	return err
}

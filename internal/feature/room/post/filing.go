package post

import "github.com/ace-toolkit/ace/internal/feature"

// The mailbox index files a room's posts in one conversation, whose peer is the room's [Address].

// fileCopy puts an outgoing post into its room's conversation. Only the first copy is listed.
func (tx Tx) fileCopy(p Post, m feature.Message, first bool) error {
	if !first {
		return tx.Run("DELETE FROM mail WHERE source = -(SELECT seq FROM outbox WHERE message_id = ?)", m.ID)
	}
	if err := tx.Run("UPDATE mail SET peer = ?, thread_id = '' WHERE source = -(SELECT seq FROM outbox WHERE message_id = ?)", Address(p.Room), m.ID); err != nil {
		return err
	}
	return tx.placeOwnPost(m)
}

// filePost puts a received message into a room's conversation and timeline, unless it is there.
func (tx Tx) filePost(room string, m feature.Message) error {
	if _, filed, err := tx.Store.PostOfMessage(m.Peer, m.ID); err != nil || filed {
		return err
	}
	err := tx.Run("UPDATE mail SET peer = ?, thread_id = '' WHERE source = (SELECT seq FROM message WHERE message_id = ? AND peer = ?)", Address(room), m.ID, m.Peer)
	if err != nil {
		return err
	}
	if err := tx.Store.AddReceivedPost(m.Peer, m.ID); err != nil {
		return err
	}
	if err := tx.dropSharedCopy(m.Peer, m.ID); err != nil {
		return err
	}
	return tx.placeReceivedPost(m.Peer, m.ID)
}

// adoptPost records that a received message is the post of a member.
func (tx Tx) adoptPost(room string, m feature.Message) error {
	if err := tx.filePost(room, m); err != nil {
		return err
	}
	return tx.Run("UPDATE room_received SET member = 1 WHERE message_id = ? AND peer = ?", m.ID, m.Peer)
}

// AdoptPosts puts a member's messages into the room. The quarantined ones follow when they
// are released.
func (tx Tx) AdoptPosts(room, peer string) error {
	ids, err := tx.Texts(`SELECT r.message_id FROM room_received AS r CROSS JOIN message AS m ON m.message_id = r.message_id AND m.peer = r.peer
		WHERE room = ? AND r.peer = ? AND member = 0 ORDER BY +seq`, room, peer)
	for i := 0; err == nil && i < len(ids); i++ {
		err = tx.adoptPost(room, feature.Message{ID: ids[i], Peer: peer})
	}
	if err != nil {
		return err
	}
	return tx.Run("UPDATE room_withheld SET member = 1 WHERE room = ? AND peer = ? AND member = 0", room, peer)
}

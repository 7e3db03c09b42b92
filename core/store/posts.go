package store

import (
	"strings"

	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// roomPrefix starts the peer of a room's conversation in the mailbox index.
const roomPrefix = "room/"

// RoomID returns the ID of the room in which m is a post, or "".
func (m Mail) RoomID() string {
	if id, ok := strings.CutPrefix(m.Peer, roomPrefix); ok {
		return id
	}
	return ""
}

// Place says where a message belongs.
type Place struct {
	RoomID, Room string // the room's ID and local name; "" unless the message is a post
	PostID       string // "" unless the message is a post
	InReplyTo    string // the ID of the message that it answers, or ""
	// ToAgent is set only for a message between own agents. FromAgent is "" if the owner or
	// an agent without a name wrote it.
	FromAgent, ToAgent string
	Writer             Writer
}

// PlaceOf returns the room of a stored message, and the message that it answers. A post can
// answer any post of its room. For another message see [Tx.InReplyTo].
func (tx *Tx) PlaceOf(peer, messageID, threadID string, author Side) (p Place, err error) {
	if author == FromSelf {
		if p.Writer, err = tx.WriterOfOutgoing(messageID); err != nil {
			return p, err
		}
	}
	post, claimsPost := threadid.ParsePost(threadID)
	if !claimsPost {
		if author == FromPeer && threadID != "" { // every message between own agents has a thread
			if err := tx.readOwnParties(&p, peer, messageID); err != nil {
				return p, err
			}
		}
		if author == FromSelf && threadID != "" {
			if _, err := tx.get("SELECT agent FROM agent_held WHERE message_id = ?", []any{messageID}, &p.ToAgent); err != nil {
				return p, err
			}
		}
		if p.InReplyTo, err = tx.ownInReplyTo(peer, messageID, threadID); err != nil || p.InReplyTo != "" {
			return p, err
		}
		if p.InReplyTo, err = tx.InReplyTo(peer, threadID, author); err == nil && p.InReplyTo != "" && author == FromPeer {
			// A private reply names the copy that its author got.
			_, err = tx.get("SELECT p.message_id FROM "+postOfCopy+" WHERE c.message_id = ?", []any{p.InReplyTo}, &p.InReplyTo)
		}
		return p, err
	}
	if author == FromSelf {
		_, err = tx.get("SELECT r.id, r.name, p.id FROM "+postOfCopy+" CROSS JOIN room AS r ON r.id = p.room WHERE c.message_id = ?", []any{messageID}, &p.RoomID, &p.Room, &p.PostID)
	} else {
		_, err = tx.get("SELECT r.id, r.name, p.id FROM post AS p CROSS JOIN room AS r ON r.id = p.room WHERE message_id = ? AND author = ?",
			[]any{messageID, peer}, &p.RoomID, &p.Room, &p.PostID)
	}
	if err != nil || p.RoomID == "" || post.ReplyTo == "" || post.ReplyTo == post.ID {
		return p, err
	}
	answered, _, err := tx.PostWithKey(p.RoomID, post.ReplyTo)
	p.InReplyTo = answered.MessageID
	return p, err
}

// copiesOf joins a copy of a post, own, with the Outbox entries of all its copies, o.
const copiesOf = `room_copy AS own CROSS JOIN room_copy AS other ON other.room = own.room AND other.post = own.post
	CROSS JOIN outbox AS o ON o.message_id = other.message_id`

// passMailToCopy prepares the deletion of an Outbox entry. If it is the copy of a post that is
// in the index, the oldest other copy takes over its row.
func (tx *Tx) passMailToCopy(seq int64) error {
	var next int64
	var postID, nextID string
	found, err := tx.get(`SELECT p.id, o.seq, o.message_id FROM post AS p
		CROSS JOIN room_copy AS c ON c.room = p.room AND c.post = p.key CROSS JOIN outbox AS o ON o.message_id = c.message_id
		WHERE p.message_id = (SELECT message_id FROM outbox WHERE seq = ?1) AND p.own AND +o.seq <> ?1 ORDER BY +o.seq LIMIT 1`, []any{seq}, &postID, &next, &nextID)
	if err != nil || !found {
		return err
	}
	if err := tx.run("UPDATE post SET message_id = ? WHERE id = ?", nextID, postID); err != nil {
		return err
	}
	return tx.run("UPDATE mail SET source = ? WHERE source = ?", -next, -seq)
}

// PostCopies returns the message IDs of all copies of the outgoing post that m refers to,
// oldest first. It returns none for another message.
//
// Deprecated: Use [Tx.PostOfCopy] and [Tx.PostDeliveries].
func (tx *Tx) PostCopies(m Mail) ([]string, error) {
	return rows(tx, text, "SELECT o.message_id FROM "+copiesOf+" WHERE own.message_id = (SELECT message_id FROM outbox WHERE seq = ?) ORDER BY +o.seq", -m.source)
}

// deleteCopies deletes the Outbox entries whose seq a query selects; see [Tx.deleteOutgoing].
func (tx *Tx) deleteCopies(query string, arg any, withdraw bool) error {
	list, err := rows(tx, scanSeq, query, arg)
	for i := 0; err == nil && i < len(list); i++ {
		err = tx.deleteOutgoing(list[i], withdraw)
	}
	return err
}

const countFolded = "SELECT count(DISTINCT coalesce(room || post, message_id)) FROM outbox LEFT JOIN room_copy USING (message_id) WHERE "

// CountOutgoing is [Tx.CountPending] and [Tx.CountHeld], but counts a post once.
func (tx *Tx) CountOutgoing(now int64) (pending, held int, err error) {
	if _, err := tx.get(countFolded+"state = 'pending' AND NOT control", nil, &pending); err != nil {
		return 0, 0, err
	}
	_, err = tx.get(countFolded+"state = 'pending_approval' AND held_until > ?", []any{now}, &held)
	return pending, held, err
}

package store

import (
	"bytes"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Post is the record of a post in a room.
type Post struct {
	ID           string // the same at all members
	Room, Author string // the room's ID and the author's ACE ID
	Key, ReplyTo string // the author's ID for the post, and the key of the post that it answers or ""
	Type         string
	WrittenAt    int64  // never later than its arrival
	Roster       int64  // the number of the author's roster, or 0
	Own          bool   // this identity wrote it
	MessageID    string // its message in the mailbox index

	// The decision about an own post.
	Sender   string // the policy.Sender whose rules apply
	Approval int64  // 0 not needed, 1 missing, 2 given
	Stopped  bool   // it was denied, withdrawn or abandoned
}

// Address returns what stands for the post's room where a peer is expected.
func (p Post) Address() string { return roomPrefix + p.Room }

// newPost returns the record of the post that a message's thread ID names. times are upper
// bounds for the time of writing, or 0.
func newPost(thread threadid.Post, author, messageID, messageType string, times ...int64) Post {
	p := Post{ID: thread.IDFor(author), Room: thread.Room, Author: author, Key: thread.ID, ReplyTo: thread.ReplyTo, Type: messageType, Roster: thread.Roster, MessageID: messageID}
	for _, at := range append(times, thread.WrittenAt) {
		if at > 0 && (p.WrittenAt == 0 || at < p.WrittenAt) {
			p.WrittenAt = at
		}
	}
	return p
}

const (
	postColumns = "p.id, p.room, p.author, p.key, p.reply_to, p.type, p.written_at, p.own, p.message_id, p.sender, p.approval, p.stopped, p.roster"
	selectPost  = "SELECT " + postColumns + " FROM post AS p WHERE "
	// postOfCopy joins a copy, c, with its post, p.
	postOfCopy = "room_copy AS c CROSS JOIN post AS p ON p.room = c.room AND p.key = c.post AND p.own"
)

func (p *Post) fields() []any {
	return []any{&p.ID, &p.Room, &p.Author, &p.Key, &p.ReplyTo, &p.Type, &p.WrittenAt, &p.Own, &p.MessageID, &p.Sender, &p.Approval, &p.Stopped, &p.Roster}
}

func (tx *Tx) addPost(p Post) error {
	return tx.run(`INSERT INTO post (id, room, author, key, reply_to, type, written_at, own, message_id, sender, approval, roster)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, p.ID, p.Room, p.Author, p.Key, p.ReplyTo, p.Type, p.WrittenAt, p.Own, p.MessageID, p.Sender, p.Approval, p.Roster)
}

// Post returns the post with an ID, and whether there is one.
func (tx *Tx) Post(id string) (p Post, ok bool, err error) {
	ok, err = tx.get(selectPost+"id = ?", []any{id}, p.fields()...)
	return p, ok, err
}

// PostsWithPrefix returns at most limit posts whose ID starts with prefix, which must consist of
// hex digits and hyphens.
func (tx *Tx) PostsWithPrefix(prefix string, limit int) ([]Post, error) {
	return rows(tx, func(r scanner) (p Post, err error) {
		err = r.Scan(p.fields()...)
		return p, err
	}, selectPost+"id >= ? AND id < ? ORDER BY id LIMIT ?", prefix, prefix+"~", limit)
}

// PostOfCopy returns the own post that an Outbox entry delivers, and whether there is one.
func (tx *Tx) PostOfCopy(messageID string) (p Post, ok bool, err error) {
	ok, err = tx.get("SELECT "+postColumns+" FROM "+postOfCopy+" WHERE c.message_id = ?", []any{messageID}, p.fields()...)
	return p, ok, err
}

// PostOfMessage returns the post that a received message is, and whether it is one.
func (tx *Tx) PostOfMessage(peer, messageID string) (p Post, ok bool, err error) {
	ok, err = tx.get(selectPost+"message_id = ? AND author = ? AND NOT own", []any{messageID, peer}, p.fields()...)
	return p, ok, err
}

// PostIDOf returns the ID of the post that a message from a peer is, or that a message to the peer
// delivers. An incoming file has that ID before it is complete. It returns "" for another message.
func (tx *Tx) PostIDOf(peer, messageID string) (id string, err error) {
	_, err = tx.get("SELECT p.id FROM "+postOfCopy+` WHERE c.message_id = ?1 AND +c.peer = ?2
		UNION ALL SELECT id FROM post WHERE message_id = ?1 AND author = ?2
		UNION ALL SELECT post_id FROM room_file WHERE message_id = ?1 AND peer = ?2`, []any{messageID, peer}, &id)
	return id, err
}

// messagesOfPosts selects the message IDs, also of all copies, of the posts whose ID starts with ?4.
const messagesOfPosts = `SELECT message_id FROM post WHERE id >= ?4 AND id < ?4 || '~'
	UNION ALL SELECT c.message_id FROM post AS p CROSS JOIN room_copy AS c ON c.room = p.room AND c.post = p.key WHERE p.id >= ?4 AND p.id < ?4 || '~' AND p.own`

// PostWithKey returns the post of a room that an answer names, and whether there is one. Authors
// choose the keys, so an own post comes first, and then the first that has arrived.
func (tx *Tx) PostWithKey(room, key string) (p Post, ok bool, err error) {
	ok, err = tx.get(selectPost+"room = ? AND key = ? ORDER BY own DESC, +rowid LIMIT 1", []any{room, key}, p.fields()...)
	return p, ok, err
}

// PostMail returns the row of a post in the mailbox index, and whether there is one.
func (tx *Tx) PostMail(p Post) (Mail, bool, error) {
	list, err := rows(tx, scanMail, selectMail+`source = iif(?1, (SELECT -seq FROM outbox WHERE message_id = ?2),
		(SELECT seq FROM message WHERE message_id = ?2 AND peer = ?3))`, p.Own, p.MessageID, p.Author)
	if len(list) == 0 {
		return Mail{}, false, err
	}
	return list[0], true, nil
}

// PostDeliveries returns the copies of an own post, without their content. The one in the mailbox
// index is first, and the others are in the order of the Outbox.
func (tx *Tx) PostDeliveries(p Post) ([]OutboxEntry, error) {
	if !p.Own {
		return nil, nil
	}
	return rows(tx, func(r scanner) (e OutboxEntry, err error) {
		err = r.Scan(e.fields()...)
		return e, err
	}, "SELECT "+outboxHead+` FROM outbox WHERE message_id IN (SELECT message_id FROM room_copy WHERE room = ? AND post = ?)
		AND +peer <> ? ORDER BY message_id <> ?, +seq`, p.Room, p.Key, p.Address(), p.MessageID)
}

// AddReceivedPost records that a received message is a post by a member of its room.
func (tx *Tx) AddReceivedPost(peer, messageID string) error {
	var messageType, threadID string
	var sentAt, receivedAt int64
	_, err := tx.get("SELECT type, thread_id, sent_at, received_at FROM message WHERE message_id = ? AND peer = ?",
		[]any{messageID, peer}, &messageType, &threadID, &sentAt, &receivedAt)
	thread, ok := threadid.ParsePost(threadID)
	if err != nil || !ok {
		return err
	}
	return tx.addPost(newPost(thread, peer, messageID, messageType, sentAt, receivedAt))
}

// NoteFilePost records the thread ID of an unfinished incoming file if it names a post.
// A file that never arrives can then leave a mark in its room.
func (tx *Tx) NoteFilePost(peer, messageID, threadID string) error {
	thread, isPost := threadid.ParsePost(threadID)
	if !isPost {
		return nil
	}
	return tx.run(`INSERT INTO room_file SELECT message_id, peer, 0, ?, ?, 0, 0 FROM file
		WHERE message_id = ? AND peer = ? AND outgoing = 0 AND +state <> ? ON CONFLICT DO UPDATE SET examined = 0`,
		thread.IDFor(peer), threadID, messageID, peer, FileComplete)
}

// AddCopy makes a new Outbox entry a copy of the post that its thread ID names. The first copy
// creates the record, and gives it the text and the policy's decision.
//
// Code: invalid_argument if the post has another text, or already has a copy for the peer.
func (tx *Tx) AddCopy(messageID, author, sender string) (first bool, err error) {
	e, _, err := tx.Outbox(messageID)
	thread, ok := threadid.ParsePost(e.ThreadID)
	if err != nil || !ok {
		return false, err
	}
	added, err := tx.exec("INSERT INTO room_copy VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING", messageID, e.Peer, thread.Room, thread.ID)
	if err != nil {
		return false, err
	}
	if added == 0 {
		return false, fault.New(fault.InvalidArgument, "the thread ID names a post that %s already has; reply to the post instead", e.Peer)
	}
	p := newPost(thread, author, messageID, e.Type, e.CreatedAt)
	listed, exists, err := tx.oneOutbox("SELECT "+outboxColumns+" FROM outbox WHERE message_id = (SELECT message_id FROM post WHERE id = ?)", p.ID)
	switch {
	case err != nil:
		return false, err
	case !exists:
		p.Own, p.Sender = true, sender
		if e.HeldAt != 0 {
			p.Approval = 1
		}
		if err := tx.addPost(p); err != nil {
			return false, err
		}
	case listed.Damaged == nil && !bytes.Equal(listed.Content, e.Content):
		return false, fault.New(fault.InvalidArgument, "the thread ID names a post with another text; reply to the post instead")
	}
	return !exists, tx.moveTextToPost(p.ID, e)
}

// moveTextToPost makes a copy deliver the text of its post. A post without a text takes the copy's.
func (tx *Tx) moveTextToPost(postID string, e OutboxEntry) error {
	lacksText, err := tx.get("SELECT 1 FROM post WHERE id = ? AND length(sealed) = 0", []any{postID}, new(int))
	if lacksText {
		err = tx.setPostText(postID, e.ThreadID, e.Content)
	}
	if err != nil {
		return err
	}
	return tx.run("UPDATE outbox SET sealed = x'' WHERE message_id = ?", e.MessageID)
}

// setPostText binds the text to the thread ID, which is the same in all copies.
func (tx *Tx) setPostText(postID, threadID string, content []byte) error {
	return tx.run("UPDATE post SET sealed = ? WHERE id = ?", tx.sealBody(outboxTable, roomPrefix, threadID, content), postID)
}

// keepPostsSentOnlyTo prepares the deletion of a peer's copies. Each post without another copy gets
// a settled Outbox entry for its room, which then stands for it in the mailbox index.
func (tx *Tx) keepPostsSentOnlyTo(peer string, now int64) error {
	ids, err := rows(tx, text, `SELECT message_id FROM room_copy AS c WHERE peer = ?
		AND NOT EXISTS (SELECT 1 FROM room_copy WHERE room = c.room AND post = c.post AND peer <> c.peer)`, peer)
	for i := 0; err == nil && i < len(ids); i++ {
		err = tx.keepPost(ids[i], now)
	}
	return err
}

func (tx *Tx) keepPost(lastCopy string, now int64) error {
	p, found, err := tx.PostOfCopy(lastCopy)
	if err != nil || !found {
		return err
	}
	last, _, err := tx.Outbox(lastCopy)
	if err != nil || last.Damaged != nil { // it has no text to keep
		return err
	}
	kept := OutboxEntry{
		MessageID: suite.NewMessageID(), Peer: p.Address(), Content: last.Content, Type: last.Type, ThreadID: last.ThreadID,
		CreatedAt: last.CreatedAt, State: last.State, SettledAt: last.SettledAt,
	}
	if last.State != Delivered {
		kept.State, kept.Abandoned, kept.SettledAt = Expired, true, now
	}
	if err := tx.AddOutbox(kept); err != nil {
		return err
	}
	if err := tx.run("DELETE FROM mail WHERE source = -(SELECT seq FROM outbox WHERE message_id = ?)", kept.MessageID); err != nil {
		return err
	}
	_, err = tx.AddCopy(kept.MessageID, p.Author, p.Sender)
	return err
}

// identifyPosts completes the records that their migration has added.
func (tx *Tx) identifyPosts() error {
	type row struct {
		Post
		number   int64
		threadID string
	}
	scan := func(r scanner) (p row, err error) {
		err = r.Scan(&p.number, &p.Room, &p.Author, &p.Key, &p.WrittenAt, &p.threadID)
		return p, err
	}
	for after := int64(0); ; {
		batch, err := rows(tx, scan, `SELECT rowid, room, author, key, written_at, iif(own, (SELECT thread_id FROM outbox WHERE message_id = p.message_id),
			(SELECT thread_id FROM message WHERE message_id = p.message_id AND peer = p.author)) FROM post AS p WHERE rowid > ? ORDER BY rowid LIMIT 1024`, after)
		if err != nil || len(batch) == 0 {
			return err
		}
		for _, r := range batch {
			thread, _ := threadid.ParsePost(r.threadID)
			thread.Room, thread.ID = r.Room, r.Key
			p := newPost(thread, r.Author, "", "", r.WrittenAt)
			if err := tx.run("UPDATE post SET id = ?, reply_to = ?, written_at = ? WHERE rowid = ?", p.ID, p.ReplyTo, p.WrittenAt, r.number); err != nil {
				return err
			}
			after = r.number
		}
	}
}

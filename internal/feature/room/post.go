package room

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Post identifies a post. Its String is the thread ID of all of its copies.
type Post = threadid.Post

// ParsePost reads the post that a message says it is. A received message is a post only
// if [Rooms.PostOf] says so.
func ParsePost(messageType, threadID string) (Post, bool) {
	if messageType != profile.TextType && messageType != file.ID {
		return Post{}, false
	}
	return threadid.ParsePost(threadID)
}

// Draft is a post that is ready to be queued: one message for each recipient, all with the
// post's thread ID and in one call of core.Endpoint.EnqueueAll.
type Draft struct {
	Post
	Recipients []Member
	Refused    []Member // those whom the user has blocked or revoked; tell the author
}

// NewPost prepares a post. replyTo is the ID of another post, or "". If requestID was used
// for a post before, the draft is that post again, with its recipients.
//
// Codes: invalid_argument with [ErrWithdrawn]; not_permitted with [ErrNotMember],
// [ErrOwnerRefused] or [ErrAlone]. With ErrAlone, Refused is set.
func (r Rooms) NewPost(ctx context.Context, roomID, replyTo, requestID string) (d Draft, err error) {
	err = r.view(ctx, func(tx txn) error {
		room, err := tx.joined(roomID)
		if err != nil {
			return err
		}
		if d, err = tx.repeatedPost(room, requestID); err != nil || d.ID != "" {
			return err
		}
		// tx.Now has only seconds. The milliseconds in the ID order the posts of one second.
		d = Draft{Post: Post{Room: room.ID, Roster: room.version.Number, ID: threadid.NewPostIDAt(time.Now().UnixMilli()), ReplyTo: replyTo}}
		for _, m := range room.Present() {
			if refused, err := tx.isRefused(m.ACEID); err != nil {
				return err
			} else if refused {
				d.Refused = append(d.Refused, m)
			} else if m.ACEID != tx.self {
				d.Recipients = append(d.Recipients, m)
			}
		}
		if slices.ContainsFunc(d.Refused, func(m Member) bool { return m.ACEID == room.Owner }) {
			return fault.Wrapf(fault.NotPermitted, ErrOwnerRefused, "room %s", room.Name)
		}
		if len(d.Recipients) == 0 {
			return fault.Wrapf(fault.NotPermitted, ErrAlone, "room %s", room.Name)
		}
		return nil
	})
	return d, err
}

func (tx txn) repeatedPost(room Room, requestID string) (d Draft, err error) {
	if requestID == "" {
		return d, nil
	}
	if err := tx.refuseWithdrawnRequest(room.ID, requestID); err != nil {
		return d, err
	}
	for _, m := range room.Members {
		entry, _, err := tx.Store.OutboxByRequest(m.ACEID, requestID)
		if err != nil {
			return Draft{}, err
		}
		if p, ok := ParsePost(entry.Type, entry.ThreadID); ok && p.Room == room.ID {
			d.Post, d.Recipients = p, append(d.Recipients, m)
		}
	}
	return d, nil
}

// bothBelong reports whether this identity and a peer are present members of a room.
func (tx txn) bothBelong(room, peer string) (bool, error) {
	return tx.exists("SELECT 1 FROM room_member JOIN room ON id = room WHERE room = ? AND peer = ? AND NOT gone AND state = 'member'", room, peer)
}

// ErrMembershipEnded is the cause if a copy is refused because its author or its recipient is
// not a member of the room.
var ErrMembershipEnded = errors.New("a post goes only from one present member of its room to another")

// checkRecipient is the check of every path that makes a copy sendable.
func (tx txn) checkRecipient(p Post, peer string) error {
	if present, err := tx.bothBelong(p.Room, peer); err != nil || present {
		return err
	}
	return fault.Wrapf(fault.NotPermitted, ErrMembershipEnded, "you and %s are not both members of the room that the thread ID names", peer)
}

// stopCopies ends the unfinished copies for a member that is gone, including those that the
// owner could still approve late. If that member is this identity, it ends only the unapproved
// ones, so that a last post still arrives.
func (tx txn) stopCopies(room, peer string) error {
	ids, err := tx.texts(`SELECT message_id FROM room_copy c JOIN outbox o USING (message_id) WHERE room = ?1 AND (?2 = ?3 OR c.peer = ?2)
		AND (+o.state = 'pending_approval' OR +o.reason = ?4 OR +o.state = 'pending' AND ?2 <> ?3)`, room, peer, tx.self, delivery.ReasonApprovalExpired)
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

// decided checks a decision about a copy, and records it for the post.
func (tx txn) decided(m feature.Message, d feature.Decision) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	if d != feature.Stop {
		if err := tx.checkRecipient(p, m.Peer); err != nil {
			return err
		}
	}
	return tx.run("UPDATE post SET stopped = ?, approval = iif(?, ?, approval) WHERE id = ?",
		d == feature.Stop, d == feature.Approve, int64(feature.ApprovalGiven), p.IDFor(tx.self))
}

// queued records a copy of this identity's post.
func (tx txn) queued(m feature.Message) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	if err := tx.checkRecipient(p, m.Peer); err != nil {
		return err
	}
	first, err := tx.Store.AddCopy(m.ID, tx.self, m.Sender)
	if err != nil {
		return err
	}
	if err := tx.fileCopy(p, m, first); err != nil {
		return err
	}
	if agents.IsAsking(tx.Context()) {
		if err := tx.reserveAnswer(m); err != nil {
			return err
		}
	}
	if !first {
		return nil
	}
	if err := cmp.Or(tx.recordToken(p), tx.exemptAnswer(p), tx.askRejectersAgain(p.Room)); err != nil {
		return err
	}
	// A roster may have arrived since the recipients were chosen.
	late, err := tx.Exec("UPDATE room_member SET catch_up = 1 WHERE room = ? AND joined > ? AND NOT gone AND NOT catch_up", p.Room, p.Roster)
	if late > 0 {
		tx.WantTurn()
	}
	return err
}

// judgeArrival reports whether the sender of a post is a member, and whether the post is
// acceptable. One for an unknown room is, because this identity may be joining that room or may
// have lost its data.
func (tx txn) judgeArrival(room Room, p Post, sender string) (member, acceptable bool, err error) {
	if room.State != "" {
		member = room.State == Joined && room.Has(sender)
		return member, member, nil
	}
	deleted, err := tx.isDeleted(p.Room)
	return false, !deleted, err
}

// beganInTime reports whether a post is a file that had begun to arrive from a member.
func (tx txn) beganInTime(p Post, m feature.Message) (bool, error) {
	if m.Type != file.ID {
		return false, nil
	}
	return tx.exists("SELECT 1 FROM room_arriving WHERE message_id = ? AND peer = ? AND outgoing = 0 AND room = ?", m.ID, m.Peer, p.Room)
}

// withheld records that a quarantined post was acceptable, because its author may be gone
// when it is released.
func (tx txn) withheld(m feature.Message) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	room, _, err := tx.room(p.Room)
	member, acceptable, err3 := tx.judgeArrival(room, p, m.Peer)
	inTime, err2 := tx.beganInTime(p, m)
	if err := cmp.Or(err, err2, err3); err != nil || !acceptable && !inTime {
		return err
	}
	return tx.run("INSERT OR IGNORE INTO room_withheld SELECT message_id, peer, ?, ? FROM withheld WHERE message_id = ? AND peer = ?", p.Room, member || inTime, m.ID, m.Peer)
}

// received records a post, or rejects it if its sender is not a member. See unknown.go for a room
// that this identity does not have.
func (tx txn) received(m feature.Message) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	room, _, err := tx.room(p.Room)
	if err != nil {
		return err
	}
	wasMember, err := tx.beganInTime(p, m)
	wasAcceptable, err2 := tx.Row("SELECT member FROM room_withheld WHERE message_id = ? AND peer = ?", []any{m.ID, m.Peer}, &wasMember)
	member, acceptable, err3 := tx.judgeArrival(room, p, m.Peer)
	if err := cmp.Or(err, err2, err3); err != nil {
		return err
	}
	if !acceptable && !wasAcceptable && !wasMember {
		return fault.New(fault.NotPermitted, "the sender and the recipient are not both members of the room")
	}
	added, err := tx.Exec("INSERT INTO room_received VALUES (?, ?, ?, ?, 0) ON CONFLICT DO NOTHING", m.ID, m.Peer, p.Room, p.ID)
	if err != nil || added == 0 {
		return cmp.Or[error](err, fault.New(fault.InvalidBody, "the post has arrived before")) // its author was restored
	}
	if member {
		err = tx.adoptPosts(room.ID, m.Peer)
	} else if wasMember { // what the author has sent since then stays outside the room
		err = tx.adoptPost(p.Room, m)
	} else if room.State == "" {
		err = tx.keepForUnknownRoom(p, m)
	}
	if err == nil && (member || wasMember) {
		err = tx.decideWaking(room, p, m)
	}
	switch {
	case err == nil && member:
		return tx.compare(room, m.Peer, p.Roster)
	case err == nil && room.State == "":
		return tx.askForRoom(p.Room, m.Peer)
	}
	return err
}

// askForRoom tells the author of a post that this identity lacks its room. An owner answers with
// the roster, which is an invitation here.
func (tx txn) askForRoom(room, author string) error {
	if _, invited, err := tx.invitation(room, author, false); err != nil || invited {
		return err
	}
	return tx.ensureTask(tx.newTask(room, author, reportType))
}

// PostOf returns the post that a received message is. It reports false for another message.
func (r Rooms) PostOf(ctx context.Context, m store.Message) (p Post, ok bool, err error) {
	if p, ok = ParsePost(m.Type, m.ThreadID); !ok {
		return p, false, nil
	}
	err = r.view(ctx, func(tx txn) error {
		_, ok, err = tx.Store.PostOfMessage(m.Peer, m.MessageID)
		return err
	})
	return p, ok, err
}

// Copies returns the message IDs of the copies of one of this identity's posts, oldest first.
func (r Rooms) Copies(ctx context.Context, p Post) (ids []string, err error) {
	err = r.view(ctx, func(tx txn) error {
		ids, err = tx.texts("SELECT message_id FROM room_copy c JOIN outbox USING (message_id) WHERE room = ? AND post = ? ORDER BY +seq", p.Room, p.ID)
		return err
	})
	return ids, err
}

// catchUp sends the members of whom this identity has learnt late the posts that it has
// written since they joined.
func (tx txn) catchUp() error {
	late, err := tx.memberships("SELECT room, peer FROM room_member WHERE catch_up = 1")
	for i := 0; err == nil && i < len(late); i++ {
		err = tx.catchUpWith(late[i])
	}
	return err
}

func (tx txn) catchUpWith(m membership) error {
	if refused, err := tx.isRefused(m.peer); err != nil || refused {
		if err != nil {
			return err
		}
		return tx.run("UPDATE room_member SET catch_up = 0 WHERE room = ? AND peer = ?", m.room, m.peer)
	}
	missed, err := tx.texts(`SELECT id FROM post AS p WHERE room = ?1 AND ?2 <> ?3 AND own AND NOT stopped AND NOT earlier
		AND written_at >= (SELECT joined_at FROM room_member JOIN room ON id = room WHERE room = ?1 AND peer = ?2 AND NOT gone AND state = 'member')
		AND NOT EXISTS (SELECT 1 FROM room_copy WHERE room = ?1 AND post = p.key AND peer = ?2) ORDER BY +rowid`, m.room, m.peer, tx.self)
	for i := 0; err == nil && i < len(missed); i++ {
		err = tx.copyPost(m, missed[i])
	}
	if err != nil {
		return err
	}
	return tx.run("UPDATE room_member SET catch_up = 0 WHERE room = ? AND peer = ?", m.room, m.peer)
}

// copyPost queues a post for one more member. The copy inherits the decision about the post,
// even if the rules treat its recipient differently.
func (tx txn) copyPost(to membership, postID string) error {
	p, _, err := tx.Store.Post(postID)
	if err != nil {
		return err
	}
	// The copies also have the reason for a hold and the content of a file.
	ids, err := tx.texts(`SELECT message_id FROM room_copy c JOIN outbox o USING (message_id) WHERE room = ?1 AND post = ?2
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

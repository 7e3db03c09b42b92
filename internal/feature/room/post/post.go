package post

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Post identifies a post. Its String is the thread ID of all of its copies.
type Post = threadid.Post

// ParsePost reads the post that a message says it is. A received message is a post only
// if [Posts.PostOf] says so.
func ParsePost(messageType, threadID string) (Post, bool) {
	if messageType != profile.TextType && messageType != file.ID {
		return Post{}, false
	}
	return threadid.ParsePost(threadID)
}

// The causes for which [Posts.NewPost] refuses.
var (
	ErrOwnerRefused = errors.New("you have blocked or revoked its owner, so you do not learn who joins or is removed")
	ErrAlone        = errors.New("it lists no other member")
)

// Draft is a post that is ready to be queued: one message for each recipient, all with the
// post's thread ID and in one call of core.Endpoint.EnqueueAll.
type Draft struct {
	Post
	Recipients []roomstate.Member
	Refused    []roomstate.Member // those whom the user has blocked or revoked; tell the author
}

// NewPost prepares a post. replyTo is the ID of another post, or "". If requestID was used
// for a post before, the draft is that post again, with its recipients.
//
// Codes: invalid_argument with [ErrWithdrawn]; not_permitted with [roomstate.ErrNotMember],
// [ErrOwnerRefused] or [ErrAlone]. With ErrAlone, Refused is set.
func (r Posts) NewPost(ctx context.Context, roomID, replyTo, requestID string) (d Draft, err error) {
	err = r.view(ctx, func(tx Tx) error {
		room, err := tx.Joined(roomID)
		if err != nil {
			return err
		}
		if d, err = tx.repeatedPost(room, requestID); err != nil || d.ID != "" {
			return err
		}
		millis, err := tx.nowMillis(room.ID)
		if err != nil {
			return err
		}
		d = Draft{Post: Post{Room: room.ID, Roster: room.Number, ID: threadid.NewPostIDAt(millis), ReplyTo: replyTo}}
		for _, m := range room.Present() {
			if refused, err := tx.IsRefused(m.ACEID); err != nil {
				return err
			} else if refused {
				d.Refused = append(d.Refused, m)
			} else if m.ACEID != tx.Self {
				d.Recipients = append(d.Recipients, m)
			}
		}
		if slices.ContainsFunc(d.Refused, func(m roomstate.Member) bool { return m.ACEID == room.Owner }) {
			return fault.Wrapf(fault.NotPermitted, ErrOwnerRefused, "room %s", room.Name)
		}
		if len(d.Recipients) == 0 {
			return fault.Wrapf(fault.NotPermitted, ErrAlone, "room %s", room.Name)
		}
		return nil
	})
	return d, err
}

// nowMillis returns the time for the ID of a new post, whose milliseconds order the posts of one
// second. The endpoint's clock has only seconds, and need not be the system's.
func (tx Tx) nowMillis(room string) (int64, error) {
	if now := time.Now(); now.Unix() >= tx.Now && now.Unix() <= tx.Now+1 {
		return now.UnixMilli(), nil
	}
	return tx.lastIn(room, tx.Now)
}

func (tx Tx) repeatedPost(room roomstate.Room, requestID string) (d Draft, err error) {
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

// ErrMembershipEnded is the cause if a copy is refused because its author or its recipient is
// not a member of the room.
var ErrMembershipEnded = errors.New("a post goes only from one present member of its room to another")

// checkRecipient is the check of every path that makes a copy sendable.
func (tx Tx) checkRecipient(p Post, peer string) error {
	if present, err := tx.BothBelong(p.Room, peer); err != nil || present {
		return err
	}
	return fault.Wrapf(fault.NotPermitted, ErrMembershipEnded, "you and %s are not both members of the room that the thread ID names", peer)
}

// Decided checks a decision about a copy, and records it for the post.
func (tx Tx) Decided(m feature.Message, d feature.Decision) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	if d != feature.Stop {
		if err := tx.checkRecipient(p, m.Peer); err != nil {
			return err
		}
	}
	return tx.Run("UPDATE post SET stopped = ?, approval = iif(? AND approval = ?, ?, approval) WHERE id = ?",
		d == feature.Stop, d == feature.Approve, int64(feature.ApprovalMissing), int64(feature.ApprovalGiven), p.IDFor(tx.Self))
}

// Queued records a copy of this identity's post, and reports whether it is the first.
func (tx Tx) Queued(p Post, m feature.Message) (first bool, err error) {
	if err := tx.checkRecipient(p, m.Peer); err != nil {
		return false, err
	}
	if first, err = tx.Store.AddCopy(m.ID, tx.Self, m.Sender); err != nil {
		return false, err
	}
	if err := tx.fileCopy(p, m, first); err != nil {
		return false, err
	}
	if agents.IsAsking(tx.Context()) {
		if err := tx.reserveAnswer(m); err != nil {
			return false, err
		}
	}
	if !first {
		return false, nil
	}
	if err := tx.recordToken(p); err != nil {
		return false, err
	}
	if err := tx.recordClockOffset(p); err != nil {
		return false, err
	}
	if err := tx.exemptAnswer(p); err != nil {
		return false, err
	}
	// A roster may have arrived since the recipients were chosen.
	late, err := tx.Exec("UPDATE room_member SET catch_up = 1 WHERE room = ? AND joined > ? AND NOT gone AND NOT catch_up", p.Room, p.Roster)
	if late > 0 {
		tx.WantTurn()
	}
	return true, err
}

// judgeArrival reports whether the sender of a post is a member, and whether the post is
// acceptable. One for an unknown room is, because this identity may be joining that room or may
// have lost its data.
func (tx Tx) judgeArrival(room roomstate.Room, p Post, sender string) (member, acceptable bool, err error) {
	if room.State != "" {
		member = room.State == roomstate.Joined && room.Has(sender)
		return member, member, nil
	}
	deleted, err := tx.IsDeleted(p.Room)
	return false, !deleted, err
}

// beganInTime reports whether a post is a file that had begun to arrive from a member.
func (tx Tx) beganInTime(p Post, m feature.Message) (bool, error) {
	if m.Type != file.ID {
		return false, nil
	}
	return tx.Exists("SELECT 1 FROM room_arriving WHERE message_id = ? AND peer = ? AND outgoing = 0 AND room = ?", m.ID, m.Peer, p.Room)
}

// Withheld records that a quarantined post was acceptable, because its author may be gone
// when it is released.
func (tx Tx) Withheld(m feature.Message) error {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return nil
	}
	room, err := tx.Room(p.Room)
	member, acceptable, err3 := tx.judgeArrival(room, p, m.Peer)
	inTime, err2 := tx.beganInTime(p, m)
	if err := cmp.Or(err, err2, err3); err != nil || !acceptable && !inTime {
		return err
	}
	return tx.Run("INSERT OR IGNORE INTO room_withheld SELECT message_id, peer, ?, ? FROM withheld WHERE message_id = ? AND peer = ?", p.Room, member || inTime, m.ID, m.Peer)
}

// Received records a post, or rejects it if its sender is not a member. It reports whether the post is
// for a room that this identity does not have. The caller then calls [Tx.KeepForUnknownRoom].
func (tx Tx) Received(room roomstate.Room, p Post, m feature.Message) (unknownRoom bool, err error) {
	wasMember, err := tx.beganInTime(p, m)
	wasAcceptable, err2 := tx.Row("SELECT member FROM room_withheld WHERE message_id = ? AND peer = ?", []any{m.ID, m.Peer}, &wasMember)
	member, acceptable, err3 := tx.judgeArrival(room, p, m.Peer)
	if err := cmp.Or(err, err2, err3); err != nil {
		return false, err
	}
	if !acceptable && !wasAcceptable && !wasMember {
		return false, fault.New(fault.NotPermitted, "the sender and the recipient are not both members of the room")
	}
	added, err := tx.Exec("INSERT INTO room_received VALUES (?, ?, ?, ?, 0) ON CONFLICT DO NOTHING", m.ID, m.Peer, p.Room, p.ID)
	switch {
	case err != nil:
		return false, err
	case added == 0: // its author was restored
		return false, fault.New(fault.InvalidBody, "the post has arrived before")
	case member:
		err = tx.AdoptPosts(room.ID, m.Peer)
	case wasMember: // what the author has sent since then stays outside the room
		err = tx.adoptPost(p.Room, m)
	default:
		return room.State == "", nil
	}
	if err != nil {
		return false, err
	}
	return false, tx.decideWaking(room, p, m)
}

// maxUnknownPosts limits the posts of a room that this identity does not have. Any contact can name a
// room, and its posts do not count against the inbox's capacity.
const maxUnknownPosts = 1000

// KeepForUnknownRoom files a received post whose room this identity does not have. It wakes nobody,
// because nothing shows that its author is a member. It calls addRoom before the first such post.
func (tx Tx) KeepForUnknownRoom(p Post, m feature.Message, addRoom func(id string) error) error {
	var posts int64
	_, err := tx.Row("SELECT count(*) FROM post WHERE room = ?", []any{p.Room}, &posts)
	if err == nil && posts >= maxUnknownPosts {
		err = fault.New(fault.NotPermitted, "the recipient does not have the room, and keeps no more of its posts")
	}
	if err == nil && posts == 0 {
		err = addRoom(p.Room)
	}
	if err == nil {
		err = tx.filePost(p.Room, m)
	}
	if err != nil {
		return err
	}
	return agents.Silence(tx.Tx.Tx, m)
}

// PostOf returns the post that a received message is. It reports false for another message.
func (r Posts) PostOf(ctx context.Context, m store.Message) (p Post, ok bool, err error) {
	if p, ok = ParsePost(m.Type, m.ThreadID); !ok {
		return p, false, nil
	}
	err = r.view(ctx, func(tx Tx) error {
		_, ok, err = tx.Store.PostOfMessage(m.Peer, m.MessageID)
		return err
	})
	return p, ok, err
}

// Copies returns the message IDs of the copies of one of this identity's posts, oldest first.
func (r Posts) Copies(ctx context.Context, p Post) (ids []string, err error) {
	err = r.view(ctx, func(tx Tx) error {
		ids, err = tx.Texts("SELECT message_id FROM room_copy c JOIN outbox USING (message_id) WHERE room = ? AND post = ? ORDER BY +seq", p.Room, p.ID)
		return err
	})
	return ids, err
}

// Account counts a post towards the budget of its room, with its first copy that is not held.
func (tx Tx) Account(m feature.Message) (account string, counted bool, err error) {
	p, ok := ParsePost(m.Type, m.ThreadID)
	if !ok {
		return "", false, nil
	}
	counted, err = tx.Exists(`SELECT 1 FROM room_copy c JOIN outbox USING (message_id)
		WHERE room = ? AND post = ? AND message_id <> ? AND held_at = 0 AND state <> 'expired'`, p.Room, p.ID, m.ID)
	return Address(p.Room), counted, err
}

// TextOf returns the text of a post, or the caption of a file.
func TextOf(messageType string, body wire.Value) string {
	member := "message"
	if messageType == file.ID {
		member = "caption"
	}
	value, _ := body.Get(member)
	text, _ := value.AsString()
	return text
}

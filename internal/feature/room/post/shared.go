package post

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
)

// A shared post is only its sharer's word. It is therefore no message: it is not in the inbox, it
// wakes nobody, and the post from its author replaces it.

// The entries of shares.
const (
	// EntrySharedPost is a post that another member has shared. Its member is the stated author,
	// its Ref the post's ID, and its Detail the sharer's ACE ID. See [Posts.SharedPost].
	EntrySharedPost EntryKind = "shared_post"
	// EntryShared says that its member has shared posts; see [Entry.Share].
	EntryShared EntryKind = "shared"
	// EntryShareFailed says that its member has not got this identity's share. Its Detail is one of
	// the ShareFailed values.
	EntryShareFailed EntryKind = "share_failed"
)

// Why a share has failed.
const (
	ShareFailedFull    = "full"    // the member stores no more posts from this identity
	ShareFailedRefused = "refused" // for any other reason
	ShareFailedExpired = "expired"
)

const (
	// maxSharedPosts and maxSharedBytes limit what is stored from one sharer in one room.
	maxSharedPosts = 5000
	maxSharedBytes = 32 << 20
	// maxNotices limits the entries of one member's shares in one room.
	maxNotices = 100
	// shareLimit is the code with which a share beyond the limits is rejected.
	shareLimit fault.Code = "share_limit"

	sharedTable = "room_shared"
)

// Share returns the number of posts and the recipient of an [EntryShared].
func (e Entry) Share() (posts int, recipient string) {
	count, recipient, _ := strings.Cut(e.Detail, " ")
	posts, _ = strconv.Atoi(count) // addNotice has written it
	return posts, recipient
}

// SharedPost is a post as its sharer states it. All of it is untrusted.
type SharedPost struct {
	Author, Sharer string // ACE IDs
	WrittenAt      int64
	Answers        string // the ID of the post that it answers, or ""
	Text           string
	Damaged        bool // the text cannot be decrypted

	room, key, replyTo string
}

// SharedPost returns the shared post with an ID, and whether there is one.
func (r Posts) SharedPost(ctx context.Context, postID string) (p SharedPost, found bool, err error) {
	err = r.view(ctx, func(tx Tx) error {
		if p, found, err = tx.sharedPost(postID); err != nil || p.replyTo == "" {
			return err
		}
		answered, isReal, err := tx.Store.PostWithKey(p.room, p.replyTo)
		if p.Answers = answered.ID; err == nil && !isReal {
			_, err = tx.Row("SELECT post_id FROM room_shared WHERE room = ? AND key = ? ORDER BY entry LIMIT 1", []any{p.room, p.replyTo}, &p.Answers)
		}
		return err
	})
	return p, found, err
}

// SharedRef is the entry of a shared post, with the time of its arrival.
type SharedRef struct {
	Entry
	ReceivedAt int64
}

// SharedPosts returns the shared posts of all rooms, the last to arrive first.
func (r Posts) SharedPosts(ctx context.Context) (list []SharedRef, err error) {
	s := SharedRef{Entry: Entry{Kind: EntrySharedPost}}
	err = r.view(ctx, func(tx Tx) error {
		list = nil
		return tx.Rows(`SELECT e.at, e.member, e.seq, e.room, e.ref, e.detail, s.received_at FROM room_shared AS s CROSS JOIN room_entry AS e ON e.seq = s.entry
			WHERE length(s.sealed) > 0 ORDER BY s.entry DESC /* scans: the user searches */`, nil, func() error {
			s.Member, s.At = s.Place.Member, s.Place.Millis/1000
			list = append(list, s)
			return nil
		}, &s.Place.Millis, &s.Place.Member, &s.Place.Seq, &s.RoomID, &s.Ref, &s.Detail, &s.ReceivedAt)
	})
	return list, err
}

// DeleteShared deletes shared posts from this machine, and returns how many there were.
func (r Posts) DeleteShared(ctx context.Context, postIDs []string) (deleted int, err error) {
	err = r.update(ctx, func(tx Tx) error {
		deleted = 0
		for _, id := range postIDs {
			n, err := tx.Erase("DELETE FROM room_entry WHERE seq = (SELECT entry FROM room_shared WHERE post_id = ? AND length(sealed) > 0)", id)
			if err != nil {
				return err
			}
			deleted += int(n)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return deleted, r.Endpoint.Store().Scrub(context.WithoutCancel(ctx))
}

func (tx Tx) sharedPost(postID string) (p SharedPost, found bool, err error) {
	var sealed []byte
	found, err = tx.Row("SELECT room, sharer, author, key, reply_to, written_at, sealed FROM room_shared WHERE post_id = ? AND length(sealed) > 0", []any{postID},
		&p.room, &p.Sharer, &p.Author, &p.key, &p.replyTo, &p.WrittenAt, &sealed)
	if err != nil || !found {
		return p, false, err
	}
	text, err := tx.Open(sharedTable, postID, sealed)
	if p.Text, p.Damaged = string(text), errors.Is(err, store.ErrDamaged); p.Damaged {
		err = nil
	}
	return p, true, err
}

// roomOfMember returns a room to which this identity and the sender of a message belong.
func (tx Tx) roomOfMember(id, sender string) (roomstate.Room, error) {
	room, err := tx.Room(id)
	if err == nil && (room.State != roomstate.Joined || !room.Has(sender)) {
		err = fault.New(fault.NotPermitted, "the sender and the recipient are not both members of the room")
	}
	return room, err
}

func (tx Tx) onShare(from string, body shareBody, withholds func(feature.Message) (bool, error)) error {
	if err := body.check(); err != nil {
		return err
	}
	room, err := tx.roomOfMember(body.Room, from)
	if err != nil {
		return err
	}
	// The sharer is not told what is skipped, because that would reveal the policy.
	unwanted := map[string]bool{}
	thread := Post{Room: room.ID, ID: body.Share}.String()
	for _, m := range room.Members {
		if m.ACEID == tx.Self {
			continue
		}
		refused, err := tx.IsRefused(m.ACEID)
		withheld, err2 := withholds(feature.Message{Peer: m.ACEID, Type: profile.TextType, ThreadID: thread})
		if err := cmp.Or(err, err2); err != nil {
			return err
		}
		unwanted[m.ACEID] = refused || withheld
	}
	for _, p := range body.Posts {
		if _, known := room.Member(p.Author); !known {
			return fault.New(fault.NotPermitted, "the author of a shared post is not on the roster")
		}
		if unwanted[from] || unwanted[p.Author] {
			continue
		}
		if err := tx.saveShared(room.ID, from, p); err != nil {
			return err
		}
	}
	var posts, size int64
	if _, err := tx.Row("SELECT count(*), coalesce(sum(length(sealed)), 0) FROM room_shared WHERE sharer = ? AND room = ?", []any{from, room.ID}, &posts, &size); err != nil {
		return err
	}
	if posts > maxSharedPosts || size > maxSharedBytes {
		return fault.New(shareLimit, "the sender has shared more than %d posts or %d bytes in the room", maxSharedPosts, maxSharedBytes)
	}
	return nil
}

// saveShared stores a shared post, unless this identity has the post or its withdrawal.
func (tx Tx) saveShared(room, sharer string, p sharedText) error {
	postID := p.idIn(room)
	known, err := tx.Exists(`SELECT 1 FROM post WHERE id = ?1 UNION ALL SELECT 1 FROM room_shared WHERE post_id = ?1
		UNION ALL SELECT 1 FROM room_withdrawal WHERE post_id = ?1 AND (+role <> ?2 OR +sender = ?3)`, postID, asSharer, sharer)
	if err != nil || known {
		return err
	}
	post := Post{Room: room, ID: p.Post, ReplyTo: p.Answers, WrittenAt: min(p.WrittenAt, tx.Now)}
	entry, err := tx.placeWithoutMessage(post, Entry{Kind: EntrySharedPost, Member: p.Author, Ref: postID, Detail: sharer})
	if err != nil {
		return err
	}
	return tx.Run("INSERT INTO room_shared VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
		entry, postID, room, sharer, p.Author, p.Post, p.Answers, post.WrittenAt, tx.Seal(sharedTable, postID, []byte(p.Text)), tx.Now)
}

// ExpireShared deletes the shared posts that arrived at or before until.
func (tx Tx) ExpireShared(until int64) error {
	_, err := tx.Erase("DELETE FROM room_entry WHERE seq IN (SELECT entry FROM room_shared WHERE received_at <= ?)", until)
	return err
}

// placeWithoutMessage adds an entry at the place of a post, and returns its seq. It moves no other
// entry, so that a share cannot reorder the posts that their authors have sent.
func (tx Tx) placeWithoutMessage(p Post, e Entry) (seq int64, err error) {
	millis, exact := p.WrittenAtMillis()
	if !exact || millis/1000 > tx.Now {
		millis, err = tx.lastIn(p.Room, p.WrittenAt)
	}
	question, _, err2 := tx.firstPost(p.Room, p.ReplyTo)
	if err := cmp.Or(err, err2); err != nil {
		return 0, err
	}
	if question.seq == 0 && p.ReplyTo != "" {
		if _, err := tx.Row("SELECT e.seq, e.at FROM room_shared AS s CROSS JOIN room_entry AS e ON e.seq = s.entry WHERE s.room = ? AND s.key = ? ORDER BY s.entry LIMIT 1",
			[]any{p.Room, p.ReplyTo}, &question.seq, &question.millis); err != nil {
			return 0, err
		}
	}
	if question.seq != 0 {
		millis = max(millis, question.millis+1)
	}
	if err := tx.insertEntry(p.Room, millis, e); err != nil {
		return 0, err
	}
	_, err = tx.Row("SELECT max(seq) FROM room_entry", nil, &seq)
	return seq, err
}

// dropSharedCopy deletes the shared copy of a post that has arrived from its author.
func (tx Tx) dropSharedCopy(author, messageID string) error {
	_, err := tx.Erase(`DELETE FROM room_entry WHERE seq = (SELECT entry FROM post CROSS JOIN room_shared ON post_id = id
		WHERE message_id = ? AND post.author = ?)`, messageID, author)
	return err
}

// eraseSharedCopy deletes the text of a post if the sender has shared it. It never touches a message.
func (tx Tx) eraseSharedCopy(from string, body withdrawBody) (messageIDs []string, erased bool, err error) {
	postID := body.idIn(body.Room)
	n, err := tx.Erase("UPDATE room_shared SET sealed = x'' WHERE post_id = ? AND +sharer = ? AND length(sealed) > 0", postID, from)
	if err != nil || n == 0 {
		return nil, false, err
	}
	return nil, true, tx.Run("UPDATE room_entry SET kind = ? WHERE seq = (SELECT entry FROM room_shared WHERE post_id = ?)", string(EntryWithdrawn), postID)
}

func (tx Tx) onShared(from string, body sharedBody) error {
	if err := body.check(from); err != nil {
		return err
	}
	if _, err := tx.roomOfMember(body.Room, from); err != nil {
		return err
	}
	return tx.addNotice(from, body)
}

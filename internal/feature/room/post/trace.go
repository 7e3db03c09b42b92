package post

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/shortid"
)

// Trace is what is stored of a post, whether or not it still has a message.
type Trace struct {
	RoomID, PostID, Author string
	WithdrawnBy            string // "" unless it was withdrawn
	SharedBy               string // "" unless only a share has brought it

	ref               postRef    // Post is "" if an earlier release has withdrawn the post
	writtenAt, roster int64      // roster is 0 if it is unknown
	neverLeft         bool       // it is a deleted own post that no member can have
	record            store.Post // the zero value unless the post has a message
}

func (p postRef) idIn(room string) string { return Post{Room: room, ID: p.Post}.IDFor(p.Author) }

// Trace returns the post whose ID, or one of whose message IDs, starts with prefix. The prefix must
// consist of hex digits and hyphens. Code: invalid_argument, with [ErrNoPost] or [shortid.ErrAmbiguous].
func (r Posts) Trace(ctx context.Context, prefix string) (t Trace, err error) {
	err = r.view(ctx, func(tx Tx) error {
		t, err = tx.findTrace(prefix)
		return err
	})
	return t, err
}

func (tx Tx) findTrace(prefix string) (Trace, error) {
	id, err := shortid.Resolve(prefix, tx.postIDsWithPrefix, nil)
	if errors.Is(err, shortid.ErrUnknown) {
		return Trace{}, fault.Wrapf(fault.InvalidArgument, ErrNoPost, "%.80q", prefix)
	}
	if err != nil {
		return Trace{}, err
	}
	return tx.trace(id)
}

// postIDsWithPrefix returns the IDs of at most two stored, shared, deleted or withdrawn posts.
func (tx Tx) postIDsWithPrefix(prefix string) ([]string, error) {
	return tx.Texts(`SELECT id FROM post WHERE id >= ?1 AND id < ?2
		UNION SELECT id FROM post WHERE message_id >= ?1 AND message_id < ?2
		UNION SELECT p.id FROM room_copy AS c CROSS JOIN post AS p ON p.room = c.room AND p.key = c.post AND p.own WHERE c.message_id >= ?1 AND c.message_id < ?2
		UNION SELECT post_id FROM room_shared WHERE post_id >= ?1 AND post_id < ?2
		UNION SELECT id FROM room_deleted_post WHERE id >= ?1 AND id < ?2
		UNION SELECT id FROM room_deleted_post WHERE message_id >= ?1 AND message_id < ?2
		UNION SELECT post_id FROM room_withdrawal WHERE post_id >= ?1 AND post_id < ?2 AND +applied
		UNION SELECT post_id FROM room_withdrawn_message CROSS JOIN room_withdrawal ON seq = withdrawal WHERE message_id >= ?1 AND message_id < ?2 LIMIT 2`,
		prefix, prefix+"~")
}

// trace has only the post's ID if nothing is stored of it.
func (tx Tx) trace(postID string) (Trace, error) {
	t := Trace{PostID: postID}
	p, found, err := tx.Store.Post(postID)
	if err != nil || found {
		t.RoomID, t.Author, t.ref, t.record, t.writtenAt, t.roster = p.Room, p.Author, postRef{p.Author, p.Key}, p, p.WrittenAt, p.Roster
		return t, err
	}
	// Each source knows more of the post than the one before it.
	if _, err := tx.Row("SELECT room, author, key, at, sender FROM room_withdrawal WHERE post_id = ? AND +applied ORDER BY +role = ?, +seq", []any{postID, asSharer},
		&t.RoomID, &t.Author, &t.ref.Post, &t.writtenAt, &t.WithdrawnBy); err != nil {
		return t, err
	}
	if _, err := tx.Row("SELECT room, author, key, written_at, roster, NOT left_here FROM room_deleted_post WHERE id = ?", []any{postID},
		&t.RoomID, &t.Author, &t.ref.Post, &t.writtenAt, &t.roster, &t.neverLeft); err != nil {
		return t, err
	}
	var hasText bool
	_, err = tx.Row("SELECT room, author, key, written_at, sharer, length(sealed) > 0 FROM room_shared WHERE post_id = ?", []any{postID},
		&t.RoomID, &t.Author, &t.ref.Post, &t.writtenAt, &t.SharedBy, &hasText)
	if t.ref.Author = t.Author; hasText { // another sharer may have withdrawn its own copy
		t.WithdrawnBy = ""
	}
	return t, err
}

package post

import (
	"cmp"
	"context"
	"math"
)

// EntryKind says what an [Entry] is. The values are stored and printed, so none may change.
type EntryKind string

// The kinds of entries.
const (
	EntryPost    EntryKind = "post"
	EntryJoined  EntryKind = "joined"
	EntryLeft    EntryKind = "left"
	EntryRemoved EntryKind = "removed"
	EntryGone    EntryKind = "gone"  // a roster has shown that the member left or was removed
	EntryOwner   EntryKind = "owner" // the member has become the owner
)

// Place orders the entries of a room. Members whose clocks are right give their posts the
// same order.
type Place struct {
	Millis int64  // Unix milliseconds
	Member string // ACE ID
	Seq    int64  // rises in the order in which this identity has learnt of the entries
}

// The places before and after all entries.
var (
	FirstPlace = Place{Millis: math.MinInt64}
	LastPlace  = Place{Millis: math.MaxInt64}
)

// Entry is a post or another event in the timeline of a room.
type Entry struct {
	Place    Place
	RoomID   string
	Kind     EntryKind
	Member   string // the author of a post, or the member whom the entry is about
	At       int64  // Unix seconds
	Position int64  // of a post in the mailbox index
	// Ref and Detail depend on the kind. They are not encrypted.
	Ref, Detail string
}

// Span selects the entries of a room between two places, which it excludes.
type Span struct {
	RoomID        string
	After, Before Place
	NewestFirst   bool
	Limit         int   // 0 is no limit
	PostsOnly     bool  // no entries of other kinds
	WithShared    bool  // with PostsOnly: also the shared posts
	Since         int64 // only the posts that have arrived since then, and the other entries since then
	// Folder is "trash" for only the posts there, and "all" to include them. Any other value omits them.
	Folder string
}

const (
	entryColumns = "e.at, e.member, e.seq, e.room, e.kind, e.ref, e.detail"
	selectSpan   = "SELECT " + entryColumns + `, coalesce(m.position, 0) FROM room_entry AS e LEFT JOIN mail AS m ON m.source = e.source
		WHERE e.room = ? AND (e.at, e.member, e.seq) > (?, ?, ?) AND (e.at, e.member, e.seq) < (?, ?, ?)
		AND (e.source IS NOT NULL OR NOT ? OR ? AND e.kind = 'shared_post')
		AND coalesce(m.at, (SELECT nullif(received_at, 0) FROM room_shared WHERE entry = e.seq), e.at / 1000) >= ? AND (? OR (m.folder IS 'trash') = ?) ORDER BY `
	selectOldestFirst = selectSpan + "e.at, e.member, e.seq LIMIT ?"
	selectNewestFirst = selectSpan + "e.at DESC, e.member DESC, e.seq DESC LIMIT ?"
)

func (tx Tx) entries(query string, args ...any) (list []Entry, err error) {
	var e Entry
	var kind string
	err = tx.Rows(query, args, func() error {
		e.Kind, e.Member, e.At = EntryKind(kind), e.Place.Member, e.Place.Millis/1000
		list = append(list, e)
		return nil
	}, &e.Place.Millis, &e.Place.Member, &e.Place.Seq, &e.RoomID, &kind, &e.Ref, &e.Detail, &e.Position)
	return list, err
}

// Entries returns the entries of a span. Its cost does not depend on the length of the timeline.
func (r Posts) Entries(ctx context.Context, s Span) (list []Entry, err error) {
	query := selectOldestFirst
	if s.NewestFirst {
		query = selectNewestFirst
	}
	err = r.view(ctx, func(tx Tx) error {
		list, err = tx.entries(query, s.RoomID, s.After.Millis, s.After.Member, s.After.Seq, s.Before.Millis, s.Before.Member, s.Before.Seq,
			s.PostsOnly, s.WithShared, s.Since, s.Folder == "all", s.Folder == "trash", int64(cmp.Or(s.Limit, -1)))
		return err
	})
	return list, err
}

// LastSeq returns a number that is below the Seq of all later entries.
func (r Posts) LastSeq(ctx context.Context) (seq int64, err error) {
	err = r.view(ctx, func(tx Tx) error {
		_, err := tx.Row("SELECT coalesce(max(seq), 0) FROM room_entry", nil, &seq)
		return err
	})
	return seq, err
}

// Changes returns the entries of all rooms that are no posts and have a higher Seq, in the
// order in which this identity has learnt of them. Shared posts are not news, so it omits them.
func (r Posts) Changes(ctx context.Context, after int64) (list []Entry, err error) {
	err = r.view(ctx, func(tx Tx) error {
		list, err = tx.entries("SELECT "+entryColumns+", 0 FROM room_entry AS e INDEXED BY room_entry_news WHERE kind <> 'post' AND +kind <> 'shared_post' AND seq > ? ORDER BY seq", after)
		return err
	})
	return list, err
}

// PlaceOf returns the place of the post at a position of the mailbox index. It reports false
// for another message.
func (r Posts) PlaceOf(ctx context.Context, position int64) (p Place, found bool, err error) {
	err = r.view(ctx, func(tx Tx) error {
		found, err = tx.Row(`SELECT e.at, e.member, e.seq FROM mail AS m CROSS JOIN room_entry AS e ON e.source = m.source
			WHERE m.folder IN ('inbox', 'archive', 'trash') AND m.position = ?`, []any{position}, &p.Millis, &p.Member, &p.Seq)
		return err
	})
	return p, found, err
}

// FirstUnseen returns the place of the first post in the inbox that no person has seen. It
// reads no post that arrived before the oldest such one.
func (r Posts) FirstUnseen(ctx context.Context, roomID string) (p Place, found bool, err error) {
	err = r.view(ctx, func(tx Tx) error {
		found, err = tx.Row(`SELECT e.at, e.member, e.seq FROM room_entry AS e WHERE e.source IN (
			SELECT source FROM mail WHERE peer = ?1 AND thread_id = '' AND folder = 'inbox' AND +source > 0 AND NOT seen ORDER BY position DESC
			LIMIT coalesce((SELECT unread FROM conversation WHERE peer = ?1 AND thread_id = '' AND folder = 'inbox'), 0))
			ORDER BY e.at, e.member, e.seq LIMIT 1`, []any{Address(roomID)}, &p.Millis, &p.Member, &p.Seq)
		return err
	})
	return p, found, err
}

// Attention says how a room asks for the user's attention.
type Attention struct {
	Unseen int64 // the posts outside the trash that no person has seen
	Muted  bool  // only mentions and answers notify
}

// Attention returns the unread count of a room, and whether it is muted. It reads no post.
func (r Posts) Attention(ctx context.Context, roomID string) (a Attention, err error) {
	err = r.view(ctx, func(tx Tx) error {
		_, err := tx.Row(`SELECT (SELECT coalesce(sum(unread), 0) FROM conversation WHERE peer = ? AND thread_id = '' AND folder <> 'trash'),
			EXISTS (SELECT 1 FROM room_muted WHERE room = ?)`, []any{Address(roomID), roomID}, &a.Unseen, &a.Muted)
		return err
	})
	return a, err
}

// Mute lets only the mentions and answers in a room notify the user. It does not change which
// posts wake agents.
func (r Posts) Mute(ctx context.Context, roomID string) error {
	return r.update(ctx, func(tx Tx) error {
		return tx.Run("INSERT OR IGNORE INTO room_muted SELECT id FROM room WHERE id = ?", roomID)
	})
}

// Unmute reverts [Posts.Mute].
func (r Posts) Unmute(ctx context.Context, roomID string) error {
	return r.update(ctx, func(tx Tx) error { return tx.Run("DELETE FROM room_muted WHERE room = ?", roomID) })
}

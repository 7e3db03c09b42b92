package rooms

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Cursor is a place in the timeline of a room. It is opaque and safe in a URL, and it stays
// valid if its entry is deleted.
type Cursor string

// The two ends of every timeline.
const (
	Oldest Cursor = "oldest"
	Newest Cursor = "newest"
)

const aceIDPrefix = "ace:sha256:"

func cursorAt(p room.Place) Cursor {
	return Cursor(fmt.Sprintf("%d_%d_%s", p.Millis, p.Seq, strings.TrimPrefix(p.Member, aceIDPrefix)))
}

// place reads a cursor. Code: invalid_argument.
func (c Cursor) place() (p room.Place, err error) {
	switch c {
	case Oldest:
		return room.FirstPlace, nil
	case Newest:
		return room.LastPlace, nil
	}
	parts := append(strings.SplitN(string(c), "_", 3), "", "")
	p.Millis, _ = strconv.ParseInt(parts[0], 10, 64) // the comparison below finds an error
	p.Seq, _ = strconv.ParseInt(parts[1], 10, 64)
	if parts[2] != "" {
		p.Member = aceIDPrefix + parts[2]
	}
	if cursorAt(p) != c {
		return p, fault.New(fault.InvalidArgument, "%.80q is not a cursor of a room's timeline", string(c))
	}
	return p, nil
}

// Entry is a post or another event in the timeline of a room.
type Entry struct {
	Cursor Cursor
	Kind   room.EntryKind
	At     int64 // Unix seconds; for a post, when it was written
	Room   mailbox.Room
	Post   mailbox.Message // only of a post
	// Member is whom an entry of another kind is about. Own is set for this identity.
	Member mailbox.Peer
	// MemberName is its name in the room, such as team/bob. The member chose the second part.
	MemberName  string
	Ref, Detail string // see [room.Entry]
	Details     Details

	readAt int64 // when the entry was read, which decides whether posts may still come
}

// IsPost reports whether e is a post.
func (e Entry) IsPost() bool { return e.Kind == room.EntryPost }

// Sentence describes an entry that is no post. Every front end uses it. The result is sanitised.
func (e Entry) Sentence() string {
	sentence := func(own, other string) string {
		if !e.Member.Own {
			own = other
		}
		return termtext.Line(strings.NewReplacer("MEMBER", e.MemberName, "ROOM", e.Room.Name).Replace(own))
	}
	if a, is := e.absence(); is {
		return view.AbsenceInRoom(e.readAt, a)
	}
	switch e.Kind {
	case room.EntryJoined:
		return sentence("You have joined ROOM.", "MEMBER has joined.")
	case room.EntryLeft:
		return sentence("You have left ROOM.", "MEMBER has left.")
	case room.EntryRemoved:
		return sentence("You were removed from ROOM. You keep its posts.", "MEMBER was removed.")
	case room.EntryGone:
		return sentence("You are no longer a member of ROOM.", "MEMBER is no longer a member.")
	case room.EntryOwner:
		return sentence("You now own ROOM.", "MEMBER now owns ROOM.")
	}
	return termtext.Line(e.withdrawOrShareSentence())
}

// Query asks for the newest entries of a timeline, or for the oldest if After is set.
type Query struct {
	Before, After Cursor // the limits, which are excluded; "" is none
	Limit         int    // 0: all
	PostsOnly     bool
	WithShared    bool           // with PostsOnly: also the shared posts
	Since         int64          // only what has arrived since then
	Folder        mailbox.Folder // Trash selects the posts there, and All includes them; any other value omits them
}

// Page is a part of a timeline.
type Page struct {
	Entries      []Entry          // oldest first
	Older, Newer bool             // the timeline continues on that side
	End          mailbox.Position // for [Service.Unseen]
}

// Timeline returns the posts of a room in the order of writing, with the changes of its
// membership between them. An answer follows its question. The cost depends only on the size
// of the page. Code: invalid_argument for a malformed cursor.
func (r Service) Timeline(ctx context.Context, roomID string, q Query) (p Page, err error) {
	after, err := cmp.Or(q.After, Oldest).place()
	before, err2 := cmp.Or(q.Before, Newest).place()
	end, err3 := r.s.Mailbox().End(ctx)
	if err := cmp.Or(err, err2, err3); err != nil {
		return p, err
	}
	span := room.Span{RoomID: roomID, After: after, Before: before, NewestFirst: q.After == "", PostsOnly: q.PostsOnly, WithShared: q.WithShared, Since: q.Since, Folder: string(q.Folder)}
	list, more, err := r.take(ctx, span, cmp.Or(max(q.Limit, 0), -1))
	if err != nil {
		return p, err
	}
	p = Page{Older: after != room.FirstPlace || more && span.NewestFirst, Newer: before != room.LastPlace || more && !span.NewestFirst, End: end}
	p.Entries, err = r.entriesOf(ctx, list)
	return p, err
}

// take returns the first n entries of a span, or all if n is negative. They are oldest first.
func (r Service) take(ctx context.Context, s room.Span, n int) (list []room.Entry, more bool, err error) {
	s.Limit = n + 1
	list, err = r.s.Rooms().Entries(ctx, s)
	if more = n >= 0 && len(list) > n; more {
		list = list[:n]
	}
	if s.NewestFirst {
		slices.Reverse(list)
	}
	return list, more, err
}

// WindowQuery asks for consecutive entries of a timeline.
type WindowQuery struct {
	From, To      Cursor // every entry in this range is returned
	Before, After int    // and at most this many on each side
	Folder        mailbox.Folder
}

// Window is [Service.Timeline] for a reader that scrolls in both directions.
func (r Service) Window(ctx context.Context, roomID string, q WindowQuery) (p Page, err error) {
	from, err := q.From.place()
	to, err2 := q.To.place()
	end, err3 := r.s.Mailbox().End(ctx)
	if err := cmp.Or(err, err2, err3); err != nil {
		return p, err
	}
	span := func(after, before room.Place) room.Span {
		return room.Span{RoomID: roomID, After: after, Before: before, Folder: string(q.Folder)}
	}
	above, inside, below := span(room.FirstPlace, from), span(from, to), span(to, room.LastPlace)
	above.NewestFirst = true
	inside.After.Seq--
	inside.Before.Seq++
	older, hasOlder, err := r.take(ctx, above, max(q.Before, 0))
	middle, _, err2 := r.take(ctx, inside, -1)
	newer, hasNewer, err3 := r.take(ctx, below, max(q.After, 0))
	if err := cmp.Or(err, err2, err3); err != nil {
		return p, err
	}
	p = Page{Older: hasOlder, Newer: hasNewer, End: end}
	p.Entries, err = r.entriesOf(ctx, slices.Concat(older, middle, newer))
	return p, err
}

// entriesOf reads the posts and the names of stored entries. It omits what was deleted meanwhile.
func (r Service) entriesOf(ctx context.Context, list []room.Entry) (entries []Entry, err error) {
	var positions []mailbox.Position
	for _, stored := range list {
		if stored.Kind == room.EntryPost {
			positions = append(positions, mailbox.Position(stored.Position))
		}
	}
	posts, err := r.s.Mailbox().At(ctx, positions)
	if err != nil {
		return nil, err
	}
	var in room.Room
	for _, stored := range list {
		if m, found := posts[mailbox.Position(stored.Position)]; found {
			entries = append(entries, Entry{Cursor: cursorAt(stored.Place), Kind: room.EntryPost, At: m.ShownAt(), Room: m.Room, Post: m})
		}
		if stored.Kind == room.EntryPost {
			continue
		}
		if in.ID != stored.RoomID {
			if in, _, err = r.s.Rooms().Find(ctx, stored.RoomID); err != nil {
				return nil, err
			}
		}
		e, err := r.entryOf(ctx, in, stored)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// entryOf completes a stored entry that is no post.
func (r Service) entryOf(ctx context.Context, in room.Room, stored room.Entry) (e Entry, err error) {
	e = Entry{Cursor: cursorAt(stored.Place), Kind: stored.Kind, At: stored.At, Room: mailbox.Room{ID: in.ID, Name: in.Name}, Ref: stored.Ref, Detail: stored.Detail, readAt: r.s.Now()}
	e.Member, err = r.s.Mailbox().MemberNames(ctx, in.ID, stored.Member)
	e.Member.Own, e.MemberName = stored.Member == r.s.ACEID(), r.NameOf(ctx, in, stored.Member)
	if err == nil {
		e.Details, err = r.detailsOf(ctx, in, stored)
	}
	return e, err
}

// CursorOf returns the cursor of a post, or "" for another message.
func (r Service) CursorOf(ctx context.Context, position mailbox.Position) (Cursor, error) {
	return optionalCursor(r.s.Rooms().PlaceOf(ctx, int64(position)))
}

// FirstUnseen returns the cursor of a room's first unseen post in the inbox, or "".
func (r Service) FirstUnseen(ctx context.Context, roomID string) (Cursor, error) {
	return optionalCursor(r.s.Rooms().FirstUnseen(ctx, roomID))
}

func optionalCursor(p room.Place, found bool, err error) (Cursor, error) {
	if err != nil || !found {
		return "", err
	}
	return cursorAt(p), nil
}

// Unseen says what reading the newest page of a room does to its unseen posts. Those that the
// page omits are either backlog, which is marked as seen with the page, or late. A late post has
// arrived after a post on the page, and stays unseen.
type Unseen struct {
	Backlog, Late int
	LateSince     int64  // as [Query.Since], it selects all late posts
	LateAfter     Cursor // as [Query.After], it starts a page at the late post that arrived first

	seen mailbox.Selection
}

// Unseen classifies the unseen posts that had arrived when the newest page of a room was read.
func (r Service) Unseen(ctx context.Context, roomID string, p Page) (u Unseen, err error) {
	backlogEnd, shown := p.End, map[mailbox.Position]bool{}
	for _, e := range p.Entries {
		if !e.IsPost() {
			continue
		}
		// An own post counts only at the top, because it can be written before a backlog is fetched.
		if !e.Post.Outgoing || len(shown) == 0 {
			backlogEnd = min(backlogEnd, e.Post.Position)
		}
		shown[e.Post.Position] = true
	}
	rows, err := r.s.Mailbox().Unseen(ctx, mailbox.Key{Peer: room.Address(roomID)})
	firstLate := int64(p.End)
	for _, row := range rows {
		switch position := mailbox.Position(row.Position); {
		case position > p.End:
		case shown[position] || row.Outgoing():
			u.seen.Messages = append(u.seen.Messages, position)
		case position <= backlogEnd:
			u.Backlog++
			u.seen.Messages = append(u.seen.Messages, position)
		default:
			u.Late++
			u.LateSince, firstLate = min(cmp.Or(u.LateSince, row.At), row.At), min(firstLate, row.Position)
		}
	}
	if err != nil || u.Late == 0 {
		return u, err
	}
	place, _, err := r.s.Rooms().PlaceOf(ctx, firstLate)
	place.Seq--
	u.LateAfter = cursorAt(place)
	return u, err
}

// MarkSeen records that a person has seen a page and its backlog. The posts are not marked as
// handled, so agents still get them.
func (r Service) MarkSeen(ctx context.Context, u Unseen) error {
	_, err := r.s.Mailbox().MarkSeen(ctx, u.seen)
	return err
}

// SetMuted mutes a room, so that only mentions and answers notify, or reverts that.
func (r Service) SetMuted(ctx context.Context, in room.Room, muted bool) (view.RoomSummary, error) {
	set := r.s.Rooms().Unmute
	if muted {
		set = r.s.Rooms().Mute
	}
	err := set(ctx, in.ID)
	return r.Summarize(ctx, in), err
}

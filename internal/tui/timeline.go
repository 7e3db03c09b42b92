package tui

import (
	"cmp"
	"context"
	"hash/fnv"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// The reader addresses what it shows by mailbox position. This file translates between those
// positions and the timeline of a room.

// window is the loaded part of a conversation, in the order of reading.
type window struct {
	items        []shownMessage // without their content
	older, newer bool
}

func windowOf(found mailbox.Window) window {
	w := window{older: found.Older, newer: found.Newer}
	for _, msg := range found.InOrderOfWriting() {
		w.items = append(w.items, shownMessage{Message: msg})
	}
	return w
}

// messages returns the items that are in the mailbox.
func (w window) messages() (list []mailbox.Message) {
	for _, item := range w.items {
		if item.event == nil {
			list = append(list, item.Message)
		}
	}
	return list
}

// load reads the window that r asks for.
func (c conversation) load(ctx context.Context, s *app.Session, r readRequest) (w window, err error) {
	q := r.window
	if q.Conversation = c.Key; c.Folder == mailbox.Trash {
		q.Folder = mailbox.Trash
	}
	if !c.isRoom() {
		found, err := s.Mailbox().Window(ctx, q)
		return windowOf(found), err
	}
	from, errFrom := r.placeOf(ctx, s, q.From)
	to, errTo := r.placeOf(ctx, s, q.To)
	if err := cmp.Or(errFrom, errTo); err != nil {
		return w, err
	}
	found, err := rooms.Of(s).Window(ctx, c.Key.RoomID(), rooms.WindowQuery{From: from, To: to, Before: q.Before, After: q.After, Folder: q.Folder})
	for _, e := range found.Entries {
		item := shownMessage{Message: e.Post, place: e.Cursor}
		if !e.IsPost() {
			item.Position, item.event = eventPosition(e.Cursor), &e
		}
		w.items = append(w.items, item)
	}
	w.older, w.newer = found.Older, found.Newer
	return w, err
}

// eventPosition returns a stable position for an entry that is not in the mailbox. It is
// negative, so no message has it.
func eventPosition(place rooms.Cursor) mailbox.Position {
	h := fnv.New64a()
	h.Write([]byte(place))
	return mailbox.Oldest - 1 - mailbox.Position(h.Sum64()>>2)
}

// placeOf returns the place of a position in a room's timeline. The previous page also knows
// the places of events and of posts that were deleted since.
func (r readRequest) placeOf(ctx context.Context, s *app.Session, at mailbox.Position) (rooms.Cursor, error) {
	switch at {
	case mailbox.Oldest:
		return rooms.Oldest, nil
	case mailbox.Newest:
		return rooms.Newest, nil
	case eventPosition(r.anchor):
		return r.anchor, nil
	}
	for _, item := range r.previous.messages {
		if item.Position == at {
			return item.place, nil
		}
	}
	place, err := rooms.Of(s).CursorOf(ctx, at)
	return cmp.Or(place, rooms.Newest), err
}

// startOfUnseen returns the position of an unseen message, or that of one that arrived later and
// stands before it.
func (w window) startOfUnseen(first mailbox.Position) mailbox.Position {
	for _, item := range w.items {
		if item.Unseen && item.Position >= first {
			return item.Position
		}
	}
	return first
}

// firstUnseen returns the position of the first unseen message, or 0. That of a room is the
// first in the order of reading, and any other the first that arrived.
func (c conversation) firstUnseen(ctx context.Context, s *app.Session) (mailbox.Position, error) {
	folder := cmp.Or(c.Folder, mailbox.Inbox)
	if !c.isRoom() || folder != mailbox.Inbox {
		return s.Mailbox().FirstUnseen(ctx, c.Key, folder)
	}
	place, err := rooms.Of(s).FirstUnseen(ctx, c.Key.RoomID())
	if place == "" {
		return 0, err
	}
	found, err := rooms.Of(s).Window(ctx, c.Key.RoomID(), rooms.WindowQuery{From: place, To: place})
	if len(found.Entries) == 0 {
		return 0, err
	}
	return found.Entries[0].Post.Position, err
}

// eventDoc shows an entry of a timeline that is not in the mailbox.
func eventDoc(e rooms.Entry, now time.Time) *draw.Doc {
	if e.IsShared() { // as written, so that it looks unlike a post of its author
		return draw.Paragraph(theme.Muted, "· "+minuteOf(e.At, now)+"  "+e.SharedHeading()).Quote(theme.Muted, draw.Paragraph(theme.Content, e.SharedText()))
	}
	return draw.Paragraph(theme.Muted, "· "+minuteOf(e.At, now)+"  "+e.Sentence())
}

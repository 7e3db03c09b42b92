package mailbox

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
)

// Positions that lie at or beyond the ends of every conversation.
const (
	Oldest Position = -1
	Newest Position = math.MaxInt64 - 1
)

// marginBytes is the amount of text at which a margin of a window ends early.
const marginBytes = 256 << 10

// WindowQuery asks for consecutive messages of one conversation.
type WindowQuery struct {
	Conversation  Key
	Folder        Folder   // "": Inbox and Archive
	From, To      Position // every message in this range is returned
	Before, After int      // and at most this many on each side
}

// Window is a part of a conversation.
type Window struct {
	Messages     []Message // oldest first
	Older, Newer bool      // the conversation continues on that side
}

// Window returns a part of a conversation. Its cost does not depend on the length of
// the conversation.
func (b *Mailbox) Window(ctx context.Context, q WindowQuery) (w Window, err error) {
	err = b.store.View(ctx, func(tx *store.Tx) error {
		var before, inside, after []store.Mail
		for _, folder := range (Filter{Folder: q.Folder}).folders() {
			below := func(end Position, limit int) store.MailRange {
				r := batchOf(q.Conversation, folder, int64(end))
				r.Limit = limit
				return r
			}
			x, errBefore := tx.Mail(below(q.From, q.Before+1))
			y, errInside := tx.MailFrom(below(q.To+1, math.MaxInt32), int64(q.From))
			z, errAfter := tx.MailFrom(below(Newest, q.After+1), int64(q.To+1))
			if err := cmp.Or(errBefore, errInside, errAfter); err != nil {
				return err
			}
			before, inside, after = append(before, x...), append(inside, y...), append(after, z...)
		}
		slices.SortFunc(before, func(x, y store.Mail) int { return cmp.Compare(y.Position, x.Position) })
		slices.SortFunc(after, func(x, y store.Mail) int { return cmp.Compare(x.Position, y.Position) })
		older, errBefore := b.readMargin(tx, before, q.Before)
		middle, errInside := b.readAll(tx, inside, matcher{})
		newer, errAfter := b.readMargin(tx, after, q.After)
		w = Window{slices.Concat(older, middle, newer), len(older) < len(before), len(newer) < len(after)}
		return cmp.Or(errBefore, errInside, errAfter)
	})
	slices.SortFunc(w.Messages, func(x, y Message) int { return cmp.Compare(x.Position, y.Position) })
	return w, err
}

// readMargin returns the messages of the first n rows, or fewer if they are long.
func (b *Mailbox) readMargin(tx *store.Tx, rows []store.Mail, n int) (list []Message, err error) {
	for i, size := 0, 0; i < min(n, len(rows)) && size < marginBytes; i++ {
		if list, err = b.read(tx, list, rows[i], matcher{}); err != nil {
			return nil, err
		}
		size += len(list[len(list)-1].Text())
	}
	return list, nil
}

// FirstUnseen returns the position of a conversation's oldest unseen message in a
// folder, or 0.
func (b *Mailbox) FirstUnseen(ctx context.Context, k Key, folder Folder) (Position, error) {
	var position int64
	err := b.store.View(ctx, func(tx *store.Tx) (err error) {
		position, err = tx.FirstUnreadMail(k.Peer, k.ThreadID, string(folder))
		return err
	})
	return Position(position), err
}

package mailbox

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
)

const (
	defaultPageSize = 50
	// batchSize bounds the rows of one transaction. Short transactions bound memory,
	// let other writers in, and do not keep the write-ahead log from being truncated.
	batchSize = 128
)

// before returns the exclusive upper bound of the positions that q covers.
func (q Query) before() int64 { return cmp.Or(int64(q.Cursor), math.MaxInt64) }

func (q Query) pageSize() int { return cmp.Or(max(q.Limit, 0), defaultPageSize) }

// Messages returns one page of messages of both directions, newest first.
func (b *Mailbox) Messages(ctx context.Context, q Query) (p Page, err error) {
	size := q.pageSize()
	q.Limit = size + 1 // the extra message shows whether there is another page
	err = b.Search(ctx, q, func(m Message) error {
		p.Messages = append(p.Messages, m)
		return nil
	})
	if len(p.Messages) > size {
		p.Messages, p.Next = p.Messages[:size], p.Messages[size-1].Position
	}
	return p, err
}

// First returns the first result of [Mailbox.Search], and whether there is one. It reads no
// message beyond that one, so it suits polling.
func (b *Mailbox) First(ctx context.Context, q Query) (first Message, found bool, err error) {
	q.Limit = 1
	err = b.Search(ctx, q, func(m Message) error {
		first = m
		found = true
		return nil
	})
	return first, found, err
}

// Search calls hit for each matching message, in the order of q, while it scans. It
// stops at q.Limit, when ctx ends or when hit fails. No transaction is open during
// a call of hit.
func (b *Mailbox) Search(ctx context.Context, q Query, hit func(Message) error) error {
	s := newScan(q)
	for !s.done {
		var batch []Message
		err := b.store.View(ctx, func(tx *store.Tx) (err error) {
			batch, err = b.scanBatch(tx, &s)
			return err
		})
		if err != nil {
			return err
		}

		if err := report(ctx, batch, hit); err != nil {
			return err
		}
	}
	return nil
}

func report(ctx context.Context, messages []Message, hit func(Message) error) error {
	for _, m := range messages {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := hit(m); err != nil {
			return err
		}
	}
	return nil
}

func batchOf(k Key, folder Folder, before int64) store.MailRange {
	return store.MailRange{Folder: string(folder), Peer: k.Peer, ThreadID: k.ThreadID, Before: before, Limit: batchSize}
}

// End returns the highest position that has been assigned.
func (b *Mailbox) End(ctx context.Context) (Position, error) {
	var end int64
	err := b.store.View(ctx, func(tx *store.Tx) (err error) {
		end, err = tx.LastMailPosition()
		return err
	})
	return Position(end), err
}

// After calls hit for each matching message above a position, oldest first. It
// returns the position to pass to the next call.
func (b *Mailbox) After(ctx context.Context, after Position, f Filter, hit func(Message) error) (Position, error) {
	match := newMatcher(f)
	elsewhere := func(row store.Mail) bool { return !slices.Contains(f.folders(), Folder(row.Folder)) }
	end, err := b.End(ctx)
	for ; err == nil && after < end; after += batchSize {
		var batch []Message
		err = b.store.View(ctx, func(tx *store.Tx) error {
			rows, err := tx.MailBetween(int64(after+1), int64(min(after+batchSize, end)))
			if err == nil {
				batch, err = b.readAll(tx, slices.DeleteFunc(rows, elsewhere), match)
			}
			return err
		})
		if err == nil {
			err = report(ctx, batch, hit)
		}
	}
	return end, err
}

package mailbox

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
)

// Change records what an action did, for [Mailbox.Undo]. Actions commit in batches;
// an action that fails returns the Change of the batches that it committed.
type Change struct{ edits []edit }

// Len returns the number of messages that the action changed.
func (c Change) Len() int { return len(c.edits) }

type edit struct {
	position      Position
	before, after marks
}

// marks is the part of an index row that the owner can change.
type marks struct {
	seen  bool
	place place
}

type place struct {
	folder    Folder
	trashedAt int64
}

// action changes the marks of a row.
type action func(row store.Mail, m *marks)

// MarkSeen records that the owner has viewed messages. They are not marked as
// handled, so handlers still get them.
func (b *Mailbox) MarkSeen(ctx context.Context, s Selection) (Change, error) {
	return b.apply(ctx, s, (*store.Tx).UnseenMail, func(_ store.Mail, m *marks) { m.seen = true })
}

// MarkUnseen makes received messages unseen again.
func (b *Mailbox) MarkUnseen(ctx context.Context, s Selection) (Change, error) {
	return b.apply(ctx, s, (*store.Tx).Mail, func(row store.Mail, m *marks) { m.seen = m.seen && row.Outgoing() })
}

// Archive moves messages to the archive.
func (b *Mailbox) Archive(ctx context.Context, s Selection) (Change, error) {
	return b.move(ctx, s, place{folder: Archive})
}

// Trash moves messages to the trash, where upkeep deletes them after 30 days.
func (b *Mailbox) Trash(ctx context.Context, s Selection) (Change, error) {
	return b.move(ctx, s, place{Trash, b.now()})
}

// Restore moves messages back to the inbox.
func (b *Mailbox) Restore(ctx context.Context, s Selection) (Change, error) {
	return b.move(ctx, s, place{folder: Inbox})
}

func (b *Mailbox) move(ctx context.Context, s Selection, to place) (Change, error) {
	return b.apply(ctx, s, (*store.Tx).Mail, func(row store.Mail, m *marks) {
		if m.place.folder != to.folder {
			m.place, m.seen = to, m.seen || row.Outgoing()
		}
	})
}

// Undo reverts an action. It skips messages that have since been deleted or moved,
// and leaves a seen mark that has been changed again.
func (b *Mailbox) Undo(ctx context.Context, c Change) error {
	var s Selection
	edits := make(map[Position]edit, len(c.edits))
	for _, e := range c.edits {
		s.Messages, edits[e.position] = append(s.Messages, e.position), e
	}
	_, err := b.apply(ctx, s, (*store.Tx).Mail, func(row store.Mail, m *marks) {
		e := edits[Position(row.Position)]
		if m.place == e.after.place {
			m.place = e.before.place
			if m.seen == e.after.seen {
				m.seen = e.before.seen
			}
		}
	})
	return err
}

func (b *Mailbox) apply(ctx context.Context, s Selection, list lister, act action) (c Change, err error) {
	positions, err := b.positions(ctx, s, list)
	if err != nil {
		return c, err
	}
	for batch := range slices.Chunk(positions, batchSize) {
		var edits []edit
		err := b.store.Update(ctx, func(tx *store.Tx) (err error) {
			edits, err = applyBatch(tx, batch, act)
			return err
		})
		if err != nil {
			return c, err
		}
		c.edits = append(c.edits, edits...)
	}
	return c, nil
}

func applyBatch(tx *store.Tx, positions []Position, act action) (edits []edit, err error) {
	for _, position := range positions {
		rows, err := tx.MailBetween(int64(position), int64(position))
		if err != nil {
			return nil, err
		}
		if len(rows) == 0 {
			continue // deleted since it was listed
		}
		row := rows[0]
		before := marks{row.Seen, place{Folder(row.Folder), row.TrashedAt}}
		after := before
		act(row, &after)
		if after == before {
			continue
		}
		row.Seen, row.Folder, row.TrashedAt = after.seen, string(after.place.folder), after.place.trashedAt
		if err := tx.SaveMail(row); err != nil {
			return nil, err
		}
		edits = append(edits, edit{position, before, after})
	}
	return edits, nil
}

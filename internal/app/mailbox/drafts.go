package mailbox

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// maxDraftBytes is larger than any message, so a text that is too long to send can
// still be saved and shortened.
const maxDraftBytes = 1 << 20

// SaveDraft encrypts a draft and commits it to disk. An empty text deletes it.
func (b *Mailbox) SaveDraft(ctx context.Context, d Draft) error {
	if len(d.Text) > maxDraftBytes {
		return fault.New(fault.InvalidArgument, "the draft has %d bytes; shorten it to at most %d", len(d.Text), maxDraftBytes)
	}
	return b.store.Update(ctx, func(tx *store.Tx) error {
		return tx.SaveDraft(store.Draft{
			Peer:        d.Key.Peer,
			ThreadID:    d.Key.ThreadID,
			UpdatedAt:   b.now(),
			Text:        []byte(d.Text),
			AnswersID:   d.AnswersID,
			AnswersPeer: d.AnswersPeer,
		})
	})
}

// LoadDraft returns the draft of a conversation. Its text is "" if there is none.
func (b *Mailbox) LoadDraft(ctx context.Context, k Key) (d Draft, err error) {
	err = b.store.View(ctx, func(tx *store.Tx) error {
		stored, err := tx.Draft(k.Peer, k.ThreadID)
		d = draftOf(stored)
		return err
	})
	return d, err
}

// Drafts returns all drafts, most recently saved first.
func (b *Mailbox) Drafts(ctx context.Context) (list []Draft, err error) {
	err = b.store.View(ctx, func(tx *store.Tx) error {
		stored, err := tx.Drafts()
		for _, d := range stored {
			list = append(list, draftOf(d))
		}
		return err
	})
	return list, err
}

func draftOf(d store.Draft) Draft {
	return Draft{
		Key:         Key{d.Peer, d.ThreadID},
		Text:        string(d.Text),
		UpdatedAt:   d.UpdatedAt,
		Damaged:     d.Damaged != nil,
		AnswersID:   d.AnswersID,
		AnswersPeer: d.AnswersPeer,
	}
}

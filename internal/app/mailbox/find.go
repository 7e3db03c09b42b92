package mailbox

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/shortid"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Find returns the message, in any folder, that matches f and whose ID or post ID starts with
// what a user has typed. It fails with invalid_argument unless there is exactly one.
func (b *Mailbox) Find(ctx context.Context, typed string, f Filter) (m Message, err error) {
	err = b.store.View(ctx, func(tx *store.Tx) (err error) {
		lookup := func(prefix string) ([]Message, error) { return b.withPrefix(tx, prefix, f) }
		m, err = shortid.Resolve(userinput.MessageID(typed), lookup, Message.idAndSender)
		return err
	})
	return m, err
}

// FindReceived is [Mailbox.Find] for a received message. from is its sender's ACE ID, its room's
// address, or "".
func (b *Mailbox) FindReceived(ctx context.Context, typed, from string) (Message, error) {
	return b.Find(ctx, typed, Filter{Received: true, Peer: from})
}

// ReadReceived is [Mailbox.FindReceived] for a caller that needs the body. It fails with
// storage_failed and [store.ErrDamaged] if the body is damaged.
func (b *Mailbox) ReadReceived(ctx context.Context, typed, from string) (Message, error) {
	m, err := b.FindReceived(ctx, typed, from)
	if err != nil {
		return Message{}, err
	}
	if m.Damaged {
		return Message{}, fault.Wrapf(fault.StorageFailed, store.ErrDamaged, "message %s", m.MessageID)
	}
	return m, nil
}

// withPrefix returns at most two messages that match f and have an ID that starts with prefix.
func (b *Mailbox) withPrefix(tx *store.Tx, prefix string, f Filter) ([]Message, error) {
	rows, err := tx.MailWithPrefix(prefix)
	if err != nil {
		return nil, err
	}

	var found []Message
	for _, row := range rows {
		match := newMatcher(f)
		isOwnPost := row.Outgoing() && row.RoomID() != ""
		if isOwnPost && f.Sent {
			match.Peer = "" // the caller may name the recipient of one copy
		}

		found, err = b.read(tx, found, row, match)
		if err != nil {
			return nil, err
		}
		if len(found) == 2 {
			break
		}
	}
	return found, nil
}

func (m Message) idAndSender() (id, sender string) {
	if m.Outgoing {
		return m.MessageID, "you"
	}
	return m.MessageID, m.Peer.ID
}

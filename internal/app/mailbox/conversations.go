package mailbox

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Conversations returns one page of the conversations in q.Filter.Folder that have
// a matching message there. Without further conditions, its cost depends only on
// the size of the page.
func (b *Mailbox) Conversations(ctx context.Context, q Query) (p ConversationPage, err error) {
	if q.Filter.Folder = cmp.Or(q.Filter.Folder, Inbox); q.Filter.Folder == All {
		return p, fault.New(fault.InvalidArgument, "conversations are listed by folder: choose inbox, archive or trash")
	}
	size := q.pageSize()
	for {
		batch, err := b.conversationBatch(ctx, q, min(size, batchSize)+1)
		if err != nil {
			return p, err
		}
		for _, c := range batch.Conversations {
			ok, err := b.hasMatch(ctx, c, q.Filter)
			switch {
			case err != nil:
				return p, err
			case ok && len(p.Conversations) == size:
				p.Next = p.Conversations[size-1].Last.Position
				return p, nil
			case ok:
				p.Conversations = append(p.Conversations, c)
			}
		}
		if q.Cursor = batch.Next; q.Cursor == 0 {
			return p, nil
		}
	}
}

// conversationBatch reads the next n conversations and returns those that their
// key and totals do not rule out.
func (b *Mailbox) conversationBatch(ctx context.Context, q Query, n int) (p ConversationPage, err error) {
	err = b.store.View(ctx, func(tx *store.Tx) error {
		rows, err := tx.Conversations(string(q.Filter.Folder), q.before(), n)
		if len(rows) == n {
			p.Next = Position(rows[n-1].Newest)
		}
		for _, row := range rows {
			if q.excludes(row) {
				continue
			}
			c, err := b.readConversation(tx, row)
			if err != nil {
				return err
			}
			p.Conversations = append(p.Conversations, c)
		}
		return err
	})
	return p, err
}

func (q Query) excludes(c store.Conversation) bool {
	key := Key{c.Peer, c.ThreadID}
	if q.Conversation.Peer != "" && q.Conversation != key {
		return true
	}
	return !matcher(q.Filter).key(key) || q.Filter.Unseen && c.Unread == 0
}

func (b *Mailbox) readConversation(tx *store.Tx, c store.Conversation) (Conversation, error) {
	rows, err := tx.MailBetween(c.Newest, c.Newest)
	if err != nil {
		return Conversation{}, err
	}
	messages, err := b.readAll(tx, rows, matcher{})
	if err != nil {
		return Conversation{}, err
	}
	if len(messages) == 0 {
		return Conversation{}, fault.New(fault.StorageFailed, "the mailbox index has no message at position %d", c.Newest)
	}
	last := messages[0]
	return Conversation{
		Key: last.Key(), Peer: last.With(), Folder: last.Folder, Last: last,
		Messages: c.Messages, Unseen: c.Unread, HasDraft: c.HasDraft,
	}, nil
}

// hasMatch reports whether a message of c matches f. It reads further messages
// only if the last one does not match.
func (b *Mailbox) hasMatch(ctx context.Context, c Conversation, f Filter) (found bool, err error) {
	if match := newMatcher(f); match.header(c.Last) && match.message(c.Last) && match.state(c.Last) {
		return true, nil
	}
	err = b.Search(ctx, Query{Filter: f, Conversation: c.Key, Cursor: c.Last.Position, Limit: 1}, func(Message) error {
		found = true
		return nil
	})
	return found, err
}

// ResolveThread completes a typed thread ID from the threads in the mailbox; see
// [userinput.ThreadID].
func (b *Mailbox) ResolveThread(ctx context.Context, typed string) (id string, err error) {
	if typed == "" {
		return "", nil
	}
	err = b.store.View(ctx, func(tx *store.Tx) error {
		known, err := tx.MailThreads(userinput.Trim(typed))
		if err == nil {
			id, err = userinput.ThreadID(typed, known)
		}
		return err
	})
	return id, err
}

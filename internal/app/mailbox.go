package app

import (
	"context"

	"github.com/ace-toolkit/ace/internal/mailbox"
)

// mailbox returns the mailbox of the current endpoint.
func (s *Session) mailbox() *mailbox.Mailbox { return mailbox.New(s.Endpoint().Store(), s.Now) }

// Conversations returns one page of a folder's conversations, newest first.
func (s *Session) Conversations(ctx context.Context, q mailbox.Query) (mailbox.ConversationPage, error) {
	return s.mailbox().Conversations(ctx, q)
}

// Messages returns one page of messages of both directions, newest first.
func (s *Session) Messages(ctx context.Context, q mailbox.Query) (mailbox.Page, error) {
	return s.mailbox().Messages(ctx, q)
}

// Search calls hit for each matching message, newest first, while it scans.
func (s *Session) Search(ctx context.Context, q mailbox.Query, hit func(mailbox.Message) error) error {
	return s.mailbox().Search(ctx, q, hit)
}

// FindMessage returns the one message that matches f and whose ID starts with id.
func (s *Session) FindMessage(ctx context.Context, id string, f mailbox.Filter) (mailbox.Message, error) {
	return s.mailbox().Find(ctx, id, f)
}

// Counts returns the totals for a status bar.
func (s *Session) Counts(ctx context.Context) (mailbox.Counts, error) {
	return s.mailbox().Counts(ctx)
}

// PeerNames returns the petname and the handle of a peer.
func (s *Session) PeerNames(ctx context.Context, aceID string) (mailbox.Peer, error) {
	return s.mailbox().PeerNames(ctx, aceID)
}

// MarkSeen records that the owner has viewed messages. Handlers still get them.
func (s *Session) MarkSeen(ctx context.Context, sel mailbox.Selection) (mailbox.Change, error) {
	return s.mailbox().MarkSeen(ctx, sel)
}

// MarkUnseen makes received messages unread again.
func (s *Session) MarkUnseen(ctx context.Context, sel mailbox.Selection) (mailbox.Change, error) {
	return s.mailbox().MarkUnseen(ctx, sel)
}

// Archive moves messages to the archive.
func (s *Session) Archive(ctx context.Context, sel mailbox.Selection) (mailbox.Change, error) {
	return s.mailbox().Archive(ctx, sel)
}

// Trash moves messages to the trash, where upkeep deletes them after 30 days.
func (s *Session) Trash(ctx context.Context, sel mailbox.Selection) (mailbox.Change, error) {
	return s.mailbox().Trash(ctx, sel)
}

// Restore moves messages back to the inbox.
func (s *Session) Restore(ctx context.Context, sel mailbox.Selection) (mailbox.Change, error) {
	return s.mailbox().Restore(ctx, sel)
}

// Undo reverts a move or a change of seen marks.
func (s *Session) Undo(ctx context.Context, c mailbox.Change) error {
	return s.mailbox().Undo(ctx, c)
}

// SaveDraft encrypts a draft and commits it to disk. An empty text deletes it.
func (s *Session) SaveDraft(ctx context.Context, d mailbox.Draft) error {
	return s.mailbox().SaveDraft(ctx, d)
}

// LoadDraft returns the draft of a conversation. Its text is "" if there is none.
func (s *Session) LoadDraft(ctx context.Context, k mailbox.Key) (mailbox.Draft, error) {
	return s.mailbox().LoadDraft(ctx, k)
}

// Drafts returns all drafts, most recently saved first.
func (s *Session) Drafts(ctx context.Context) ([]mailbox.Draft, error) {
	return s.mailbox().Drafts(ctx)
}

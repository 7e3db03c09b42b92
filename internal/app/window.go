package app

import (
	"context"

	"github.com/ace-toolkit/ace/internal/mailbox"
)

// Window returns consecutive messages of one conversation.
func (s *Session) Window(ctx context.Context, q mailbox.WindowQuery) (mailbox.Window, error) {
	return s.mailbox().Window(ctx, q)
}

// FirstUnread returns the position of a conversation's oldest unread message, or 0.
func (s *Session) FirstUnread(ctx context.Context, k mailbox.Key, folder mailbox.Folder) (mailbox.Position, error) {
	return s.mailbox().FirstUnread(ctx, k, folder)
}

// PeersWithShortHandle returns the known peers that a handle without its host, or a
// cut-off one, can stand for.
func (s *Session) PeersWithShortHandle(ctx context.Context, typed string) ([]mailbox.Peer, error) {
	return s.mailbox().PeersWithShortHandle(ctx, typed)
}

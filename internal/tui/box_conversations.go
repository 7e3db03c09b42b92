package tui

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/mailbox"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/keymap"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

func inboxBox() *box {
	b := folderBox("Inbox", mailbox.Inbox, "No conversations yet.\nNew messages appear here as they arrive.")
	b.count = func(t mailbox.Counts) int { return t.Inbox.Unread }
	return b
}

func archiveBox() *box { return folderBox("Archive", mailbox.Archive, "Nothing is archived.") }

func trashBox() *box {
	return folderBox("Trash", mailbox.Trash, "The trash is empty.\nMessages here are deleted after 30 days.")
}

func folderBox(name string, folder mailbox.Folder, empty string) *box {
	list := func(ctx context.Context, s *app.Session, q mailbox.Query) ([]entry, bool, error) {
		q.Filter.Folder = folder
		p, err := s.Conversations(ctx, q)
		return entriesOf(p.Conversations, func(c mailbox.Conversation) entry { return conversation{c} }), p.Next != 0, err
	}
	return &box{name: name, empty: empty, list: list, filters: true}
}

// conversation is the messages with one peer in one thread.
type conversation struct{ mailbox.Conversation }

// conversationWith returns a conversation that need not have messages yet.
func conversationWith(p mailbox.Peer, threadID string) conversation {
	return conversation{mailbox.Conversation{Key: mailbox.Key{Peer: p.ID, ThreadID: threadID}, Peer: p}}
}

func (c conversation) id() string { return c.Key.Peer + "/" + c.Key.ThreadID }

func (c conversation) row() row {
	r := messageRow(c.Last)
	if c.Last.Outgoing {
		r.preview = draw.Join(draw.Text(theme.Accent, "you: "), r.preview)
	}
	switch r.attention = c.Unread > 0; {
	case r.attention:
		r.state = draw.Text(theme.Title, fmt.Sprintf("%d new", c.Unread))
	case c.HasDraft:
		r.state = draw.Text(theme.Warn, "draft")
	}
	return r
}

func (c conversation) read(ctx context.Context, s *app.Session, r readRequest) (page, error) {
	return c.readBefore(ctx, s, r, 0)
}

// readBefore shows the messages before a position, or the newest for position 0.
func (c conversation) readBefore(ctx context.Context, s *app.Session, r readRequest, end mailbox.Position) (page, error) {
	q := mailbox.Query{Conversation: c.Key, Limit: r.limit, Cursor: end}
	if c.Folder == mailbox.Trash {
		q.Filter.Folder = mailbox.Trash
	}
	messages, err := s.Messages(ctx, q)
	for err == nil && r.oldest != 0 && messages.Next > r.oldest {
		q.Limit *= 2
		messages, err = s.Messages(ctx, q)
	}
	if err != nil {
		return page{}, err
	}
	peer, err := s.PeerProfile(ctx, c.Peer.ID)
	if err != nil {
		return page{}, err
	}
	p := transcript(r.trim(messages), r.now)
	p.title = peerTitle(peer.Names, c.Key.ThreadID)
	thread, ok, err := s.CommerceThread(ctx, c.Key)
	if ok {
		p.doc.Gap().Append(threadDoc(thread, r.now))
	}
	addPeerWarnings(p.doc, peer, r.now)
	return p, err
}

// trim ends a page early if its messages are very long, because the event loop lays
// out the whole page. Scrolling up raises the limit and loads the rest.
func (r readRequest) trim(p mailbox.Page) mailbox.Page {
	const averageBytes = 4 << 10
	budget := r.limit * averageBytes
	for i, msg := range p.Messages {
		if budget < 0 && (r.oldest == 0 || msg.Position < r.oldest) {
			return mailbox.Page{Messages: p.Messages[:i], Next: p.Messages[i-1].Position}
		}
		budget -= len(msg.Text())
	}
	return p
}

// transcript shows a page of messages, oldest first.
func transcript(messages mailbox.Page, now time.Time) page {
	p := page{doc: new(draw.Doc), transcript: len(messages.Messages) > 0, more: messages.Next != 0}
	if !p.transcript {
		p.doc.Text(theme.Muted, "No messages yet.")
		return p
	}
	for _, msg := range slices.Backward(messages.Messages) {
		p.doc.Gap().Anchor(fmt.Sprint(msg.Position)).Append(messageDoc(msg, now))
	}
	p.count = len(messages.Messages)
	p.oldest = messages.Messages[p.count-1].Position
	last := messages.Messages[0]
	p.seen = &mailbox.Selection{}
	for _, folder := range []mailbox.Folder{mailbox.Inbox, mailbox.Archive, mailbox.Trash} {
		if slices.ContainsFunc(messages.Messages, func(msg mailbox.Message) bool { return msg.Folder == folder }) {
			p.seen.Conversations = append(p.seen.Conversations, mailbox.Conversation{Key: last.Key(), Folder: folder, Last: last})
		}
	}
	return p
}

func (c conversation) addTo(s *mailbox.Selection) {
	s.Conversations = append(s.Conversations, c.Conversation)
}

func (c conversation) actions(m *model) []action {
	return slices.Concat(c.writeActions(m), m.filingActions(c.Folder), m.messageActions(c.Last), m.peerActions(c.Peer))
}

func (c conversation) writeActions(m *model) []action {
	actions := []action{{keymap.Reply, "reply", func() { m.openComposer(c) }}}
	if c.Key.ThreadID != "" {
		next := action{command: keymap.Deal, run: func() { m.nextMove(c) }}
		if app.NeedsThread(c.Last.Type) {
			next.label = "next step"
		}
		actions = append(actions, next)
	}
	return actions
}

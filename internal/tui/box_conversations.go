package tui

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

func inboxBox() *box {
	b := folderBox("Inbox", mailbox.Inbox, "No conversations yet.\nNew messages appear here as they arrive.")
	b.count = func(t mailbox.Counts) int { return t.Inbox.Unseen }
	conversations := b.list
	b.list = func(ctx context.Context, s *app.Session, q mailbox.Query) ([]entry, bool, error) {
		entries, more, err := conversations(ctx, s, q)
		if err != nil || more || !reflect.ValueOf(q.Filter).IsZero() {
			return entries, more, err
		}
		quiet, err := listQuietRooms(ctx, s)
		return append(entries, quiet...), false, err
	}
	return b
}

func archiveBox() *box { return folderBox("Archive", mailbox.Archive, "Nothing is archived.") }

func trashBox() *box {
	return folderBox("Trash", mailbox.Trash, "The trash is empty.\nMessages here are deleted after 30 days.")
}

func folderBox(name string, folder mailbox.Folder, empty string) *box {
	list := func(ctx context.Context, s *app.Session, q mailbox.Query) ([]entry, bool, error) {
		q.Filter.Folder = folder
		p, err := s.Mailbox().Conversations(ctx, q)
		return entriesOf(p.Conversations, func(c mailbox.Conversation) entry { return conversation{Conversation: c} }), p.Next != 0, err
	}
	return &box{name: name, empty: empty, list: list, filters: true}
}

// conversation is the messages with one peer in one thread, or the posts of a room.
type conversation struct {
	mailbox.Conversation
	agent     string // the agent that the user has addressed, or ""
	answering bool   // in a room: a reply answers Last
}

// conversationWith returns a conversation that need not have messages yet.
func conversationWith(p mailbox.Peer, threadID string) conversation {
	return conversation{Conversation: mailbox.Conversation{Key: mailbox.Key{Peer: p.ID, ThreadID: threadID}, Peer: p}}
}

// conversationOf returns the conversation of a message, in which a reply answers that message.
func conversationOf(msg mailbox.Message) conversation {
	return conversation{Conversation: mailbox.Conversation{Key: msg.Key(), Peer: msg.With(), Last: msg}}
}

// answered returns the message that a reply in the conversation answers, if any.
func (c conversation) answered() send.Answered {
	if c.Last.Outgoing || c.agent != "" || c.isRoom() && !c.answering {
		return send.Answered{}
	}
	return send.Answered{MessageID: c.Last.MessageID, ThreadID: c.Last.ThreadID}
}

func (c conversation) id() string { return c.Key.Peer + "/" + c.Key.ThreadID }

func (c conversation) row() row {
	r := messageRow(c.Last)
	if c.Last.Outgoing {
		r.preview = draw.Join(draw.Text(theme.Accent, "you: "), r.preview)
	}
	r.attention = c.Unseen > 0
	switch {
	case r.attention:
		r.state = draw.Text(theme.Title, fmt.Sprintf("%d new", c.Unseen))
	case c.HasDraft:
		r.state = draw.Text(theme.Warn, "draft")
	}
	return r
}

func (c conversation) addTo(s *mailbox.Selection) {
	s.Conversations = append(s.Conversations, c.Conversation)
}

func (c conversation) actions(m *model) []action {
	return slices.Concat(c.writeActions(m), m.fileActions(c.Last), m.filingActions(c.Folder), m.messageActions(c.Last), m.peerActions(c.Peer))
}

// asShown returns the selected conversation with the newest message of the reader as its
// last. The list and the reader load separately, and a reply answers what the user has read.
func (m *model) asShown(c conversation) conversation {
	if p := m.reader.page; !p.newer && len(p.messages) > 0 && p.messages[len(p.messages)-1].Key() == c.Key {
		c.Last = p.messages[len(p.messages)-1].Message
	}
	return c
}

func (c conversation) writeActions(m *model) []action {
	actions := []action{{keymap.Reply, "reply", func() { m.openComposer(m.asShown(c)) }}}
	if c.isRoom() {
		actions[0].label = "post"
	}
	if c.Last.IsPost() && !c.Last.Outgoing {
		actions = append(actions, m.privateReply(c.Last))
	}
	if c.Key.ThreadID != "" {
		next := action{command: keymap.Deal, run: func() { m.nextMove(c) }}
		if app.NeedsThread(c.Last.Type) {
			next.label = "next step"
		}
		actions = append(actions, next)
	}
	return actions
}

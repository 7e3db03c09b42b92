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
	agent    string          // the agent that the user has addressed, or ""
	answers  mailbox.Message // what a new message answers; zero for none
	selected bool            // the user has chosen answers, so it replaces what a draft answers
}

// conversationWith returns a conversation that need not have messages yet.
func conversationWith(p mailbox.Peer, threadID string) conversation {
	return conversation{Conversation: mailbox.Conversation{Key: mailbox.Key{Peer: p.ID, ThreadID: threadID}, Peer: p}}
}

// conversationOf returns the conversation of a message.
func conversationOf(msg mailbox.Message) conversation {
	return conversation{Conversation: mailbox.Conversation{Key: msg.Key(), Peer: msg.With(), Last: msg}}
}

// answered returns the message that a reply in the conversation answers, if any.
func (c conversation) answered() send.Answered {
	return send.Answered{MessageID: c.answers.MessageID, ThreadID: c.answers.ThreadID}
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

func (c conversation) writeActions(m *model) []action {
	actions := []action{{keymap.Reply, "reply", func() { m.reply(c) }}}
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

package tui

import (
	"context"
	"errors"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/reply"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// This file applies the rule of package reply to the reader and the composer.

// screenOf returns what the user sees of a conversation.
func (m *model) screenOf(c conversation) (screen reply.Screen) {
	r := &m.reader
	if len(r.page.messages) == 0 { // only the row in the list has been loaded
		return reply.Screen{Visible: []mailbox.Message{c.Last}}
	}

	screen.Reader = r.page.member
	first, last := 0, len(r.page.messages)-1
	if !m.options.Linear {
		first, last = r.visible()
	}

	for i, item := range r.page.messages {
		switch {
		case item.event != nil, item.Key() != c.Key, i < first:
		case m.isSelected(item.Position):
			screen.Selected = item.Message
		case i <= last:
			screen.Visible = append(screen.Visible, item.Message)
		default:
			screen.Below = append(screen.Below, item.Message)
		}
	}
	return screen
}

// isSelected reports whether the user has chosen a message, with the cursor or as a search result.
func (m *model) isSelected(at mailbox.Position) bool {
	if m.hasCursor() {
		return m.reader.picked && at == m.reader.cursor
	}
	return at == m.reader.page.hit
}

// reply opens the draft of a conversation with the message that it answers.
func (m *model) reply(c conversation) {
	screen := m.screenOf(c)
	selected := screen.Selected
	c.selected = selected.MessageID != ""
	c.answers = screen.Target(m.now().Unix())
	if !c.selected && c.Last.Peer.Own && !c.Last.Outgoing { // only a message names the own agent that gets the text
		c.answers = c.Last
	}

	// The peer cannot tell that a text refers to an own message, or to one within a thread.
	if c.selected && !c.isRoom() && (selected.Outgoing || c.Key.ThreadID != "") {
		m.openComposerWith(c, quotation(selected))
		return
	}
	m.openComposer(c)
}

// replyPrivately writes to the author of the post that a reply would answer, or else to that of
// the given post.
func (m *model) replyPrivately(post mailbox.Message) {
	if target := m.screenOf(conversationOf(post)).Target(m.now().Unix()); target.MessageID != "" {
		post = target
	}

	c := conversationWith(post.Peer, "")
	c.answers = post
	c.selected = true
	m.openComposer(c)
}

// answeredByDraft returns the message that a draft answers. It returns the zero message if the
// draft answers none, or if the message is no longer stored.
func answeredByDraft(ctx context.Context, s *app.Session, d mailbox.Draft) (mailbox.Message, error) {
	if d.AnswersID == "" {
		return mailbox.Message{}, nil
	}

	msg, err := s.Mailbox().FindReceived(ctx, d.AnswersID, d.AnswersPeer)
	if errors.Is(err, fault.InvalidArgument) {
		return mailbox.Message{}, nil
	}
	return msg, err
}

// removeAnswered makes the open draft a message that answers nothing.
func (m *model) removeAnswered() {
	m.composer.conversation.answers = mailbox.Message{}
	m.composer.draft.setAnswered(mailbox.Message{})
	m.composer.quote = nil
	m.reader.picked = false
	m.autosave()
}

// quoteOf returns the line with which the composer quotes a message, or nil for the zero message.
func quoteOf(msg mailbox.Message) draw.Line {
	if msg.MessageID == "" {
		return nil
	}
	return draw.Text(theme.Accent, "answers "+msg.AuthorName()+": ").Add(theme.Muted, summary(msg))
}

// quotation returns the start of a message in the form in which a reply quotes it.
func quotation(msg mailbox.Message) string {
	const maxLines, maxBytes = 5, 400
	text := summary(msg)
	if msg.Type == profile.TextType {
		text = strings.TrimSpace(msg.Text())
	}
	lines := strings.Split(clip(text, maxBytes), "\n")
	start := strings.Join(lines[:min(len(lines), maxLines)], "\n")
	if start != text {
		start += " …"
	}
	return "> " + strings.NewReplacer("\r", "", "\n", "\n> ").Replace(start) + "\n\n"
}

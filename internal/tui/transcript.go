package tui

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/deal"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/markup"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// bodyStyle says how the reader shows the content of messages.
type bodyStyle struct {
	raw     bool           // as written, without Markdown
	pattern *regexp.Regexp // to highlight, or nil
}

// shownMessage is a message with its formatted content, which later loads reuse. In a room
// it can be an event instead. Message then has only a position.
type shownMessage struct {
	mailbox.Message
	content *draw.Doc
	hides   bool         // content lacks characters of the text
	place   rooms.Cursor // only in a room
	event   *rooms.Entry
}

// read shows a window of the conversation. Without one, it opens at the first unseen
// message, or else at the start of the last.
func (c conversation) read(ctx context.Context, s *app.Session, r readRequest) (page, error) {
	if r.window.From != 0 {
		return c.readWindow(ctx, s, r, r.previous.divider)
	}
	unseen, err := c.firstUnseen(ctx, s)
	if err != nil {
		return page{}, err
	}
	r.window.From = cmp.Or(unseen, mailbox.Newest)
	r.window.To = r.window.From
	w, err := c.load(ctx, s, r)
	if err != nil {
		return page{}, err
	}
	if unseen != 0 && !c.isRoom() {
		unseen = w.startOfUnseen(unseen)
	}

	p, err := c.pageOf(ctx, s, r, w, unseen)
	if n := len(p.messages); n > 0 {
		p.start = cmp.Or(unseen, p.messages[n-1].Position)
	}
	return p, err
}

func (c conversation) readWindow(ctx context.Context, s *app.Session, r readRequest, divider mailbox.Position) (page, error) {
	w, err := c.load(ctx, s, r)
	if err != nil {
		return page{}, err
	}
	return c.pageOf(ctx, s, r, w, divider)
}

func (c conversation) pageOf(ctx context.Context, s *app.Session, r readRequest, w window, divider mailbox.Position) (page, error) {
	messages := w.messages()
	custodians, err := custodiansOf(ctx, s, messages)
	if err != nil {
		return page{}, err
	}
	if r.agents, err = agentsOf(ctx, s, messages); err != nil {
		return page{}, err
	}
	r.answered = answeredIn(ctx, s, messages)
	p := transcript(w, r, divider, custodians)
	if c.isRoom() {
		return finishRoomPage(ctx, s, p, c.Key.RoomID())
	}
	if c.Peer.ID == s.ACEID() { // the own identity is no contact, so it has no warnings
		p.title = peerTitle(mailbox.Peer{ID: c.Peer.ID, Own: true}, c.Key.ThreadID)
		return p, nil
	}
	peer, err := peers.Of(s).Profile(ctx, c.Peer.ID)
	if err != nil {
		return page{}, err
	}
	p.title = peerTitle(peer.Names, c.Key.ThreadID)
	if w.newer {
		return p, nil
	}
	thread, ok, err := send.New(s).CommerceThread(ctx, c.Key)
	if ok {
		p.doc.Gap().Append(threadDoc(thread, r.now))
	}
	r.transfers.addArrivals(p.doc, c.Peer.ID)
	addPeerWarnings(p.doc, peer, r.now)
	return p, err
}

// custodiansOf returns the neighbours that have confirmed a copy of each undelivered message.
func custodiansOf(ctx context.Context, s *app.Session, messages []mailbox.Message) (map[mailbox.Position][]core.Custodian, error) {
	custodians := map[mailbox.Position][]core.Custodian{}
	return custodians, s.Use(func(e *core.Endpoint) (err error) {
		for _, msg := range messages {
			if err == nil && (msg.State == core.StateQueued || msg.State == core.StateRelayed) {
				custodians[msg.Position], err = e.Custodians(ctx, msg.MessageID)
			}
		}
		return err
	})
}

// transcript gives each message an anchor, and one to what follows the last.
func transcript(w window, r readRequest, divider mailbox.Position, custodians map[mailbox.Position][]core.Custodian) page {
	p := page{doc: new(draw.Doc), older: w.older, newer: w.newer, divider: divider, style: r.style}
	if len(w.items) == 0 {
		p.doc.Text(theme.Muted, "No messages yet.")
		return p
	}
	p.messages = w.items
	for i := range p.messages {
		shown := &p.messages[i]
		msg := shown.Message
		p.doc.Gap().Anchor(fmt.Sprint(msg.Position))
		if shown.event != nil {
			p.doc.Append(eventDoc(*shown.event, r.now))
			continue
		}
		shown.content, shown.hides = r.content(msg)
		if msg.Position == divider {
			p.doc.Divider("new messages")
		}
		p.doc.Append(frameMessage(msg, r.withAnswered(msg, shown.content), r.now)).Append(r.transfers.progressOfMessage(msg))
		if label := r.agents[mailOf(msg)].String(); label != "" {
			p.doc.Text(theme.Muted, label)
		}
		for _, c := range custodians[msg.Position] {
			if c.ExpiresAt > r.now.Unix() {
				p.doc.Text(theme.Muted, describeCustodian(c, r.now))
			}
		}
	}
	p.doc.Anchor("end")
	return p
}

// content returns the quoted body of a message, from the previous page if possible. It also
// reports whether formatting hides characters.
func (r readRequest) content(msg mailbox.Message) (doc *draw.Doc, hides bool) {
	same := func(old shownMessage) bool { return old.Position == msg.Position && old.Damaged == msg.Damaged }
	if i := slices.IndexFunc(r.previous.messages, same); i >= 0 && r.previous.style == r.style {
		return r.previous.messages[i].content, r.previous.messages[i].hides
	}
	if r.style.raw {
		return quoted(msg, bodyDoc(msg, r.now.Location())).Cached(r.style.pattern), false
	}

	rendered := render(msg, r.now.Location())
	return quoted(msg, rendered.Doc).Cached(r.style.pattern), rendered.Hides
}

// render formats a message's content. Only the reader uses the result: a question
// cannot scroll sideways, so it shows bodyDoc.
func render(msg mailbox.Message, zone *time.Location) (all markup.Rendered) {
	switch {
	case msg.Damaged:
		return markup.Rendered{Doc: bodyDoc(msg, zone)}
	case msg.Type == file.ID:
		info := infoOf(msg)
		all = markup.Render(info.Caption)
		all.Doc = fileDoc(info, all.Doc)
		return all
	case !app.NeedsThread(msg.Type):
		return markup.Render(msg.Text())
	}
	all.Doc = new(draw.Doc)
	for _, term := range deal.Terms(msg.Type, msg.Body, zone) {
		value := markup.Render(term.Value)
		all.Code, all.Links = append(all.Code, value.Code...), append(all.Links, value.Links...)
		if strings.Contains(term.Value, "\n") { // such as a delivered report
			all.Hides = all.Hides || value.Hides
			all.Doc.Text(theme.Muted, term.Label).Indent(draw.Space(2), draw.Space(2), value.Doc)
		} else {
			all.Doc.Field(term.Label, theme.Content, term.Value)
		}
	}
	return all
}

// hasCursor reports whether the focus is on one item of a conversation.
func (m *model) hasCursor() bool {
	return m.reading && !m.options.Linear && len(m.reader.page.messages) > 0
}

// selectedMessage returns the message under the reader's cursor, if it has the focus.
func (m *model) selectedMessage() (mailbox.Message, bool) {
	if !m.hasCursor() {
		return mailbox.Message{}, false
	}
	item := m.reader.page.messages[m.reader.index(m.reader.cursor)]
	return item.Message, item.event == nil
}

// cursorActions returns what can be done with the message under the cursor.
func (m *model) cursorActions(msg mailbox.Message) []action {
	c := conversationOf(msg)
	c.Folder = msg.Folder
	write := []action{{keymap.Reply, "reply", func() { m.reply(c) }}}
	if msg.IsPost() {
		write = m.postActions(c)
	}
	return slices.Concat(write, m.fileActions(msg), m.cursorFilingActions(msg), m.messageActions(msg))
}

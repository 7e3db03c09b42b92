package tui

import (
	"context"
	"strings"
	"sync"

	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// composer is the open draft.
type composer struct {
	conversation conversation
	audience     draw.Line // who will see the text
	quote        draw.Line // what the text answers, or nil
	names        []string  // that @ completes to
	alternatives []string  // the names that tab cycles through, starting with the one that it has inserted
	area         *widget.TextArea
	draft        *draftWriter
	saver        loader
	saveErr      error
	stored       string // the text that was loaded or last given to draft
	quitting     bool   // the user has asked to quit once; a second time does not wait
}

// draftWriter stores the latest version of a draft, in whatever order its jobs run.
type draftWriter struct {
	latestMu sync.Mutex
	latest   mailbox.Draft

	saveMu sync.Mutex
	saved  mailbox.Draft
}

func (w *draftWriter) set(text string) {
	w.latestMu.Lock()
	defer w.latestMu.Unlock()
	w.latest.Text = text
}

func (w *draftWriter) setAnswered(msg mailbox.Message) {
	w.latestMu.Lock()
	defer w.latestMu.Unlock()
	w.latest.AnswersID = msg.MessageID
	w.latest.AnswersPeer = msg.Peer.ID
}

// save is a job. It completes even if the TUI is shutting down.
func (w *draftWriter) save(ctx context.Context, s *app.Session) error {
	w.saveMu.Lock()
	defer w.saveMu.Unlock()

	w.latestMu.Lock()
	d := w.latest
	w.latestMu.Unlock()

	stillEmpty := d.Text == "" && w.saved.Text == ""
	if d == w.saved || stillEmpty {
		return nil
	}
	if err := s.Mailbox().SaveDraft(context.WithoutCancel(ctx), d); err != nil {
		return err
	}
	w.saved = d
	return nil
}

func (m *model) openComposer(c conversation) { m.openComposerWith(c, "") }

// openComposerWith opens the draft and adds a quotation, which is stored only once
// the user edits the draft.
func (m *model) openComposerWith(c conversation, quotation string) {
	if m.offerToStop(c.id()) { // the draft is being sent with a file
		return
	}
	var d mailbox.Draft
	var audience draw.Line
	var names []string
	var answeredIsGone bool
	m.await(func(ctx context.Context, s *app.Session) (err error) {
		if d, err = s.Mailbox().LoadDraft(ctx, c.Key); err != nil {
			return err
		}

		if d.Text != "" && !c.selected && c.agent == "" {
			if c.answers, err = answeredByDraft(ctx, s, d); err != nil {
				return err
			}
			answeredIsGone = c.answers.MessageID != d.AnswersID
		}

		audience, names, err = audienceOf(ctx, s, c)
		return err
	}, func() {
		text := d.Text
		if !strings.Contains(text, quotation) {
			text = strings.TrimLeft(text+"\n\n"+quotation, "\n")
		}

		m.composer = &composer{
			conversation: c,
			audience:     audience,
			quote:        quoteOf(c.answers),
			names:        names,
			area:         widget.NewTextArea(text),
			stored:       d.Text,
			draft:        &draftWriter{latest: d, saved: d},
		}
		m.composer.draft.setAnswered(c.answers)

		if answeredIsGone {
			m.say(theme.Warn, "The message that this draft answered has been deleted or withdrawn. The draft is now a new message.")
		}
		if d.Damaged {
			m.say(theme.Warn, "The saved draft is damaged. Typing replaces it.")
		}
	})
}

func (m *model) composerKey(key tea.KeyMsg, command keymap.Command) {
	m.composer.quitting = false
	if key.Type != tea.KeyTab {
		m.composer.alternatives = nil
	}
	switch page := m.reader.pager.Scroll().Visible / 2; {
	case command == keymap.Send, key.Type == tea.KeyEnter && !key.Alt && m.enterSends():
		m.sendDraft()
	case command == keymap.Editor:
		m.editDraft()
	case command == keymap.Attach:
		m.attach()
	case command == keymap.NoReply:
		m.removeAnswered()
	case command == keymap.Close:
		m.closeComposer(m.refresh)
	case key.Type == tea.KeyTab && m.composer.complete():
		m.autosave()
	case key.Type == tea.KeyPgUp:
		m.scrollReader(-page)
	case key.Type == tea.KeyPgDown:
		m.scrollReader(page)
	default:
		m.composer.area.Key(key)
		m.autosave()
	}
}

// enterSends is false in linear mode, where Enter ends each line of a draft.
func (m *model) enterSends() bool { return m.options.EnterSends && !m.options.Linear }

func (m *model) setDraft(text string) {
	m.composer.area = widget.NewTextArea(text)
	m.autosave()
}

// autosave stores the draft. Edits made during a write go into the next write.
func (m *model) autosave() {
	c := m.composer
	c.stored = c.area.Value()
	c.draft.set(c.stored)
	var save func()
	save = func() { m.load(&c.saver, save, c.draft.save, func(err error) { c.saveErr, m.writeErr = err, err }) }
	save()
}

// closeComposer saves the draft and calls then. If saving fails, the draft stays
// open unless the user discards it.
func (m *model) closeComposer(then func()) {
	c := m.composer
	finish := func() {
		m.composer = nil
		then()
	}
	var err error
	m.await(func(ctx context.Context, s *app.Session) error {
		err = c.draft.save(ctx, s)
		return nil
	}, func() {
		c.saveErr, m.writeErr = err, err
		if err == nil {
			finish()
			return
		}
		doc := draw.Paragraph(theme.Bad, explain(err)).Gap().Text(theme.Plain, "Cancel to keep the draft open and try again.")
		m.ask("Discard the unsaved changes?", "discard", doc, finish)
	})
}

// sendDraft queues the draft, which needs no network, and then attempts it.
func (m *model) sendDraft() {
	c := m.composer
	key, text := c.conversation.Key, c.area.Value()
	if a, ok := m.attachments[key]; ok {
		m.sendAttachment(a)
		return
	}
	if strings.TrimSpace(text) == "" {
		m.say(theme.Warn, "The draft is empty.")
		return
	}
	var (
		out      core.Outgoing
		mentions *view.MentionsResult
		clearErr error
	)
	m.await(func(ctx context.Context, s *app.Session) (err error) {
		if out, err = queue(app.WithSecretPrompt(ctx, m.askQuestion), s, c.conversation, profile.TextType, profile.TextBody(text)); err == nil {
			c.draft.set("")
			clearErr = c.draft.save(ctx, s)
			mentions = send.New(s).Mentions(ctx, out)
		}
		return err
	}, func() {
		m.composer, m.writeErr = nil, clearErr
		m.record(sendArguments(c.conversation, profile.TextType), nil)
		m.sayMentions(mentions)
		m.queued(c.conversation, out)
	})
}

// sayMentions tells the author whom a post mentions. r is nil for a text without an @word.
func (m *model) sayMentions(r *view.MentionsResult) {
	switch {
	case r == nil:
	case len(r.Unmatched) > 0:
		m.say(theme.Warn, r.Sentences())
	default:
		m.say(theme.Good, r.Sentences())
	}
}

func sendArguments(c conversation, messageType string) []string {
	switch {
	case c.isPrivateReply():
		return []string{"reply", c.answers.MessageID, "--private", "…"}
	case c.answers.MessageID != "":
		return []string{"reply", c.answers.MessageID, "…"}
	}
	arguments := []string{"send", peerArgument(c.Peer) + c.agentSuffix()}
	if messageType != profile.TextType && messageType != file.ID {
		arguments = append(arguments, "--type", messageType)
	}
	if id := c.Key.ThreadID; id != "" {
		// A peer may have chosen the ID, and the user may paste the line into a shell.
		arguments = append(arguments, "--thread='"+strings.ReplaceAll(id, "'", `'\''`)+"'")
	}
	return append(arguments, "…")
}

// queued shows the conversation of a new outgoing message and attempts the message.
func (m *model) queued(c conversation, out core.Outgoing) {
	if e := m.list.selected(); e == nil || e.id() != c.id() || c.Folder == mailbox.Trash {
		m.setList(list{box: m.boxes[0], want: c.id()})
		m.reading = true
	}
	m.syncReader()
	m.reader.goal = mailbox.Newest
	m.reloadReader()
	m.refresh()
	m.attempt(out)
}

// attempt makes the first attempt at a queued message in the background. The
// session reports a failure as a notice.
func (m *model) attempt(out core.Outgoing) {
	if out.State == core.StatePendingApproval {
		m.say(theme.Warn, "Your policy holds this message. Decide it in Approvals.")
		return
	}
	m.start(func(ctx context.Context, s *app.Session) error {
		send.New(s).StartSending(ctx, out)
		return nil
	}, func(error) { m.refresh() })
}

// drawComposer returns the draft's pane. It grows with the text, and takes the whole
// height if too little would be left for the conversation.
func (m *model) drawComposer(width, height int) []draw.Line {
	const minLines, minReader = 2, 4
	c := m.composer
	b := draw.Box{Focused: true, Padding: 1}
	if c.quote != nil {
		b.Lines = append(b.Lines, c.quote.Truncate(width-4))
	}
	if a, ok := m.attachments[c.conversation.Key]; ok {
		b.Lines = append(b.Lines, draw.Text(theme.Accent, "Attached: ").Add(theme.Strong, fileLabel(a.name(), a.size)))
	}
	textLines := max(minLines, height/2-2) - len(b.Lines)
	b.Lines = append(b.Lines, c.area.Lines(width-4, max(1, textLines))...)

	b.Title = draw.Join(draw.Text(theme.Title, "To "), c.audience)
	switch _, names := c.completions(); {
	case c.saveErr != nil:
		b.Footer = draw.Text(theme.Bad, "✗ not saved")
	case len(names) > 0:
		b.Footer = completionHint(names).Truncate(width - 6)
	case c.saver.cancel != nil:
		b.Footer = draw.Text(theme.Muted, "saving…").Fit(len("draft saved"))
	case c.area.Value() != "" && c.area.Value() == c.stored:
		b.Footer = draw.Text(theme.Muted, "draft saved")
	}
	if own := max(minLines, len(b.Lines)) + 2; height-own >= minReader {
		height = own
	}
	return b.Draw(width, height)
}

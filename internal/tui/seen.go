package tui

import (
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// exposure says which parts of a message the reader has shown.
type exposure uint8

const (
	startShown exposure = 1 << iota
	endShown
	allShown = startShown | endShown
)

// expose records what is on screen. It returns the messages whose start and end have
// now both been there.
func (r *reader) expose() (complete []mailbox.Position) {
	s := r.pager.Scroll()
	if len(r.page.messages) == 0 || s.Visible == 0 {
		return nil
	}
	for i, last := r.visible(); i <= last; i++ {
		var shown exposure
		from, to := r.rows(i)
		if from >= s.Offset {
			shown |= startShown
		}
		if s.Offset < to && to <= s.Offset+s.Visible {
			shown |= endShown
		}
		complete = r.addExposure(complete, r.page.messages[i], shown)
	}
	return complete
}

// addExposure appends a message to complete when it needs its seen mark.
func (r *reader) addExposure(complete []mailbox.Position, msg shownMessage, shown exposure) []mailbox.Position {
	before := r.exposure[msg.Position]
	r.exposure[msg.Position] |= shown
	if before != allShown && before|shown == allShown && (msg.Unseen || msg.Outgoing) {
		return append(complete, msg.Position)
	}
	return complete
}

// inOrder makes a job that changes seen marks wait for the one before it.
func (m *model) inOrder(work job) job {
	previous, done := m.lastMark, make(chan struct{})
	m.lastMark = done
	return func(ctx context.Context, s *app.Session) error {
		defer close(done)
		if previous != nil {
			<-previous
		}
		return work(context.WithoutCancel(ctx), s) // completes if the user quits at once
	}
}

func (m *model) markSeen(positions []mailbox.Position) {
	if len(positions) > 0 {
		m.start(m.inOrder(func(ctx context.Context, s *app.Session) error {
			return errOf(s.Mailbox().MarkSeen(ctx, mailbox.Selection{Messages: positions}))
		}), func(err error) { m.writeErr = err })
	}
}

// markRead marks the marked entries, or else the whole selected one, as seen.
func (m *model) markRead() {
	selection := m.list.selection()
	m.changeMarks("read", func(ctx context.Context, s *app.Session) (mailbox.Change, error) {
		return s.Mailbox().MarkSeen(ctx, selection)
	})
}

// markUnread makes the selected message unread, or the last received message of each
// selected conversation.
func (m *model) markUnread() {
	selection := m.selection()
	for _, position := range selection.Messages {
		m.reader.exposure[position] = allShown // so that it stays unread while it is on screen
	}
	m.changeMarks("unread", func(ctx context.Context, s *app.Session) (mailbox.Change, error) {
		for _, c := range selection.Conversations {
			q := mailbox.Query{Conversation: c.Key, Filter: mailbox.Filter{Folder: c.Folder, Received: true}, Cursor: c.Last.Position + 1, Limit: 1}
			if err := s.Mailbox().Search(ctx, q, func(msg mailbox.Message) error {
				selection.Messages = append(selection.Messages, msg.Position)
				return nil
			}); err != nil {
				return mailbox.Change{}, err
			}
		}
		return s.Mailbox().MarkUnseen(ctx, mailbox.Selection{Messages: selection.Messages})
	})
}

func (m *model) changeMarks(word string, apply func(context.Context, *app.Session) (mailbox.Change, error)) {
	var change mailbox.Change
	selected := m.list.selected().id()
	m.await(m.inOrder(func(ctx context.Context, s *app.Session) (err error) {
		change, err = apply(ctx, s)
		return err
	}), func() {
		if change.Len() == 0 {
			m.say(theme.Muted, "There is no message to mark as "+word+".")
			return
		}
		m.history = append(m.history, undoStep{change, selected, "✓ Restored the marks."})
		m.say(theme.Good, fmt.Sprintf("✓ Marked %s as %s. Press %s to undo.", plural(change.Len(), "message"), word, m.keys.Key(keymap.Undo)))
		m.reloadAfterChange("")
	})
}

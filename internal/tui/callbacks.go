package tui

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// callbacks returns how the application talks to the user. They run on the
// application's goroutines and reach the model only through the event queue.
func (m *model) callbacks() app.UI {
	return app.UI{Passphrase: m.askPassphrase, Confirm: m.askQuestion, Notify: m.notify}
}

// prompt opens a dialog and blocks until it calls answer or ctx ends.
func (m *model) prompt(ctx context.Context, open func(answer func(error)) widget.Dialog) error {
	var d widget.Dialog
	answers := make(chan error, 1)
	m.events.post(func() { d = open(func(err error) { answers <- err }) })
	select {
	case err := <-answers:
		return err
	case <-ctx.Done():
		m.events.post(func() { m.closeDialog(d) })
		return ctx.Err()
	}
}

func (m *model) askPassphrase(ctx context.Context, identity string) ([]byte, error) {
	var passphrase []byte
	err := m.prompt(ctx, func(answer func(error)) widget.Dialog {
		if len(m.newPassphrase) > 0 {
			passphrase, m.newPassphrase = m.newPassphrase, nil
			answer(nil)
			return nil
		}
		intro := "The keys of this identity are encrypted."
		if m.startup.opening {
			ace := "ace"
			if !m.app.IsOnlyIdentity(identity) {
				ace += " --as " + identity
			}
			intro += " On Linux, " + ace + " unlock skips this prompt until you log out."
		}
		f := &widget.Form{
			Title: "Unlock " + identity, Verb: "unlock",
			Intro:  draw.Paragraph(theme.Plain, intro),
			Cancel: func() { answer(errCancelled) },
			Submit: func(values []string) bool {
				if values[0] == "" {
					return false
				}
				passphrase, m.startup.typed = []byte(values[0]), true
				answer(nil)
				return true
			},
		}
		if m.startup.opening && m.startup.err != nil {
			f.Error = sentence(m.startup.err.Error())
		}
		m.openDialog(f.AddSecret("Passphrase"))
		return f
	})
	if err != nil {
		return nil, err
	}
	return passphrase, nil
}

func (m *model) askQuestion(ctx context.Context, q app.Question) error {
	return m.prompt(ctx, func(answer func(error)) widget.Dialog {
		n := m.inform(q.Prompt, draw.Paragraph(theme.Warn, sentence(q.Warning)))
		n.Verb, n.Answer = "continue", func(yes bool) {
			if yes {
				answer(nil)
			} else {
				answer(errCancelled)
			}
		}
		return n
	})
}

func (m *model) notify(n app.Remark) {
	if n.Level == app.LevelWarning {
		m.events.post(func() {
			m.say(theme.Warn, sentence(n.Text))
			m.addLog(m.toast)
		})
	}
}

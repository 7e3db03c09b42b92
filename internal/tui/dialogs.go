package tui

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// dialog returns the dialog on top, or nil.
func (m *model) dialog() widget.Dialog {
	if len(m.dialogs) == 0 {
		return nil
	}
	return m.dialogs[len(m.dialogs)-1]
}

func (m *model) openDialog(d widget.Dialog) {
	m.dialogs, m.dialogShown = append(m.dialogs, d), m.now()
}

func (m *model) closeDialog(d widget.Dialog) {
	if i := slices.Index(m.dialogs, d); i >= 0 {
		m.dialogs, m.dialogShown = slices.Delete(m.dialogs, i, i+1), m.now()
	}
}

// inform shows a document.
func (m *model) inform(title string, doc *draw.Doc) *widget.TextDialog {
	n := &widget.TextDialog{Title: title}
	n.SetDoc(doc)
	m.openDialog(n)
	return n
}

// ask shows a document and calls then if the user answers yes.
func (m *model) ask(title, verb string, doc *draw.Doc, then func()) *widget.TextDialog {
	n := m.inform(title, doc)
	n.Verb, n.Answer = verb, func(yes bool) {
		if yes {
			then()
		}
	}
	return n
}

// confirm performs an operation if the user answers yes.
func (m *model) confirm(title, verb string, doc *draw.Doc, op operation) *widget.TextDialog {
	return m.ask(title, verb, doc, func() { m.perform(op) })
}

// confirmTyped performs an operation once the user has typed its verb.
func (m *model) confirmTyped(title, verb, warning string, op operation) {
	f := &widget.Form{Title: title, Verb: verb, Intro: draw.Paragraph(theme.Plain, warning)}
	f.Submit = func(values []string) bool {
		if !strings.EqualFold(strings.TrimSpace(values[0]), verb) {
			f.Error = fmt.Sprintf("Type %q to confirm, or press esc.", verb)
			return false
		}
		m.perform(op)
		return true
	}
	m.openDialog(f.Add(fmt.Sprintf("Type %q", verb), "", ""))
}

// toast is a note above the key hints. The next key removes it.
type toast struct {
	role theme.Role
	text string
	at   time.Time
}

// toastLifetime is how long a toast stays, unless it reports an error.
const toastLifetime = 5 * time.Second

func (m *model) say(role theme.Role, text string) { m.toast = toast{role, text, m.now()} }

// fail reports an error without taking the focus.
func (m *model) fail(err error) {
	m.say(theme.Bad, "✗ "+explain(err))
	m.addLog(m.toast)
}

// maxLog is the number of lines that the command log keeps.
const maxLog = 200

func (m *model) addLog(line toast) { m.log = append(m.log[max(0, len(m.log)+1-maxLog):], line) }

// record logs the ace command that corresponds to what the user did.
func (m *model) record(arguments []string, err error) {
	if arguments == nil {
		return
	}
	line := toast{theme.Plain, "ace " + strings.Join(arguments, " "), m.now()}
	if err != nil {
		line.role, line.text = theme.Warn, line.text+"  # failed"
	}
	m.addLog(line)
}

func (m *model) showLog() {
	doc := draw.Paragraph(theme.Muted, "What you did here, as ace commands. Message text is left out.").Gap()
	for _, line := range m.log {
		doc.Field(line.at.Format(time.TimeOnly), line.role, line.text)
	}
	m.inform("Command log", doc).Tail = true
}

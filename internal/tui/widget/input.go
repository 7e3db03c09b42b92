package widget

import (
	"slices"
	"strings"

	"github.com/charmbracelet/bubbles/cursor"
	"github.com/charmbracelet/bubbles/textinput"
	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// KeyName returns the name of a key in the key table. Pasted text and runs of
// characters have no name, so they never run a command.
func KeyName(key tea.KeyMsg) string {
	if key.Paste || len(key.Runes) > 1 {
		return ""
	}
	return strings.Replace(key.String(), " ", "space", 1)
}

// literal marks a run of characters as pasted. The bubbles inputs would otherwise
// take a quickly typed word such as "home" for the key of that name.
func literal(key tea.KeyMsg) tea.KeyMsg {
	key.Paste = key.Paste || len(key.Runes) > 1
	return key
}

// input is a single-line text field.
type input struct {
	model       textinput.Model
	placeholder string
	secret      bool
}

func newInput(value, placeholder string) *input {
	in := &input{model: textinput.New(), placeholder: placeholder}
	in.model.Cursor.SetMode(cursor.CursorStatic)
	in.model.Focus()
	in.model.SetValue(value)
	return in
}

func (in *input) key(key tea.KeyMsg) {
	if key.Paste {
		key.Runes = []rune(strings.TrimRight(string(key.Runes), "\r\n"))
	}
	in.model, _ = in.model.Update(literal(key))
}

func (in *input) value() string { return in.model.Value() }

// line draws the field, scrolled so that the cursor is visible.
func (in *input) line(width int, focused bool) draw.Line {
	text, role := []rune(in.value()), theme.Content
	switch {
	case len(text) == 0:
		text, role = []rune(in.placeholder), theme.Muted
	case in.secret:
		text, role = slices.Repeat([]rune{'•'}, len(text)), theme.Plain
	}
	if !focused {
		return draw.Text(role, string(text))
	}
	at := in.model.Position()
	text = append(text, ' ')
	start := max(0, at-max(0, width))
	for start < at && draw.Text(role, string(text[start:at+1])).Width() >= width {
		start++
	}
	return draw.Text(role, string(text[start:at])).Add(theme.Cursor, string(text[at])).Add(role, string(text[at+1:]))
}

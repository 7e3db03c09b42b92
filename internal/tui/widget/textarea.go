package widget

import (
	"cmp"
	"io"
	"strings"

	"github.com/charmbracelet/bubbles/cursor"
	"github.com/charmbracelet/bubbles/textarea"
	tea "github.com/charmbracelet/bubbletea"
	"github.com/charmbracelet/lipgloss"
	"github.com/muesli/termenv"

	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// The bubbles text area wraps all of its text on every key, so longer text is
// stored separately and can only be appended to.
const (
	maxInlineBytes = 16 << 10
	maxInlineLines = 500
)

// tabMark stands for a tab inside the bubbles text area, which would replace tabs
// with spaces. It is a Unicode noncharacter, reserved for such internal use.
const tabMark = "\ufdd0"

// The only escape sequences in the view of an unstyled text area.
const cursorOn, cursorOff = "\x1b[7m", "\x1b[0m"

// TextArea edits several lines of text.
type TextArea struct {
	model textarea.Model
	long  string // the text, if it is too long for model
}

// NewTextArea returns a text area with the cursor at the end of text.
func NewTextArea(text string) *TextArea {
	r := lipgloss.NewRenderer(io.Discard)
	r.SetColorProfile(termenv.ANSI)
	t := &TextArea{model: textarea.New()}
	m := &t.model
	m.Prompt, m.ShowLineNumbers, m.MaxHeight, m.FocusedStyle = "", false, 0, textarea.Style{}
	m.Cursor.Style = r.NewStyle()
	m.Cursor.SetMode(cursor.CursorStatic)
	m.Focus()
	t.insert(text)
	return t
}

// Value returns the text.
func (t *TextArea) Value() string {
	return cmp.Or(t.long, strings.ReplaceAll(t.model.Value(), tabMark, "\t"))
}

// Long reports whether the text is too long to be edited in place.
func (t *TextArea) Long() bool { return t.long != "" }

func (t *TextArea) insert(text string) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	if all := t.Value() + text; len(all) > maxInlineBytes || strings.Count(all, "\n") > maxInlineLines {
		t.long = all
		return
	}
	t.model.InsertString(strings.ReplaceAll(text, "\t", tabMark))
}

// Key handles a key or pasted text.
func (t *TextArea) Key(key tea.KeyMsg) {
	switch {
	case len(key.Runes) > 0 && !key.Alt:
		t.insert(string(key.Runes))
	case key.Type == tea.KeyTab:
		t.insert("\t")
	case key.Type == tea.KeyEnter, key.Type == tea.KeyCtrlJ:
		t.insert("\n")
	case !t.Long():
		t.model, _ = t.model.Update(key)
	}
}

// Lines draws the text in at most maxHeight lines, with the cursor visible.
func (t *TextArea) Lines(width, maxHeight int) (lines []draw.Line) {
	if t.Long() {
		tail := t.long[max(0, len(t.long)-width*maxHeight):]
		lines = draw.Wrap(theme.Content, strings.ToValidUTF8(tail, ""), width)
		return lines[max(0, len(lines)-maxHeight):]
	}
	t.model.SetWidth(width)
	t.model.SetHeight(maxHeight)
	t.model.View() // Update scrolls only within what View has laid out
	t.model, _ = t.model.Update(nil)
	used := 0
	for row := range strings.SplitSeq(strings.ReplaceAll(t.model.View(), tabMark, " "), "\n") {
		row = strings.TrimRight(row, " ")
		before, rest, _ := strings.Cut(row, cursorOn)
		under, after, _ := strings.Cut(rest, cursorOff)
		lines = append(lines, draw.Text(theme.Content, before).Add(theme.Cursor, under).Add(theme.Content, after))
		if row != "" {
			used = len(lines)
		}
	}
	return lines[:used]
}

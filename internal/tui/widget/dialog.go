package widget

import (
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// Dialog is a modal window. It receives every key while it is on top.
type Dialog interface {
	// Key handles a key and reports whether the dialog is finished.
	Key(key tea.KeyMsg, keys *keymap.Map) (done bool)
	// Box returns the content for at most width by height cells.
	Box(width, height int) draw.Box
	// Question returns the content for linear mode.
	Question() Question
	// Reply handles a line in linear mode and reports whether the dialog is finished.
	Reply(line string) (done bool)
}

// Hint returns a key with a short description.
func Hint(key, label string) draw.Line {
	return draw.Text(theme.Title, key).Add(theme.Muted, " "+label)
}

func footer(key, label, escape string) draw.Line {
	return draw.Join(Hint(key, label), draw.Space(2), Hint("esc", escape))
}

func closes(name string, keys *keymap.Map) bool {
	return name == "esc" || keys.Lookup(keymap.Typing, name) == keymap.Close
}

// TextDialog shows a document. With Answer set, it asks a question whose default is no.
type TextDialog struct {
	Title  string
	Verb   string // what "y" does
	Answer func(yes bool)
	// Loading says that the document is about to be completed.
	Loading bool
	Bare    bool   // takes the whole screen, without borders
	Closed  func() // may be nil
	Pager
}

// Key implements Dialog.
func (d *TextDialog) Key(key tea.KeyMsg, keys *keymap.Map) bool {
	name := KeyName(key)
	toggled := d.Bare && keys.Lookup(keymap.Browsing, name) == keymap.Plain
	if slices.Contains([]string{"y", "Y", "n", "N", "q", "enter"}, name) || closes(name, keys) || toggled {
		d.finish(strings.EqualFold(name, "y"))
		return true
	}
	distance, _ := Distance(keys.Lookup(keymap.Browsing, name), d.Scroll())
	d.Move(distance)
	return false
}

func (d *TextDialog) finish(yes bool) {
	if d.Answer != nil {
		d.Answer(yes)
	}
	if d.Closed != nil {
		d.Closed()
	}
}

// Box implements Dialog.
func (d *TextDialog) Box(width, height int) draw.Box {
	d.Resize(width, height)
	b := draw.Box{Title: draw.Text(theme.Title, d.Title), Lines: d.Lines(), Scroll: d.Scroll(), Footer: Hint("esc", "close")}
	if d.Answer != nil {
		b.Footer = footer("y", d.Verb, "cancel")
	}
	if !d.AtEnd() {
		b.Footer = draw.Join(Hint("↓", "more  "), b.Footer)
	}
	return b
}

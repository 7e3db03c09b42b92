// Package widget has the interactive parts of the TUI that know nothing about
// messages: a pager, text inputs and dialogs.
package widget

import (
	"slices"

	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/keymap"
)

// Pager scrolls a document. It keeps its place when the document or its size
// changes.
type Pager struct {
	// Tail starts the pager at the end and keeps it there until the user scrolls up.
	Tail bool

	doc           *draw.Doc
	lines         []draw.Line
	anchors       []draw.Anchor
	offset        int
	width, height int
}

// SetDoc replaces the document.
func (p *Pager) SetDoc(doc *draw.Doc) { p.doc, p.width = doc, 0 }

// Resize lays the document out for a size.
func (p *Pager) Resize(width, height int) {
	follow := p.Tail && p.AtEnd()
	if width != p.width {
		p.layout(width)
	}
	p.width, p.height = width, max(0, height)
	if follow {
		p.offset = len(p.lines)
	}
	p.Move(0)
}

func (p *Pager) layout(width int) {
	var nearest draw.Anchor
	for i, a := range p.anchors {
		if i == 0 || a.Row <= p.offset {
			nearest = a
		}
	}
	p.lines, p.anchors = p.doc.Layout(width)
	for _, a := range p.anchors {
		if a.Name == nearest.Name {
			p.offset += a.Row - nearest.Row
		}
	}
}

// Move scrolls down by n lines, or up if n is negative.
func (p *Pager) Move(n int) { p.offset = max(0, min(p.offset+n, len(p.lines)-p.height)) }

// AtEnd reports whether the last line is visible.
func (p *Pager) AtEnd() bool { return p.offset+p.height >= len(p.lines) }

// Scroll returns the position for a scrollbar.
func (p *Pager) Scroll() draw.Scroll {
	return draw.Scroll{Offset: p.offset, Visible: p.height, Total: len(p.lines)}
}

// Lines returns the visible lines.
func (p *Pager) Lines() []draw.Line {
	return slices.Clone(p.lines[p.offset:min(len(p.lines), p.offset+p.height)])
}

// Distance returns how far a movement command goes in a pane, and whether the
// command is a movement.
func Distance(c keymap.Command, s draw.Scroll) (int, bool) {
	half := max(1, s.Visible/2)
	n, ok := map[keymap.Command]int{
		keymap.Down: 1, keymap.Up: -1,
		keymap.PageDown: half, keymap.PageUp: -half,
		keymap.Bottom: s.Total, keymap.Top: -s.Total,
	}[c]
	return n, ok
}

package draw

import (
	"regexp"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// labelWidth is the width of the label column of a field.
const labelWidth = 12

// Doc is a document that can be laid out at any width. The zero value is empty.
type Doc struct {
	blocks []block
}

type block struct {
	anchor string
	layout func(width int) []Line
}

// Anchor is a named position in a document that has been laid out.
type Anchor struct {
	Name string
	Row  int
}

func (d *Doc) add(layout func(width int) []Line) *Doc {
	d.blocks = append(d.blocks, block{layout: layout})
	return d
}

// Anchor names the current position, so that a pager can find it after an update.
func (d *Doc) Anchor(name string) *Doc {
	d.blocks = append(d.blocks, block{anchor: name})
	return d
}

// Append adds the content of another document.
func (d *Doc) Append(other *Doc) *Doc {
	d.blocks = append(d.blocks, other.blocks...)
	return d
}

// Gap adds an empty line, except at the start.
func (d *Doc) Gap() *Doc {
	if len(d.blocks) == 0 {
		return d
	}
	return d.Row(nil, nil)
}

// Row adds a line with a left and a right part, or two lines if they do not fit.
func (d *Doc) Row(left, right Line) *Doc {
	return d.add(func(width int) []Line {
		if right != nil && left.Width()+right.Width() >= width {
			return []Line{left, Spread(nil, right, width)}
		}
		return []Line{Spread(left, right, width)}
	})
}

// Text adds wrapped text.
func (d *Doc) Text(role theme.Role, text string) *Doc {
	return d.add(func(width int) []Line { return Wrap(role, text, width) })
}

// Rule adds a horizontal rule with a title.
func (d *Doc) Rule(title string) *Doc {
	return d.add(func(width int) []Line { return []Line{rule(theme.Border, Text(theme.Muted, title), width)} })
}

// Field adds a label and a wrapped value, or nothing if the value is empty.
func (d *Doc) Field(name string, role theme.Role, value string) *Doc {
	if value == "" {
		return d
	}
	return d.add(func(width int) []Line {
		lines := Wrap(role, value, width-labelWidth)
		return Columns(Fill([]Line{Text(theme.Muted, name)}, labelWidth, len(lines)), lines)
	})
}

// Lines adds lines that are not wrapped.
func (d *Doc) Lines(lines ...Line) *Doc {
	return d.add(func(int) []Line { return lines })
}

// Flow adds styled lines, each wrapped to the width.
func (d *Doc) Flow(lines ...Line) *Doc {
	return d.add(func(width int) (out []Line) {
		for _, l := range lines {
			out = append(out, l.Wrap(max(1, width))...)
		}
		return out
	})
}

// Fitted adds lines that layout makes for each width.
func (d *Doc) Fitted(layout func(width int) []Line) *Doc { return d.add(layout) }

// Wrapped returns the document with its wide lines wrapped, for a pane that cannot
// scroll sideways.
func (d *Doc) Wrapped() *Doc {
	return new(Doc).add(func(width int) (out []Line) {
		lines, _ := d.Layout(width)
		for _, l := range lines {
			out = append(out, l.Wrap(max(1, width))...)
		}
		return out
	})
}

// Divider adds a highlighted rule with a title.
func (d *Doc) Divider(title string) *Doc {
	return d.add(func(width int) []Line { return []Line{rule(theme.Accent, Text(theme.Title, title), width)} })
}

func rule(role theme.Role, title Line, width int) Line {
	l := Join(repeat(role, "─", 2), label(title, width-2))
	return Join(l, repeat(role, "─", width-l.Width()))
}

// Indent adds a document with one prefix on its first line and another, of the same
// width, on the others.
func (d *Doc) Indent(first, rest Line, inner *Doc) *Doc {
	return d.add(func(width int) []Line {
		lines, _ := inner.Layout(width - first.Width())
		if len(lines) == 0 {
			return []Line{first}
		}
		lines[0] = Join(first, lines[0])
		for i := 1; i < len(lines); i++ {
			lines[i] = Join(rest, lines[i])
		}
		return lines
	})
}

// Cached returns the document with the matches of a pattern, which may be nil,
// highlighted. It keeps its last two layouts, so a job can prepare them for the event loop.
func (d *Doc) Cached(pattern *regexp.Regexp) *Doc {
	type layout struct {
		width int
		lines []Line
	}
	var (
		mu           sync.Mutex
		last, before layout
	)
	return new(Doc).add(func(width int) []Line {
		mu.Lock()
		defer mu.Unlock()
		if last.width != width {
			last, before = before, last
		}
		if last.width != width || last.lines == nil {
			lines, _ := d.Layout(width)
			last = layout{width, Highlight(lines, pattern)}
		}
		return last.lines
	})
}

// The bar in front of quoted text, and in front of the selected message.
const quoteBar, selectedBar = "│ ", "┃ "

// Selected returns a line of a quote with a heavy bar, and any other line unchanged.
func (l Line) Selected() Line {
	if !l.Quoted() {
		return l
	}
	return Join(Text(l[0].role, selectedBar), l[1:])
}

// Quoted reports whether l belongs to a quote.
func (l Line) Quoted() bool { return len(l) > 0 && l[0].text == quoteBar && !l[0].role.IsText() }

// Quote adds a document with a bar in front of every line. Remote text is always
// quoted, so it cannot imitate the header of another message.
func (d *Doc) Quote(bar theme.Role, inner *Doc) *Doc {
	gutter := Text(bar, quoteBar)
	return d.Indent(gutter, gutter, inner)
}

// Layout returns the lines and anchors at a width. A nil document has none.
func (d *Doc) Layout(width int) (lines []Line, anchors []Anchor) {
	if d == nil {
		return nil, nil
	}
	parts, rows := make([][]Line, len(d.blocks)), 0
	for i, b := range d.blocks {
		if b.layout == nil {
			anchors = append(anchors, Anchor{b.anchor, rows})
			continue
		}
		parts[i] = b.layout(width)
		rows += len(parts[i])
	}
	return slices.Concat(parts...), anchors
}

// Paragraph returns a new document that starts with wrapped text.
func Paragraph(role theme.Role, text string) *Doc { return new(Doc).Text(role, text) }

package draw

import "github.com/ace-toolkit/ace/internal/tui/theme"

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
	return d.add(func(width int) []Line {
		l := Join(repeat(theme.Border, "─", 2), label(Text(theme.Muted, title), width-2))
		return []Line{Join(l, repeat(theme.Border, "─", width-l.Width()))}
	})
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

// Quote adds a document with a bar in front of every line. Remote text is always
// quoted, so it cannot imitate the header of another message.
func (d *Doc) Quote(bar theme.Role, inner *Doc) *Doc {
	return d.add(func(width int) []Line {
		lines, _ := inner.Layout(width - 2)
		gutter := Text(bar, "│ ")
		for i := range lines {
			lines[i] = Join(gutter, lines[i])
		}
		return lines
	})
}

// Layout returns the lines and anchors at a width. A nil document has none.
func (d *Doc) Layout(width int) (lines []Line, anchors []Anchor) {
	if d == nil {
		return nil, nil
	}
	for _, b := range d.blocks {
		if b.layout == nil {
			anchors = append(anchors, Anchor{b.anchor, len(lines)})
			continue
		}
		lines = append(lines, b.layout(width)...)
	}
	return lines, anchors
}

// Paragraph returns a new document that starts with wrapped text.
func Paragraph(role theme.Role, text string) *Doc { return new(Doc).Text(role, text) }

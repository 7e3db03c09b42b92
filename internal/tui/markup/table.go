package markup

import (
	"bytes"
	"slices"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

const (
	// maxColumnWidth bounds the padding that one long cell adds to every other row.
	maxColumnWidth = 160
	// minColumnWidth is the narrowest column into which a cell is wrapped.
	minColumnWidth = 10
	// barWidth is the width of the line between two columns.
	barWidth = 3
)

// table is a table of GitHub Flavored Markdown. Its children are its cells, row by row.
type table struct {
	ast.BaseBlock
	shift []int // per column, the halves of the padding that go in front of the text
}

// cell is a block whose text goldmark parses like a paragraph.
type cell struct {
	ast.TextBlock
	column int
}

func (*table) Kind() ast.NodeKind              { return ast.KindTextBlock }
func (t *table) Dump(source []byte, level int) { ast.DumpHelper(t, source, level, nil, nil) }

// tableFinder turns the end of a paragraph into a table, from the line above the
// first delimiter row.
type tableFinder struct{}

func (tableFinder) Transform(p *ast.Paragraph, r text.Reader, _ parser.Context) {
	source, lines := r.Source(), p.Lines()
	for i := 1; i < lines.Len(); i++ {
		t := &table{shift: alignments(source, lines.At(i))}
		if t.shift == nil || len(t.shift) != len(splitRow(source, lines.At(i-1))) {
			continue
		}
		t.addRow(source, lines.At(i-1))
		for _, line := range lines.Sliced(i+1, lines.Len()) {
			t.addRow(source, line)
		}
		parent := p.Parent()
		parent.InsertAfter(parent, p, t)
		lines.SetSliced(0, i-1)
		if i == 1 {
			parent.RemoveChild(parent, p)
		}
		return
	}
}

func (t *table) addRow(source []byte, line text.Segment) {
	for column, segment := range splitRow(source, line) {
		c := &cell{column: column}
		c.Lines().Append(segment)
		t.AppendChild(t, c)
	}
}

// splitRow returns at least one cell. The last of maxColumns cells gets the rest.
func splitRow(source []byte, line text.Segment) (cells []text.Segment) {
	trimmed := func(start, stop int) text.Segment {
		for start < stop && source[start] <= ' ' {
			start++
		}
		for start < stop && source[stop-1] <= ' ' {
			stop--
		}
		return text.NewSegment(start, stop)
	}
	line = trimmed(line.Start, line.Stop)
	start := line.Start
	for i := start; i < line.Stop && len(cells) < maxColumns-1; i++ {
		if source[i] == '\\' {
			i++
		} else if source[i] == '|' {
			if i > line.Start {
				cells = append(cells, trimmed(start, i))
			}
			start = i + 1
		}
	}
	if start < line.Stop || cells == nil {
		cells = append(cells, trimmed(start, line.Stop))
	}
	return cells
}

// alignments returns table.shift for a delimiter row such as "|:--|--:|", else nil.
func alignments(source []byte, line text.Segment) (shift []int) {
	if row := line.Value(source); len(bytes.Trim(row, "|:- \t\n")) > 0 || !bytes.Contains(row, []byte("|")) {
		return nil
	}
	for _, segment := range splitRow(source, line) {
		dashes, left := bytes.CutPrefix(segment.Value(source), []byte(":"))
		dashes, right := bytes.CutSuffix(dashes, []byte(":"))
		switch {
		case len(dashes) == 0 || len(bytes.Trim(dashes, "-")) > 0:
			return nil
		case left && right:
			shift = append(shift, 1)
		case right:
			shift = append(shift, 2)
		default:
			shift = append(shift, 0)
		}
	}
	return shift
}

// grid is the text of a table's cells. Cells beyond the header's are shown too.
type grid struct {
	rows   [][]draw.Line
	widths []int // of the widest cell of each column
	shift  [maxColumns]int
}

func (r *renderer) table(t *table) *grid {
	g := new(grid)
	copy(g.shift[:], t.shift)
	for n := t.FirstChild(); n != nil; n = n.NextSibling() {
		column, role := n.(*cell).column, theme.Content
		if column == 0 {
			g.rows = append(g.rows, nil)
		}
		if len(g.rows) == 1 {
			role = theme.Bold
		}
		content := draw.Join(r.inlines(n, role)...)
		g.rows[len(g.rows)-1] = append(g.rows[len(g.rows)-1], content)
		if column == len(g.widths) {
			g.widths = append(g.widths, 0)
		}
		g.widths[column] = max(g.widths[column], min(content.Width(), maxColumnWidth))
	}
	return g
}

// layout wraps the cells of the widest columns until the table fits. A table with too
// many columns for that gives each row one line, and scrolls sideways.
func (g *grid) layout(width int) (lines []draw.Line) {
	widths, fits := g.fit(width)
	for i, row := range g.rows {
		cells, height := make([][]draw.Line, len(row)), 1
		for column, content := range row {
			cells[column] = row[column : column+1]
			if fits {
				cells[column] = content.Wrap(widths[column])
			}
			height = max(height, len(cells[column]))
		}
		for n := range height {
			lines = append(lines, g.line(cells, n, widths))
		}
		if i == 0 {
			var rule draw.Line
			for column := range row {
				rule = draw.Join(rule, draw.Text(theme.Border, "─┼─")[:min(column, 1)], draw.Stroke(widths[column]))
			}
			lines = append(lines, rule)
		}
	}
	return draw.Wide(lines)
}

// fit returns the widths of the columns in a pane, and whether they fit it.
func (g *grid) fit(width int) (widths []int, fits bool) {
	widths = slices.Clone(g.widths)
	excess := barWidth*(len(widths)-1) - width
	for _, w := range widths {
		excess += w
	}
	for ; excess > 0; excess-- {
		widest := slices.Index(widths, slices.Max(widths))
		if widths[widest] <= minColumnWidth {
			return g.widths, false
		}
		widths[widest]--
	}
	return widths, true
}

// line returns line n of a row whose cells are wrapped.
func (g *grid) line(cells [][]draw.Line, n int, widths []int) (line draw.Line) {
	bar := draw.Text(theme.Border, " │ ")
	for column, cell := range cells {
		if column > 0 {
			line = append(line, bar...)
		}
		var content draw.Line
		if n < len(cell) {
			content = cell[n]
		}
		padding := widths[column] - content.Width()
		before := padding * g.shift[column] / 2
		line = append(append(line, draw.Space(before)...), content...)
		if column < len(cells)-1 {
			line = append(line, draw.Space(padding-before)...)
		}
	}
	return line
}

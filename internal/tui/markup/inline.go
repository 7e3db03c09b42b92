package markup

import (
	"bytes"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/util"

	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// flow collects styled text. It joins adjacent text of one role before it sanitises
// it, because the parser splits text at every character that could be syntax.
type flow struct {
	block   ast.Node
	lines   []draw.Line
	role    theme.Role
	pending strings.Builder
}

func (f *flow) write(role theme.Role, text string) {
	if role != f.role {
		f.flush()
	}
	f.role = role
	f.pending.WriteString(text)
}

func (f *flow) flush() {
	last := &f.lines[len(f.lines)-1]
	*last = appendText(*last, f.role, strings.ReplaceAll(f.pending.String(), "\t", "    "))
	f.pending.Reset()
}

// appendText appends to l in place. A combining mark at the start of text gets a base
// of its own; otherwise many styled pieces could stack their marks on one cell.
func appendText(l draw.Line, role theme.Role, text string) draw.Line {
	first, _ := utf8.DecodeRuneInString(text)
	if text != "" && first >= 0x300 && !termtext.Unsafe(first) && termtext.Width(string(first)) == 0 {
		text = "◌" + text
	}
	return append(l, draw.Text(role, text)...)
}

// inlines returns at least one line. It keeps the line breaks of the source, as chat
// programs do.
func (r *renderer) inlines(block ast.Node, role theme.Role) []draw.Line {
	f := flow{block: block, lines: make([]draw.Line, 1)}
	f.write(role, r.indentation(block, 0))
	r.children(&f, block, role)
	f.flush()
	return f.lines
}

func (r *renderer) children(f *flow, parent ast.Node, role theme.Role) {
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		switch n := n.(type) {
		case *ast.Text:
			f.write(role, r.text(n))
			if n.HardLineBreak() && bytes.HasPrefix(r.source[n.Segment.Stop:], []byte(`\`)) {
				f.write(role, `\`) // it continues a command
			}
			if (n.SoftLineBreak() || n.HardLineBreak()) && (n.NextSibling() != nil || parent.Type() == ast.TypeInline) {
				f.flush()
				f.lines = append(f.lines, nil)
				f.write(role, r.indentation(f.block, n.Segment.Stop+1))
			}
		case *ast.CodeSpan:
			r.children(f, n, theme.Code)
		case *ast.Emphasis:
			r.emphasis(f, n)
		case *ast.Link:
			r.link(f, n, n.Destination, n.Title)
		case *ast.Image:
			f.write(theme.Remark, "Image: ")
			r.link(f, n, n.Destination, n.Title)
		default:
			r.children(f, n, role)
		}
	}
	if parent.Type() == ast.TypeBlock {
		r.findURLs(parent)
	}
}

// indentation returns the white space that the parser has removed from a line of a paragraph. The
// line is the first that starts at or after an offset.
func (r *renderer) indentation(block ast.Node, offset int) string {
	lines := block.Lines()
	i := sort.Search(lines.Len(), func(i int) bool { return lines.At(i).Start >= offset })
	isTopLevel := block.Kind() == ast.KindParagraph && block.Parent().Kind() == ast.KindDocument
	if i == lines.Len() || (i == 0 && !isTopLevel) {
		return ""
	}

	column := func(line int) int {
		const maxIndentation = 200
		start := lines.At(line).Start
		before := r.source[max(0, start-maxIndentation):start]
		return len(termtext.ExpandTabs(string(before[bytes.LastIndexByte(before, '\n')+1:])))
	}
	if isTopLevel {
		return strings.Repeat(" ", column(i))
	}
	return strings.Repeat(" ", max(0, column(i)-column(0)))
}

func (r *renderer) emphasis(f *flow, n *ast.Emphasis) {
	switch n.Level {
	case struck:
		r.children(f, n, theme.Struck)
	case italic: // *test* may be a glob, so its asterisks stay
		f.write(theme.Italic, "*")
		r.children(f, n, theme.Italic)
		f.write(theme.Italic, "*")
	default:
		r.children(f, n, theme.Bold)
	}
}

// text keeps backslashes and character references, except the escape of a table's separator.
func (r *renderer) text(n *ast.Text) string {
	text := strings.ReplaceAll(string(n.Value(r.source)), "\n", " ")
	_, inCell := n.Parent().(*cell)
	_, inSpanOfCell := n.Parent().Parent().(*cell)
	if inCell || inSpanOfCell {
		return strings.ReplaceAll(text, `\|`, "|")
	}
	return text
}

// unescape resolves backslash escapes and character references in one pass, so that
// the result of one is never read as another.
func unescape(source []byte) string {
	const longestReference = 34
	var b strings.Builder
	for i := 0; i < len(source); i++ {
		c := source[i]
		if c == '\\' && i+1 < len(source) && util.IsPunct(source[i+1]) {
			i++
			c = source[i]
		} else if c == '&' {
			name, _, closed := strings.Cut(string(source[i+1:min(len(source), i+longestReference)]), ";")
			if reference := []byte("&" + name + ";"); closed && !strings.ContainsAny(name, `&\`) {
				b.Write(util.ResolveEntityNames(util.ResolveNumericReferences(reference)))
				i += len(reference) - 1
				continue
			}
		}
		b.WriteByte(c)
	}
	return b.String()
}

// link shows the label, which the peer chose freely, and then the real target. Only
// a target is underlined, so a label cannot pose as one.
func (r *renderer) link(f *flow, n ast.Node, destination, title []byte) {
	target := unescape(destination)
	r.Links = append(r.Links, target)
	if label, ok := n.FirstChild().(*ast.Text); !ok || n.ChildCount() > 1 || r.text(label) != target {
		r.children(f, n, theme.Bold)
		f.write(theme.Remark, " (")
		defer f.write(theme.Remark, ")")
	}
	f.write(theme.Link, target)
	if len(title) > 0 {
		f.write(theme.Remark, ` "`+unescape(title)+`"`)
	}
}

// findURLs adds the web addresses that a block contains without link syntax.
func (r *renderer) findURLs(block ast.Node) {
	var plain strings.Builder
	_ = ast.Walk(block, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		text, isText := n.(*ast.Text)
		if isText && entering {
			plain.WriteString(r.text(text))
		} else if !isText || text.SoftLineBreak() || text.HardLineBreak() {
			plain.WriteByte(' ')
		}
		if n.Kind() == ast.KindLink || n.Kind() == ast.KindImage {
			return ast.WalkSkipChildren, nil
		}
		return ast.WalkContinue, nil
	})
	for word := range strings.FieldsSeq(plain.String()) {
		word = strings.TrimRight(strings.TrimLeft(word, `("'<`), `.,;:!?"'>`)
		if !strings.Contains(word, "(") {
			word = strings.TrimRight(word, ")")
		}
		if strings.HasPrefix(word, "https://") || strings.HasPrefix(word, "http://") {
			r.Links = append(r.Links, word)
		}
	}
}

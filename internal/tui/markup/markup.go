// Package markup renders the Markdown and JSON of a message as a document.
//
// The text is untrusted. It reaches the screen only through package draw, which
// sanitises it. A text without clear signs of Markdown keeps every character. In any other,
// the renderer hides nothing but Markdown's own punctuation: HTML, escapes and
// link definitions stay visible as text, and every link shows its target.
package markup

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/yuin/goldmark/ast"

	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// Rendered is a formatted message and the parts of it that can be copied.
type Rendered struct {
	Doc   *draw.Doc
	Code  []CodeBlock
	Links []string // targets, in order of appearance; not sanitised
	Hides bool     // Doc may lack characters of the text
}

// CodeBlock is a block of code as it was written. It is not sanitised.
type CodeBlock struct{ Language, Text string }

// Render indents text that is a JSON object or array, formats Markdown, and shows any other text
// as it was written.
func Render(text string) Rendered {
	if indented, ok := indentJSON(text); ok {
		return Rendered{Doc: new(draw.Doc).Lines(codeLines(indented, "json")...)}
	}

	text = strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n")
	sections := splitDiffs(strings.Trim(text, "\n"))
	if isScript(text) {
		return Rendered{Doc: literal(sections)}
	}

	r := renderer{Rendered: Rendered{Doc: new(draw.Doc)}}
	for _, s := range sections {
		if s.isDiff {
			r.Doc.Gap().Append(literal([]section{s}))
			continue
		}

		r.source = []byte(s.text)
		root := parse(r.source)
		r.Hides = r.Hides || isMarkdown(root)
		r.Doc.Gap().Append(r.blocks(root, false))
	}

	if !r.Hides {
		r.Doc = literal(sections)
	}
	return r.Rendered
}

// Preview returns the leading headings and paragraphs of a short text without their
// Markdown syntax. Text that starts with anything else is returned as it is.
func Preview(text string) string {
	if !strings.ContainsAny(text, "#*`[") || isScript(text) {
		return text
	}

	first := splitDiffs(text)[0]
	r := renderer{source: []byte(first.text)}
	root := parse(r.source)
	if first.isDiff || !isMarkdown(root) {
		return text
	}

	var parts []string
	for n := root.FirstChild(); n != nil && (n.Kind() == ast.KindHeading || n.Kind() == ast.KindParagraph); n = n.NextSibling() {
		for _, line := range r.inlines(n, theme.Content) {
			parts = append(parts, line.String())
		}
	}
	return cmp.Or(strings.Join(parts, " "), text)
}

// indentJSON reports false for other text, and for JSON that is nested so deeply that
// the result would be mostly spaces.
func indentJSON(text string) (string, bool) {
	text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff"))
	if text == "" || text[0] != '{' && text[0] != '[' || jsonDepth(text) > maxJSONDepth {
		return "", false
	}
	var b bytes.Buffer
	err := json.Indent(&b, []byte(text), "", "  ")
	return b.String(), err == nil
}

func jsonDepth(text string) (deepest int) {
	for i, depth := 0, 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			n := quotedLen(text[i:])
			if n == 1 {
				return deepest // not JSON
			}
			i += n - 1
		case '{', '[':
			depth++
			deepest = max(deepest, depth)
		case '}', ']':
			depth--
		}
	}
	return deepest
}

type renderer struct {
	source []byte
	Rendered
}

// blocks renders the children of a node, with empty lines between them unless tight.
func (r *renderer) blocks(parent ast.Node, tight bool) *draw.Doc {
	doc := new(draw.Doc)
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		if !tight {
			doc.Gap()
		}
		switch n := n.(type) {
		case *ast.Heading:
			lines := r.inlines(n, theme.Heading)
			lines[0] = draw.Join(draw.Text(theme.Accent, strings.Repeat("#", n.Level)+" "), lines[0])
			doc.Flow(lines...)
		case *ast.ThematicBreak:
			doc.Lines(draw.Stroke(8))
		case *ast.Blockquote:
			bar := draw.Text(theme.Muted, "▎ ")
			doc.Indent(bar, bar, r.blocks(n, false))
		case *ast.List:
			r.list(doc, n)
		case *ast.FencedCodeBlock:
			info := ""
			if n.Info != nil {
				info = string(n.Info.Value(r.source))
			}
			r.code(doc, n, info)
		case *ast.CodeBlock:
			r.code(doc, n, "")
		case *table:
			doc.Fitted(r.table(n).layout)
		default:
			doc.Flow(r.inlines(n, theme.Content)...)
		}
	}
	return doc
}

func (r *renderer) list(doc *draw.Doc, list *ast.List) {
	number := list.Start
	for item := list.FirstChild(); item != nil; item, number = item.NextSibling(), number+1 {
		if !list.IsTight && item != list.FirstChild() {
			doc.Gap()
		}
		marker := draw.Text(theme.Muted, "• ")
		if list.Marker == '+' { // in an indented diff, the two sides must differ
			marker = draw.Text(theme.Content, "+ ")
		}
		if list.IsOrdered() {
			// CommonMark would renumber the items, but a reply to "3." must stay "3.".
			if written, ok := r.itemNumber(item); ok {
				number = written
			}
			marker = draw.Text(theme.Content, strconv.Itoa(number)+string(list.Marker)+" ")
		}
		doc.Indent(marker, draw.Space(marker.Width()), r.blocks(item, list.IsTight))
	}
}

func (r *renderer) itemNumber(item ast.Node) (int, bool) {
	rest := bytes.TrimLeft(r.source[min(max(0, item.Pos()), len(r.source)):], " \t")
	n, err := strconv.Atoi(string(rest[:len(rest)-len(bytes.TrimLeft(rest, "0123456789"))]))
	return n, err == nil
}

// code adds a block under its info string. JSON on a single line is indented.
func (r *renderer) code(doc *draw.Doc, n ast.Node, info string) {
	text := strings.TrimSuffix(string(n.Lines().Value(r.source)), "\n")
	language, _, _ := strings.Cut(strings.ToLower(info), " ")
	r.Code = append(r.Code, CodeBlock{language, text})
	if (language == "json" || language == "") && !strings.Contains(text, "\n") {
		if indented, ok := indentJSON(text); ok {
			text, language = indented, "json"
		}
	}
	bar := draw.Text(theme.Border, "│ ")
	if info != "" {
		doc.Indent(draw.Text(theme.Border, "╭ "), bar, draw.Paragraph(theme.Remark, info))
	}
	doc.Indent(bar, bar, new(draw.Doc).Lines(codeLines(text, language)...))
}

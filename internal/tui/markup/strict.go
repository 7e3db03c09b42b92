package markup

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// The parsers in this file accept less than CommonMark does, so that a command or a formula
// within a report keeps its characters.

// The levels of the emphasis nodes for ~~text~~ and *text*.
const (
	struck = -1
	italic = 1
)

// emphasisParser reads asterisks or double tildes around whole words. Those in 2**3**4 and
// **/tmp/** stay text, and so does every underscore.
type emphasisParser struct{ mark byte }

func (p emphasisParser) Trigger() []byte                         { return []byte{p.mark} }
func (p emphasisParser) IsDelimiter(b byte) bool                 { return b == p.mark }
func (emphasisParser) CanOpenCloser(a, b *parser.Delimiter) bool { return a.Char == b.Char }

func (p emphasisParser) OnMatch(length int) ast.Node {
	if p.mark == '~' {
		return ast.NewEmphasis(struck)
	}
	return ast.NewEmphasis(length)
}

func (p emphasisParser) Parse(_ ast.Node, r text.Reader, pc parser.Context) ast.Node {
	before := r.PrecendingCharacter()
	if before == rune(p.mark) {
		return nil
	}
	line, segment := r.PeekLine()
	d := parser.ScanDelimiter(line, before, 1, p)
	if d == nil || d.Length > 3 || (p.mark == '~' && d.Length != 2) {
		return nil
	}

	rest := line[d.Length:]
	after, _ := utf8.DecodeRune(rest)
	afterPunctuation, _ := utf8.DecodeRune(bytes.TrimLeft(rest, `.,;:!?)]"'*~`))
	startsWord := separatesWords(before) || strings.ContainsRune(`(["|*~`, before)
	endsWord := separatesWords(afterPunctuation) || after == ']'
	d.CanOpen = d.CanOpen && startsWord && !strings.ContainsRune(`/\.,)`, after)
	d.CanClose = d.CanClose && endsWord && !strings.ContainsRune(`/\(`, before)
	if !d.CanOpen && !d.CanClose {
		return nil
	}

	d.Segment = segment.WithStop(segment.Start + d.Length)
	r.Advance(d.Length)
	pc.PushDelimiter(d)
	return d
}

// separatesWords is also true at the end of a text, and in scripts that put no space before a suffix
// or between words.
func separatesWords(r rune) bool {
	if r < utf8.RuneSelf {
		return unicode.IsSpace(r)
	}
	return !unicode.IsLetter(r) || unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai)
}

// linkParser leaves handlers[0](event) and [a-z](x|y) as text.
type linkParser struct{ bounded }

func (p linkParser) Parse(parent ast.Node, r text.Reader, pc parser.Context) ast.Node {
	line, _ := r.PeekLine()
	before := r.PrecendingCharacter()
	startsWord := separatesWords(before) || strings.ContainsRune(`(["|*~`, before)
	if line[0] != ']' && (!startsWord || !hasAddress(line)) {
		return nil
	}
	return p.bounded.Parse(parent, r, pc)
}

// hasAddress reports whether a URL or a path follows the first closing bracket of a line.
func hasAddress(line []byte) bool {
	const maxLabel, maxAddress = 512, 64
	_, target, _ := bytes.Cut(line[:min(len(line), maxLabel)], []byte("]"))
	target, ok := bytes.CutPrefix(target[:min(len(target), maxAddress)], []byte("("))
	target, _, _ = bytes.Cut(target, []byte(")"))
	isPath := bytes.ContainsAny(target, "./#") && !bytes.ContainsAny(target, `|*+\`)
	return ok && (isPath || bytes.Contains(target, []byte("://")))
}

// except opens no block on a line that starts with one of its prefixes.
type except struct {
	parser.BlockParser
	prefixes []string
}

func (e except) Open(parent ast.Node, r text.Reader, pc parser.Context) (ast.Node, parser.State) {
	line, _ := r.PeekLine()
	line = bytes.TrimLeft(line, " \t")
	for _, prefix := range e.prefixes {
		if parent.Kind() != ast.KindList && bytes.HasPrefix(line, []byte(prefix)) {
			return nil, parser.NoChildren
		}
	}
	return e.BlockParser.Open(parent, r, pc)
}

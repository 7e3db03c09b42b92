package mention

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// prose returns a text without the parts in which an "@" mentions nobody: code, quoted lines,
// URLs and escaped characters. A line break replaces each, so no name spans one.
//
// The syntax is that of Markdown, except that a quotation ends with its last marked line. In a
// chat, the line after it is the answer.
func prose(text string) string {
	var out, paragraph strings.Builder
	var fence string // opened the present code block
	inList := false
	for line := range strings.Lines(text) {
		content := strings.TrimSpace(line)
		indented := strings.HasPrefix(line, "    ") || strings.HasPrefix(line, "\t")
		item := withoutListMarker(content)
		switch {
		case fence != "":
			// People also close a block at the end of its last line.
			if strings.HasSuffix(content, fence) {
				fence = ""
			}
		case content == "", indented && !inList && paragraph.Len() == 0:
		case strings.HasPrefix(item, ">"), strings.HasPrefix(item, "＞"):
		default:
			inList = item != content || inList && (line[0] == ' ' || indented)
			if fence = openingFence(item); fence == "" {
				paragraph.WriteString(line)
				continue
			}
		}
		writeInline(&out, paragraph.String())
		paragraph.Reset()
	}
	writeInline(&out, paragraph.String())
	return out.String()
}

// withoutListMarker removes "- " or "1. " from the start of a line.
func withoutListMarker(line string) string {
	marker, rest, found := strings.Cut(line, " ")
	afterNumber := strings.TrimLeft(marker, "0123456789")
	if found && (marker == "-" || marker == "*" || marker == "+" || afterNumber != marker && (afterNumber == "." || afterNumber == ")")) {
		return strings.TrimSpace(rest)
	}
	return line
}

// openingFence returns the backticks or tildes with which a line opens a code block, or "".
func openingFence(line string) string {
	for _, mark := range []string{"`", "~"} {
		if info := strings.TrimLeft(line, mark); len(line)-len(info) >= 3 && !strings.Contains(info, mark) {
			return line[:len(line)-len(info)]
		}
	}
	return ""
}

// writeInline writes a paragraph without its code spans, URLs and escaped characters.
func writeInline(out *strings.Builder, text string) {
	for text != "" {
		n := 0
		switch {
		case len(text) > 1 && text[0] == '\\' && strings.IndexByte("\\`@", text[1]) >= 0:
			n = 2
		case strings.HasPrefix(text, "\\＠"):
			n = len("\\＠")
		case text[0] == '`':
			n = codeSpanLength(text)
		case strings.HasPrefix(text, "://"), strings.HasPrefix(text, "www."), strings.HasPrefix(text, "mailto:"):
			n = len(text) - len(strings.TrimLeftFunc(text, isURLRune))
		}
		if n == 0 {
			out.WriteByte(text[0])
		} else {
			out.WriteByte('\n')
		}
		text = text[max(n, 1):]
	}
}

// codeSpanLength returns the length of the code span at the start of a text. If nothing closes
// the span, it returns the number of its backticks.
func codeSpanLength(text string) int {
	rest := strings.TrimLeft(text, "`")
	opening := len(text) - len(rest)
	for i := strings.IndexByte(rest, '`'); i >= 0; i = strings.IndexByte(rest, '`') {
		run := rest[i:]
		if rest = strings.TrimLeft(run, "`"); len(run)-len(rest) == opening {
			return len(text) - len(rest)
		}
	}
	return opening
}

func isURLRune(r rune) bool {
	if r >= utf8.RuneSelf {
		return roster.IsNameRune(r)
	}
	return !unicode.IsSpace(r) && !strings.ContainsRune("<>\"`", r)
}

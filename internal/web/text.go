package web

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/internal/text/termtext"
)

const (
	softHyphen = '\u00ad'
	// maxDirectionRun is the longest run of direction controls that stays invisible. A longer
	// one could hide data.
	maxDirectionRun = 2
	// A text is folded if it is more than twice as long as its excerpt.
	excerptLength, excerptLines = 600, 10
)

// isDirectionControl reports whether r is a mark, an embedding or an isolate. An override is none,
// because it can reverse the digits of a number.
func isDirectionControl(r rune) bool {
	return r > unicode.MaxASCII && unicode.Is(unicode.Bidi_Control, r) && r != '\u202d' && r != '\u202e'
}

func isRightToLeft(r rune) bool {
	return r > unicode.MaxASCII && unicode.IsLetter(r) && unicode.In(r, unicode.Hebrew, unicode.Arabic, unicode.Syriac, unicode.Thaana, unicode.Nko, unicode.Adlam)
}

// readable is [termtext.Text] for a browser. It keeps the direction controls in the lines of a
// right-to-left text, and a soft hyphen within a word. The result needs a block of its own, which
// ends the effect of those controls.
func readable(text string) string {
	var b strings.Builder
	hasRightToLeft := strings.ContainsFunc(text, isRightToLeft)
	for line := range strings.Lines(text) {
		directed := hasRightToLeft && (strings.ContainsFunc(line, isRightToLeft) || !strings.ContainsFunc(line, unicode.IsLetter))
		start, run, previous := 0, 0, rune(0)
		for i, r := range line {
			end, keep := i+utf8.RuneLen(r), false
			if isDirectionControl(r) {
				run++
				keep = directed && run <= maxDirectionRun
			} else if run = 0; r == softHyphen {
				next, _ := utf8.DecodeRuneInString(line[end:])
				keep = unicode.IsLetter(previous) && unicode.IsLetter(next)
			}
			if previous = r; keep {
				b.WriteString(termtext.Text(line[start:i]))
				b.WriteRune(r)
				start = end
			}
		}
		b.WriteString(termtext.Text(line[start:]))
	}
	return b.String()
}

// oneLine returns a text without line breaks, direction controls and soft hyphens.
func oneLine(text string) string {
	return strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		if r == softHyphen || isDirectionControl(r) {
			return -1
		}
		return r
	}, text)), " ")
}

// startOf returns at most the given numbers of characters and lines of a text.
func startOf(text string, length, lines int) string {
	for i, r := range text {
		if r == '\n' {
			lines--
		}
		if length--; length < 0 || lines == 0 {
			return text[:i]
		}
	}
	return text
}

// quote sets what a peer or an agent wrote apart from the words of the page.
func quote(text string) fragment {
	if text == "" {
		return fragment{}
	}
	return build(`<blockquote dir="auto">{}</blockquote>`, exact(readable(text)))
}

// foldedQuote is quote, but shows only the start of a long text until the reader asks for all.
func foldedQuote(text string) fragment {
	if startOf(text, 2*excerptLength, 2*excerptLines) == text {
		return quote(text)
	}
	return build(`<div class="fold">{}<details><summary>Whole text ({} characters)</summary>{}</details></div>`,
		quote(startOf(text, excerptLength, excerptLines)+"…"), utf8.RuneCountInString(text), quote(text))
}

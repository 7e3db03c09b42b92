package cli

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/internal/termtext"
)

// result is the answer of a command. Its JSON form is the contract; text is a
// rendering of the same value.
type result interface {
	// text writes the answer for people.
	text(p *page)
}

// page renders text: aligned on a terminal, tab-separated in a pipe.
type page struct {
	w       io.Writer
	TTY     bool         // the output is a terminal
	Columns int          // width of the terminal, or 0
	Style   timeStyle    // how to show times; "" selects by TTY
	UTC     bool         // show times in UTC
	Command string       // the command whose result this is
	Now     func() int64 // Unix seconds
	// Say writes a remark that is not part of the result.
	Say func(format string, args ...any)

	headed bool // the first line has the titles of columns
}

// row writes one line of columns.
func (p *page) row(columns ...string) {
	fmt.Fprintln(p.w, strings.Join(columns, "\t"))
}

// head writes the titles of columns, on a terminal only.
func (p *page) head(titles ...string) {
	if p.TTY {
		p.headed = true
		p.row(titles...)
	}
}

// line writes one formatted line.
func (p *page) line(format string, args ...any) {
	fmt.Fprintf(p.w, format+"\n", args...)
}

// id shows an ACE ID: whole in a pipe, shortened on a terminal.
func (p *page) id(aceID string) string {
	if p.TTY {
		return shortID(aceID)
	}
	return aceID
}

// time shows Unix seconds as the flags ask: by default relative on a terminal
// and RFC 3339 in a pipe.
func (p *page) time(t int64) string {
	return formatTime(t, p.Now(), p.timeStyle(), p.UTC)
}

// at is time in a sentence: "at" a point in time, or a span "ago".
func (p *page) at(t int64) string {
	if p.timeStyle() == timeRelative {
		return p.time(t)
	}
	return "at " + p.time(t)
}

func (p *page) timeStyle() timeStyle {
	if style := p.Style; style != "" || !p.TTY {
		return style
	}
	return timeRelative
}

// timeOr shows a time that may be missing.
func (p *page) timeOr(t *int64) string {
	if t == nil {
		return "-"
	}
	return p.time(*t)
}

// number shows an integer.
func (p *page) number(n int64) string { return strconv.FormatInt(n, 10) }

// numberOr shows an integer that may be missing.
func (p *page) numberOr(n *int64, missing string) string {
	if n == nil {
		return missing
	}
	return p.number(*n)
}

// peer shows a peer by the name you gave it, else by its ACE ID.
func (p *page) peer(aceID string, name *string) string {
	if name != nil {
		return termtext.Line(*name)
	}
	return p.id(aceID)
}

// peerFull shows a peer by both.
func (p *page) peerFull(aceID string, name *string) string {
	if name != nil {
		return termtext.Line(*name) + " (" + aceID + ")"
	}
	return aceID
}

// messageID shows a message ID: whole in a pipe, on a terminal the part that is
// enough for ace read and ace outbox show.
func (p *page) messageID(id string) string {
	if p.TTY && len(id) > messageIDShown {
		return id[:messageIDShown]
	}
	return id
}

const messageIDShown = 8

// quote shows text of others as the last column of a line: cleaned, on one
// line, and on a terminal cut to half of its width.
func (p *page) quote(text string) string {
	text = termtext.Line(strings.Join(strings.Fields(text), " "))
	most := p.Columns / 2
	if runes := []rune(text); p.TTY && most > 8 && len(runes) > most {
		return string(runes[:most-1]) + "…"
	}
	return text
}

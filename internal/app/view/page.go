package view

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Result is the output of a command. Its JSON form is stable; its text form is for
// people.
type Result interface {
	// Render writes the result for people.
	Render(p *Page)
}

// Page renders text: aligned on a terminal, tab-separated in a pipe.
type Page struct {
	W       io.Writer
	TTY     bool         // the output is a terminal
	Columns int          // width of the terminal, or 0
	Style   TimeStyle    // how to show times; "" selects by TTY
	UTC     bool         // show times in UTC
	Command string       // the command whose result this is
	Now     func() int64 // Unix seconds
	// Automatic is true if the reader is an agent or a handler.
	Automatic bool
	// Say writes a remark that is not part of the result.
	Say func(format string, args ...any)
	// NameOf, if not nil, returns the petname or handle of a peer, or "".
	NameOf func(aceID string) string
	// TypedName, if not nil, returns the name by which the user has called a peer, or "".
	TypedName func(aceID string) string
	// CommandLine, if not nil, returns an ace command that acts as the reader's identity.
	CommandLine func(args string) string

	// During Layout, these record the lines from Head and the cells from Quote.
	titles, quotes map[string]bool
}

// OwnCommand returns a command for the reader to run.
func (p *Page) OwnCommand(args string) string {
	if p.CommandLine == nil {
		return "ace " + args
	}
	return p.CommandLine(args)
}

// Row writes one line of columns.
func (p *Page) Row(columns ...string) {
	fmt.Fprintln(p.W, strings.Join(columns, "\t"))
}

// Head writes the titles of columns, on a terminal only.
func (p *Page) Head(titles ...string) {
	if p.titles != nil {
		p.titles[strings.Join(titles, "\t")] = true
	}
	if p.TTY {
		p.Row(titles...)
	}
}

// Line writes one formatted line.
func (p *Page) Line(format string, args ...any) {
	fmt.Fprintf(p.W, format+"\n", args...)
}

// ID shows an ACE ID: whole in a pipe, shortened on a terminal.
func (p *Page) ID(aceID string) string {
	if p.TTY {
		return ShortID(aceID)
	}
	return aceID
}

// Time shows Unix seconds as the flags ask: by default relative on a terminal
// and RFC 3339 in a pipe.
func (p *Page) Time(t int64) string {
	return formatTime(t, p.Now(), p.timeStyle(), p.UTC)
}

// At shows a time inside a sentence, with "at" before an absolute time.
func (p *Page) At(t int64) string {
	if p.timeStyle() == TimeRelative {
		return p.Time(t)
	}
	return "at " + p.Time(t)
}

func (p *Page) timeStyle() TimeStyle {
	if style := p.Style; style != "" || !p.TTY {
		return style
	}
	return TimeRelative
}

// TimeOr shows a time that may be missing.
func (p *Page) TimeOr(t *int64) string {
	if t == nil {
		return "-"
	}
	return p.Time(*t)
}

// Number shows an integer.
func (p *Page) Number(n int64) string { return strconv.FormatInt(n, 10) }

// NumberOr shows an integer that may be missing.
func (p *Page) NumberOr(n *int64, missing string) string {
	if n == nil {
		return missing
	}
	return p.Number(*n)
}

// PeerName returns name if it is set. Otherwise, on a terminal, it looks up the
// peer's petname or handle. It returns "" if there is none. On a terminal, the name
// that the user has typed takes precedence.
func (p *Page) PeerName(aceID string, name *string) string {
	switch {
	case p.TTY && p.TypedName != nil && p.TypedName(aceID) != "":
		return termtext.Line(p.TypedName(aceID))
	case name != nil:
		return termtext.Line(*name)
	case p.TTY && p.NameOf != nil:
		return termtext.Line(p.NameOf(aceID))
	}
	return ""
}

// Peer shows a peer by [Page.PeerName], or else by its ACE ID.
func (p *Page) Peer(aceID string, name *string) string {
	return cmp.Or(p.PeerName(aceID, name), p.ID(aceID))
}

// PeerFull shows a peer by its name and its full ACE ID.
func (p *Page) PeerFull(aceID string, name *string) string {
	if shown := p.PeerName(aceID, name); shown != "" {
		return shown + " (" + aceID + ")"
	}
	return aceID
}

// MessageID shows a message ID: whole in a pipe, on a terminal the part that is
// enough for ace read and ace outbox show.
func (p *Page) MessageID(id string) string {
	if p.TTY && len(id) > MessageIDShown {
		return id[:MessageIDShown]
	}
	return id
}

// MessageIDShown is the length of an abbreviated message ID.
const MessageIDShown = 8

// Quote sanitises untrusted text for the last column of a row. On a terminal the
// text is cut to half the width, or less if the row needs it.
func (p *Page) Quote(text string) string {
	text = termtext.Line(strings.Join(strings.Fields(text), " "))
	if limit := p.Columns / 2; p.TTY && limit > 8 {
		text = termtext.Truncate(text, limit)
	}
	if p.quotes != nil {
		p.quotes[text] = true
	}
	return text
}

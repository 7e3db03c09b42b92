// Package theme maps the roles of text on screen to colours and attributes.
package theme

import (
	"io"
	"strings"

	"github.com/charmbracelet/lipgloss"
	"github.com/muesli/termenv"
)

// Names lists the themes. "auto" chooses dark or light by the terminal's
// background, and "ansi" uses the terminal's own 16 colours.
var Names = []string{"auto", "dark", "light", "ansi"}

// Role says what a piece of text is.
type Role uint8

// The roles.
const (
	Plain   Role = iota
	Content      // message text, which ASCII mode leaves unchanged
	Claim        // what a peer says about itself
	Strong
	Muted
	Border
	Accent // focus, and the user's own messages
	Title
	Peer
	Good
	Warn
	Bad
	Badge
	Match
	Cursor
	roleCount
)

type palette struct {
	text, muted, border, accent, peer, good, warn, bad, surface lipgloss.Color
}

var palettes = map[string]palette{
	"dark":  {"#d8dee9", "#98a2b8", "#4b546c", "#82aaff", "#d0a3f5", "#8fd694", "#f0c674", "#ff8b92", "#2b3040"},
	"light": {"#24292f", "#57606a", "#b4bcc8", "#0b57c9", "#7a35c4", "#146c2e", "#845400", "#bc1c2b", "#e6ebf4"},
	"ansi":  {accent: "6", peer: "5", good: "2", warn: "3", bad: "1"},
}

// Theme renders text for one terminal.
type Theme struct {
	normal, raised [roleCount]lipgloss.Style
	ascii          bool
}

// New returns the theme "dark", "light" or "ansi" for a terminal's colour
// profile. Without colours it still uses bold, italic and reverse video.
func New(name string, profile termenv.Profile, ascii bool) *Theme {
	p := palettes[name]
	switch profile {
	case termenv.ANSI:
		p = palettes["ansi"]
	case termenv.ANSI256:
		// The nearest colours to the tinted surfaces are too saturated.
		p.surface = map[string]lipgloss.Color{"dark": "236", "light": "255"}[name]
	case termenv.Ascii:
		p, profile = palette{}, termenv.ANSI
	}
	r := lipgloss.NewRenderer(io.Discard)
	r.SetColorProfile(profile)
	t := &Theme{normal: p.styles(r.NewStyle()), ascii: ascii}
	for role, style := range t.normal {
		t.raised[role] = style.Background(p.surface)
		if p.surface == "" {
			t.raised[role] = r.NewStyle().Reverse(!style.GetReverse()).Bold(style.GetBold())
		}
	}
	return t
}

func (p palette) styles(base lipgloss.Style) [roleCount]lipgloss.Style {
	fg := base.Foreground
	return [roleCount]lipgloss.Style{
		Plain:   fg(p.text),
		Content: fg(p.text),
		Claim:   fg(p.text).Italic(true),
		Strong:  fg(p.text).Bold(true),
		Muted:   fg(p.muted).Faint(p.muted == ""),
		Border:  fg(p.border).Faint(p.border == ""),
		Accent:  fg(p.accent),
		Title:   fg(p.accent).Bold(true),
		Peer:    fg(p.peer).Bold(true),
		Good:    fg(p.good),
		Warn:    fg(p.warn),
		Bad:     fg(p.bad).Bold(true),
		Badge:   fg(p.accent).Reverse(true).Bold(true),
		Match:   fg(p.warn).Reverse(true),
		Cursor:  base.Reverse(true),
	}
}

// Render styles sanitised text. Raised text has the background of the status
// bar and of the selected row.
func (t *Theme) Render(text string, role Role, raised bool) string {
	if t.ascii && role != Content && role != Claim && role != Match {
		text = strings.Map(asciiGlyph, text)
	}
	if raised {
		return t.raised[role].Render(text)
	}
	return t.normal[role].Render(text)
}

// asciiGlyphs has a replacement of the same width for each glyph of the TUI.
var asciiGlyphs = map[rune]rune{
	'╭': '+', '╮': '+', '╰': '+', '╯': '+', '─': '-', '│': '|', '┃': '#', '▌': '>',
	'●': '*', '○': 'o', '•': '*', '·': '-', '…': '~', '✓': '+', '✗': 'x', '→': '>',
	'‹': '<', '›': '>', '↓': 'v',
}

func asciiGlyph(r rune) rune {
	if ascii, ok := asciiGlyphs[r]; ok {
		return ascii
	}
	return r
}

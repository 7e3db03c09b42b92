package draw

import (
	"strings"

	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// Spoken returns the text of l for a screen reader, without styles, padding and
// decorative glyphs. The bar in front of quoted text becomes ">".
func (l Line) Spoken() string {
	var b strings.Builder
	for _, s := range l {
		if s.role == theme.Content || s.role == theme.Claim {
			b.WriteString(s.text)
		} else {
			b.WriteString(strings.Map(spokenGlyph, s.text))
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

func spokenGlyph(r rune) rune {
	switch {
	case r == '│':
		return '>'
	case strings.ContainsRune("─●○·✓✗→", r):
		return ' '
	}
	return r
}

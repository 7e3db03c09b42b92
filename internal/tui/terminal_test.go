package tui

import (
	"io"
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/muesli/termenv"

	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// TestBackgroundReply sends the terminal's bytes through bubbletea's real parser.
// The reply must choose the theme, and "q" after it must still quit.
func TestBackgroundReply(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for reply, name := range map[string]string{
		"":                               "ansi",
		"\x1b]":                          "ansi",
		"\x1b]11;rgb:zz\a":               "ansi",
		"\x1b]11;rgb:1e1e/1d1d/2e2e\a":   "dark",
		"\x1b]11;rgba:fd/f6/e3/ff\x1b\\": "light",
	} {
		m := must(newModel(w.ctx, w.newApp, Options{Out: io.Discard, Getenv: func(name string) string { return w.env[name] }}))
		must(tea.NewProgram(m, tea.WithInput(strings.NewReader(reply+"q")), tea.WithOutput(io.Discard), tea.WithoutSignalHandler()).Run())
		m.shutdown()
		got, want := m.theme.Render("x", theme.Accent, false), theme.New(name, termenv.TrueColor, false).Render("x", theme.Accent, false)
		if got != want {
			t.Errorf("reply %q: got %q, want %q of the theme %s", reply, got, want, name)
		}
	}
}

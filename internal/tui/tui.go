// Package tui is the full-screen inbox. It is a front end of package app: it shows
// what the store holds and leaves every rule to the session.
//
// All state is in one model, which only bubbletea's event loop touches. Store and
// network calls run as jobs (jobs.go). Each mailbox is a box with entries (box.go)
// and has its own file.
package tui

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/muesli/termenv"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// Options configure the TUI.
type Options struct {
	Identity string              // "" for the default identity
	Keys     map[string][]string // command to keys; see keymap.New
	Theme    string              // one of theme.Names; "" is "auto"

	NoColor   bool
	ASCII     bool // also chosen when the locale is not UTF-8
	Mouse     bool
	Bell      bool // ring when a message or contact request arrives
	Clipboard bool // allow copying with OSC 52

	In     io.Reader // the terminal
	Out    io.Writer
	Getenv func(string) string
}

// Run shows the TUI until the user quits or ctx is cancelled. It calls newApp with
// the callbacks through which the application asks the user.
func Run(ctx context.Context, newApp func(app.UI) (*app.App, error), o Options) error {
	m, err := newModel(ctx, newApp, o)
	if err != nil {
		return err
	}
	defer m.shutdown()
	options := []tea.ProgramOption{
		tea.WithContext(ctx), tea.WithInput(o.In), tea.WithOutput(o.Out), tea.WithAltScreen(),
	}
	if o.Mouse {
		options = append(options, tea.WithMouseCellMotion())
	}
	_, err = tea.NewProgram(m, options...).Run()
	if ctx.Err() != nil || errors.Is(err, tea.ErrInterrupted) {
		return nil
	}
	return err
}

// environment lets termenv read the variables of Options.Getenv.
type environment func(string) string

func (e environment) Getenv(name string) string { return e(name) }
func (environment) Environ() []string           { return nil }

// detectTheme chooses colours and glyphs. It asks the terminal for its background
// only if the answer matters.
func (o Options) detectTheme() (*theme.Theme, error) {
	name := cmp.Or(o.Theme, "auto")
	if !slices.Contains(theme.Names, name) {
		return nil, fault.New(fault.InvalidArgument, "%.40q is not a theme; use one of %s", name, strings.Join(theme.Names, ", "))
	}
	terminal := termenv.NewOutput(o.Out, termenv.WithEnvironment(environment(o.Getenv)), termenv.WithTTY(true))
	colors := terminal.EnvColorProfile()
	if o.NoColor {
		colors = termenv.Ascii
	}
	if name == "auto" && (colors == termenv.TrueColor || colors == termenv.ANSI256) {
		name = themeFor(terminal.BackgroundColor())
	}
	locale := cmp.Or(o.Getenv("LC_ALL"), o.Getenv("LC_CTYPE"), o.Getenv("LANG"), "UTF-8")
	return theme.New(name, colors, o.ASCII || !strings.Contains(strings.ToUpper(locale), "UTF")), nil
}

// themeFor returns the theme for a background. If the terminal did not report one,
// only its own palette is certain to be readable.
func themeFor(background termenv.Color) string {
	if _, reported := background.(termenv.RGBColor); !reported {
		return "ansi"
	}
	if _, _, lightness := termenv.ConvertToRGB(background).Hsl(); lightness < 0.5 {
		return "dark"
	}
	return "light"
}

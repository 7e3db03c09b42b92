package tui

import (
	"bytes"
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/text/filekind"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/markup"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// maxViewBytes is the size of the largest file that the TUI shows. It is laid out whole.
const maxViewBytes = 1 << 20

// viewFile shows a received text file without writing it to disk.
func (m *model) viewFile(f core.File) {
	save := " Press " + m.keys.Key(keymap.Save) + " to save it."
	switch {
	case !f.Stored || f.Outgoing:
		m.say(theme.Warn, cmp.Or(fileNote(f), "Only a received file can be shown."))
		return
	case f.Size > maxViewBytes:
		m.say(theme.Warn, "The file is larger than "+termtext.Size(maxViewBytes)+"."+save)
		return
	}

	var (
		shown markup.Rendered
		raw   = m.raw || m.options.Linear
	)
	m.await(func(ctx context.Context, s *app.Session) error {
		var content bytes.Buffer
		if err := files.Of(s).Copy(ctx, f, &content); err != nil {
			return err
		}

		text, isText := filekind.Text(content.Bytes())
		switch {
		case !isText:
		case isMarkdownName(f.Name) && !raw:
			shown = markup.Render(string(text))
			shown.Doc = shown.Doc.Wrapped() // a dialog cannot scroll sideways
		default:
			shown.Doc = draw.Paragraph(theme.Content, strings.ReplaceAll(string(text), "\r\n", "\n"))
		}
		return nil
	}, func() {
		if shown.Doc == nil {
			m.say(theme.Warn, "The file is not text."+save)
			return
		}

		doc := new(draw.Doc)
		if shown.Hides {
			doc.Text(theme.Muted, "For the raw text, press "+m.keys.Key(keymap.Raw)+" before you open the file.")
		}
		m.inform(describeFile(f.Info), doc.Rule(untrusted).Quote(theme.Peer, shown.Doc))
	})
}

func isMarkdownName(name string) bool {
	return slices.Contains([]string{".md", ".markdown"}, strings.ToLower(path.Ext(name)))
}

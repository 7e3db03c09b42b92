package tui

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// reader is the pane that shows the selected entry.
type reader struct {
	entryID string
	page    page
	pager   widget.Pager
	limit   int
	loader  loader
}

// shown returns the entry for the reader: the conversation of the open draft, else
// the selected entry.
func (m *model) shown() entry {
	if m.composer != nil {
		return m.composer.conversation
	}
	return m.list.selected()
}

// syncReader makes the reader follow the selection, and marks what the user has
// opened as seen. A preview next to the list marks nothing.
func (m *model) syncReader() {
	id := ""
	if e := m.shown(); e != nil {
		id = m.list.box.name + "/" + e.id()
	}
	r := &m.reader
	if id != r.entryID {
		r.loader.reset()
		*r = reader{entryID: id, limit: pageSize}
		if m.options.Linear {
			r.limit = linearPageSize
		}
		m.loadReader()
	}
	if seen := r.page.seen; seen != nil && (m.reading || m.composer != nil) && r.pager.AtEnd() {
		r.page.seen = nil
		m.start(func(ctx context.Context, s *app.Session) error {
			return errOf(s.MarkSeen(ctx, *seen))
		}, func(err error) { m.writeErr = err })
	}
}

func (m *model) loadReader() {
	e, r := m.shown(), &m.reader
	if e == nil || r.entryID == "" {
		return
	}
	var p page
	request := readRequest{now: m.now(), limit: r.limit}
	if !r.pager.AtEnd() {
		request.oldest = r.page.oldest
	}
	m.load(&r.loader, m.loadReader, func(ctx context.Context, s *app.Session) (err error) {
		p, err = e.read(ctx, s, request)
		return err
	}, func(err error) {
		if err != nil {
			p = page{doc: draw.Paragraph(theme.Bad, "✗ "+explain(err))}
		}
		r.page, r.pager.Tail = p, p.transcript
		r.pager.SetDoc(p.doc)
	})
}

// loadOlder extends a transcript that the user has scrolled close to its start.
func (m *model) loadOlder() {
	r := &m.reader
	if s := r.pager.Scroll(); r.page.more && s.Offset < s.Visible {
		r.page.more = false
		r.limit = max(r.limit, r.page.count) + pageSize
		m.loadReader()
	}
}

func (m *model) scrollReader(distance int) {
	m.reader.pager.Move(distance)
	m.loadOlder()
}

func (m *model) focusReader(on bool) {
	m.reading = on && m.list.selected() != nil
	if !on && m.list.query != "" {
		m.loadList()
	}
}

func (m *model) drawReader(width, height int) []draw.Line {
	var composer []draw.Line
	if m.composer != nil {
		composer = m.drawComposer(width, height)
		if height -= len(composer); height == 0 {
			return composer
		}
	}
	r := &m.reader
	b := draw.Box{Title: r.page.title, Footer: r.page.footer, Padding: 1, Focused: m.reading && m.composer == nil}
	if r.page.transcript {
		b.Lines, _ = new(draw.Doc).Rule(untrusted).Layout(width - 4)
	}
	r.pager.Resize(width-4, height-2-len(b.Lines))
	for _, l := range r.pager.Lines() {
		b.Lines = append(b.Lines, l.Highlight(m.list.pattern))
	}
	if b.Scroll = r.pager.Scroll(); !r.pager.AtEnd() {
		b.Footer = draw.Text(theme.Accent, "↓ more")
	}
	if m.shown() == nil && !m.list.stale {
		b.Lines, _ = m.introduction().Layout(width - 4)
	}
	return append(b.Draw(width, height), composer...)
}

package tui

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// reader is the pane that shows the selected entry. Of a conversation it holds only a
// window: the messages on screen and a margin on each side. This file loads and draws
// it, reader_move.go moves in it, and seen.go marks what it has shown.
type reader struct {
	entryID string
	page    page
	pager   widget.Pager
	loader  loader
	stale   bool // the page does not yet reflect the user's last command
	visited bool // the user has opened or scrolled it, so a reload keeps its place
	jumped  bool // the page is a stored end, and its reload has not started

	requested      mailbox.WindowQuery // by the last load
	goal           mailbox.Position    // where to go once the page is loaded, or 0
	arrival        mailbox.Position    // the first message that the last load appended, or 0
	cursor         mailbox.Position
	picked         bool // the user has put the cursor on its message
	selecting      bool // the user has moved the cursor since opening the conversation
	pan            int  // columns scrolled sideways
	oldest, newest end
	exposure       map[mailbox.Position]exposure
}

// shown returns the entry for the reader: the conversation of the open draft, else
// the selected entry.
func (m *model) shown() entry {
	if m.composer != nil {
		return m.composer.conversation
	}
	return m.list.selected()
}

// syncReader makes the reader follow the selection and the size of the window.
func (m *model) syncReader() {
	if m.account == nil {
		return
	}
	id := ""
	if e := m.shown(); e != nil {
		id = m.list.box.name + "/" + m.list.query + "/" + e.id()
	}
	r := &m.reader
	if id != r.entryID {
		r.loader.reset()
		r.dropEnds()
		*r = reader{entryID: id, stale: id != "", exposure: map[mailbox.Position]exposure{}}
		m.loadReader()
	}
	if !r.visited && !r.stale && m.readerInUse() { // opening can change the size of the pane
		r.visited, r.goal = true, cmp.Or(r.goal, r.page.start)
	}
	if m.options.Linear {
		if !r.stale {
			r.goal = 0 // it prints the whole page
		}
		return
	}
	width, height := m.readerSize()
	if height <= 0 { // nothing is visible, so a pending move has to wait
		r.pager.Resize(width, 0)
		return
	}
	r.resize(width, height)
	if m.readerInUse() && m.dialog() == nil && !r.stale && !m.tooSmall() {
		m.markSeen(r.expose())
	}
	if r.jumped {
		return
	}
	if r.nearEdge() {
		m.loadReader()
	}
	if m.reading && !r.stale {
		m.loadEnd(mailbox.Oldest)
		m.loadEnd(mailbox.Newest)
	}
}

// readerInUse reports whether the reader is more than a preview next to the list.
func (m *model) readerInUse() bool { return m.reading || m.composer != nil }

// readerWidth returns the width of the pane, also while it is hidden.
func (m *model) readerWidth(reading bool) int {
	return max(minWidth, cmp.Or(m.panesWhile(reading).reader, m.width, twoPaneWidth))
}

// readerSize returns the room for the page's lines.
func (m *model) readerSize() (width, height int) {
	if m.options.Linear {
		return m.width, 0
	}
	width, height = m.readerWidth(m.reading), m.height-len(m.header())-len(m.footer())
	if m.composer != nil && !m.tooSmall() {
		height -= len(m.drawComposer(width, height))
	}
	if len(m.reader.page.messages) > 0 {
		height-- // the untrusted-content rule
	}
	return width - 4, height - 2
}

// wanted returns the window to load. From is 0 if the entry decides where to open.
func (m *model) wanted() mailbox.WindowQuery {
	r := &m.reader
	q := mailbox.WindowQuery{Before: pageSize, After: pageSize}
	if m.options.Linear {
		q.Before, q.After = linearPageSize-1, linearPageSize-1
	}
	switch messages := r.page.messages; {
	case r.goal != 0:
		q.From, q.To = r.goal, r.goal
	case !r.visited || len(messages) == 0:
	case m.options.Linear: // keeps all that it has printed, and grows only by arrivals
		q = mailbox.WindowQuery{}
		q.From, q.To = positionsOf(messages)
		if !r.page.newer {
			q.After = linearPageSize
		}
	default:
		first, last := r.visible()
		q.From, q.To = positionsOf(messages[first : last+1])
	}
	return q
}

func (m *model) loadReader() { m.loadWindow(m.wanted()) }

// reloadReader reloads the page before the next key can act on it.
func (m *model) reloadReader() {
	m.reader.loader.reset()
	m.reader.dropEnds()
	m.reader.stale = m.reader.entryID != ""
	m.loadReader()
}

func (m *model) readRequest(q mailbox.WindowQuery) readRequest {
	r := readRequest{now: m.now(), window: q, previous: m.reader.page, style: bodyStyle{m.raw || m.options.Linear, m.list.pattern}}
	if !m.options.Linear { // it would print every step of the progress
		r.transfers = m.transfers
	}
	return r
}

func (m *model) loadWindow(q mailbox.WindowQuery) {
	e, r := m.shown(), &m.reader
	if e == nil || r.entryID == "" {
		return
	}
	var p page
	width, _ := m.readerSize()
	openWidth := m.readerWidth(true) - 4
	request := m.readRequest(q)
	r.requested = q
	m.load(&r.loader, m.loadReader, func(ctx context.Context, s *app.Session) (err error) {
		if p, err = e.read(ctx, s, request); err == nil { // fill the caches, so that the event loop stays responsive
			p.doc.Layout(openWidth)
			p.doc.Layout(width)
		}
		return err
	}, func(err error) {
		switch {
		case err != nil:
			r.setPage(page{doc: draw.Paragraph(theme.Bad, "✗ "+explain(err))})
		case q.From == 0 && r.visited && len(r.page.messages) > 0:
			m.loadReader() // the user opened the preview meanwhile
		default:
			r.setPage(p)
		}
		m.syncReader()
	})
}

func (r *reader) setPage(p page) {
	for _, old := range r.page.messages {
		r.arrival = max(r.arrival, old.Position+1, 1)
	}
	r.page, r.stale, r.goal = p, false, cmp.Or(r.goal, p.start)
	if len(p.messages) == 0 {
		r.goal = 0
	}
	r.oldest.fresh, r.newest.fresh = false, false
	r.pager.SetDoc(p.doc)
}

// nearEdge reports whether the user has scrolled close to messages that are not loaded.
func (r *reader) nearEdge() bool {
	if len(r.page.messages) == 0 || !r.visited || r.loader.cancel != nil {
		return false
	}
	s := r.pager.Scroll()
	first, last := r.visible()
	from, to := positionsOf(r.page.messages[first : last+1])
	moved := from != r.requested.From || to != r.requested.To
	return moved && (r.page.older && s.Offset < s.Visible || r.page.newer && s.Total-s.Offset < 2*s.Visible)
}

func (m *model) focusReader(on bool) {
	m.reading = on && m.list.selected() != nil
	m.reader.selecting = m.reader.selecting && m.reading
	if !on && m.list.query != "" {
		m.loadList()
	}
}

// openSelected focuses the reader. A conversation that the user has read before
// starts again at its first unread message.
func (m *model) openSelected() {
	if r, e := &m.reader, m.list.selected(); !m.reading && r.visited && e != nil && e.row().attention {
		r.visited = false
		clear(r.exposure)
		m.reloadReader()
	}
	m.focusReader(true)
}

func (m *model) toggleRaw() {
	m.raw = !m.raw
	if r := &m.reader; r.visited && len(r.page.messages) > 0 {
		r.goal = r.cursor
	}
	m.reloadReader()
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
	b := draw.Box{Title: r.page.title, Footer: m.readerFooter(), Padding: 1, Focused: m.reading && m.composer == nil, Scroll: r.pager.Scroll()}
	switch {
	case m.shown() == nil && !m.list.stale:
		b.Lines, _ = m.introduction().Layout(width - 4)
	case len(r.page.messages) == 0:
		b.Lines = draw.Highlight(r.pager.Lines(), m.list.pattern)
	default:
		b.Lines, _ = new(draw.Doc).Rule(untrusted).Layout(width - 4)
		b.Lines = append(b.Lines, r.transcriptLines(b.Focused)...)
	}
	return append(b.Draw(width, height), composer...)
}

// transcriptLines returns the visible lines of a conversation.
func (r *reader) transcriptLines(showCursor bool) []draw.Line {
	lines, top := r.pager.Lines(), r.pager.Scroll().Offset
	row, selected := r.pager.Section(r.index(r.cursor))
	body := row + max(1, slices.IndexFunc(selected, draw.Line.Quoted))
	if r.cursor == r.page.divider {
		row++
	}
	for i, l := range lines {
		l = l.Pan(r.pan, r.pager.Width())
		switch at := top + i; {
		case !showCursor || at < row || r.pager.SectionAt(at) != r.index(r.cursor):
		case at < body:
			l = l.Fit(r.pager.Width()).Raised()
		default:
			l = l.Selected()
		}
		lines[i] = l
	}
	return lines
}

// hidesCharacters reports whether formatting hides characters of a message on screen.
func (r *reader) hidesCharacters() bool {
	if len(r.page.messages) == 0 {
		return false
	}

	first, last := r.visible()
	return slices.ContainsFunc(r.page.messages[first:last+1], func(item shownMessage) bool { return item.hides })
}

func (m *model) readerFooter() (footer draw.Line) {
	add := func(part draw.Line) { footer = draw.Join(footer, draw.Space(2*min(1, len(footer))), part) }
	r := &m.reader
	if m.raw {
		add(draw.Text(theme.Muted, "raw text"))
	}
	if r.hidesCharacters() && m.composer == nil {
		add(m.hint(keymap.Raw, "raw"))
	}
	if r.overflow() > 0 && m.composer == nil {
		add(widget.Hint(m.keys.Key(keymap.ScrollLeft)+" "+m.keys.Key(keymap.ScrollRight), "sideways"))
	}
	if !r.pager.AtEnd() || r.page.newer {
		add(draw.Text(theme.Accent, "↓ more"))
	}
	return footer
}

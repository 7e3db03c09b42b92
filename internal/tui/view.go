package tui

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// The sizes at which the layout changes.
const (
	threePaneWidth = 120
	readingWidth   = 100 // below this, an open row takes the whole width
	twoPaneWidth   = 80
	tallHeight     = 28
	minWidth       = 30
	minHeight      = 8

	sidebarWidth = 22
	dialogWidth  = 94 // fits a labelled ACE ID on one line
	pickerWidth  = 68
	dialogHeight = 32
)

// View implements tea.Model.
func (m *model) View() string {
	screen := m.frame()
	m.cursor.place(screen)
	return draw.Render(m.theme, screen)
}

func (m *model) tooSmall() bool { return m.width < minWidth || m.height < minHeight }

// bareNotice returns the dialog on top if it takes the whole screen, or nil.
func (m *model) bareNotice() *widget.TextDialog {
	if n, ok := m.dialog().(*widget.TextDialog); ok && n.Bare {
		return n
	}
	return nil
}

// frame returns exactly height lines of width cells.
func (m *model) frame() []draw.Line {
	if m.tooSmall() {
		notice := fmt.Sprintf("Enlarge the window to %dx%d, or press %s to quit.", minWidth, minHeight, keymap.Interrupt)
		return draw.Fill(draw.Wrap(theme.Warn, notice, m.width), m.width, m.height)
	}
	if n := m.bareNotice(); n != nil {
		b := n.Box(m.width, m.height-2)
		bar := func(l draw.Line) []draw.Line { return []draw.Line{draw.Join(draw.Space(1), l).Fit(m.width).Raised()} }
		return slices.Concat(bar(b.Title), draw.Fill(b.Lines, m.width, m.height-2), bar(b.Footer))
	}
	header, footer := m.header(), m.footer()
	height := m.height - len(header) - len(footer)
	screen := draw.Fill(slices.Concat(header, m.body(height), footer), m.width, m.height)
	if d := m.dialog(); d != nil {
		width := dialogWidth
		if _, ok := d.(*widget.Picker); ok {
			width = pickerWidth
		}
		// The status bar stays visible above every dialog.
		copy(screen[1:], draw.Overlay(screen[1:], m.drawDialog(d.Box, width, m.height-1)))
	}
	return screen
}

// paneWidths has the width of each pane, 0 for a hidden one.
type paneWidths struct{ sidebar, list, reader int }

// zoom is the user's choice between one pane and all.
type zoom int

const (
	autoZoom zoom = iota
	onePane
	allPanes
)

func (m *model) toggleZoom() {
	if p := m.panes(); p.list > 0 && p.reader > 0 {
		m.zoom = onePane
	} else {
		m.zoom = allPanes
	}
}

func (m *model) panes() paneWidths { return m.panesWhile(m.reading) }

func (m *model) panesWhile(reading bool) (p paneWidths) {
	if m.zoom == onePane || m.width < twoPaneWidth || m.zoom == autoZoom && reading && m.width < readingWidth {
		if reading || m.composer != nil {
			return paneWidths{reader: m.width}
		}
		return paneWidths{list: m.width}
	}
	if m.width >= threePaneWidth && m.height >= len(m.boxes)+6 {
		p.sidebar = sidebarWidth
	}
	p.list = min(60, (m.width-p.sidebar)*42/100)
	p.reader = m.width - p.sidebar - p.list
	return p
}

func (m *model) body(height int) []draw.Line {
	if m.account == nil {
		return m.drawStartup(height)
	}
	pane := func(width int, paint func(width, height int) []draw.Line) []draw.Line {
		if width == 0 {
			return nil
		}
		return paint(width, height)
	}
	p := m.panes()
	return draw.Columns(pane(p.sidebar, m.drawSidebar), pane(p.list, m.drawList), pane(p.reader, m.drawReader))
}

func (m *model) drawDialog(content func(width, height int) draw.Box, maxWidth, height int) []draw.Line {
	margin := 0
	if m.width >= twoPaneWidth && height >= 20 {
		margin = 1
	}
	width := min(maxWidth, m.width-4*margin)
	b := content(width-4-2*margin, min(dialogHeight, height-2-2*margin))
	b.Focused, b.Padding = true, 1+margin
	b.Lines = append(make([]draw.Line, margin), b.Lines...)
	return b.Draw(width, min(height, len(b.Lines)+2+margin))
}

func (m *model) drawSidebar(width, height int) []draw.Line {
	boxes := draw.Box{Title: draw.Text(theme.Muted, "Mailboxes")}
	for i, b := range m.boxes {
		boxes.Lines = append(boxes.Lines, widget.Row(m.boxLabel(i), m.badge(b), width-2, m.isCurrent(b)))
	}
	names := m.startup.identities
	lower := min(len(names)+2, height-len(m.boxes)-2)
	if len(names) < 2 || lower < 3 {
		return boxes.Draw(width, height)
	}
	identities := draw.Box{Title: draw.Text(theme.Muted, "Identities"), Footer: m.hint(keymap.Identity, "switch"), Padding: 1}
	for _, name := range names {
		line := draw.Text(theme.Muted, "  "+name)
		if name == m.name {
			line = draw.Text(theme.Accent, "› ").Add(theme.Strong, name)
		}
		identities.Lines = append(identities.Lines, line)
	}
	return append(boxes.Draw(width, height-lower), identities.Draw(width, lower)...)
}

func (m *model) isCurrent(b *box) bool { return b == m.list.box && !m.list.searching }

func (m *model) boxLabel(i int) draw.Line {
	key, role := " ", theme.Plain
	if keys := m.keys.Keys(keymap.Mailbox); i < len(keys) {
		key = keys[i]
	} else if keys := m.keys.Keys(keymap.Files); m.boxes[i] == m.filesBox && len(keys) > 0 {
		key = keys[0]
	}
	if m.isCurrent(m.boxes[i]) {
		role = theme.Title
	}
	return draw.Text(theme.Muted, key+" ").Add(role, m.boxes[i].name)
}

// badge returns the count of a mailbox, with "!" if it waits for a decision.
func (m *model) badge(b *box) draw.Line {
	switch {
	case b.count == nil || b.count(m.counts) == 0:
		return nil
	case b.urgent:
		return draw.Text(theme.Warn, fmt.Sprintf("%d!", b.count(m.counts)))
	}
	return draw.Text(theme.Accent, strconv.Itoa(b.count(m.counts)))
}

// tabs replaces the sidebar in narrow layouts. It shows the group of mailboxes
// that fits the line and contains the current one. It also returns the index of the
// mailbox that a click on each column opens, or -1.
func (m *model) tabs() (line draw.Line, boxes []int) {
	line, boxes = draw.Space(1), []int{-1}
	found := false
	for i, b := range m.boxes {
		tab := draw.Join(draw.Space(1), m.boxLabel(i))
		if badge := m.badge(b); badge != nil {
			tab = draw.Join(tab.Add(theme.Muted, ":"), badge)
		}
		tab = draw.Join(tab, draw.Space(1))
		if m.isCurrent(b) {
			tab = tab.Raised()
		}
		if line.Width()+tab.Width() >= m.width {
			if found {
				return line.Add(theme.Muted, "›"), append(boxes, i)
			}
			line, boxes = draw.Text(theme.Muted, "‹"), []int{i - 1}
		}
		line, found = draw.Join(line, tab), found || b == m.list.box
		boxes = append(boxes, slices.Repeat([]int{i}, tab.Width())...)
	}
	return line, boxes
}

// header returns the status bar, the most important problem and the tabs.
func (m *model) header() []draw.Line {
	if m.account == nil {
		return []draw.Line{draw.Join(draw.Text(theme.Badge, " ace "), draw.Space(m.width-5).Raised())}
	}
	lines := []draw.Line{m.statusBar()}
	if problems := m.problems(); len(problems) > 0 {
		lines = append(lines, m.banner(problems[0].role, "! "+problems[0].text)...)
	}
	lines = append(lines, m.failureBanner()...)
	if m.panes().sidebar == 0 {
		tabs, _ := m.tabs()
		lines = append(lines, tabs)
	}
	return lines
}

// banner wraps text to at most a sixth of the screen's height.
func (m *model) banner(role theme.Role, text string) []draw.Line {
	lines := draw.Wrap(role, text, m.width-3)
	if n := m.height / 6; len(lines) > n && n > 0 {
		lines = append(lines[:n-1], lines[n-1].Add(role, "…"))
	}
	return draw.Columns(draw.Fill(nil, 1, len(lines)), lines)
}

func (m *model) hint(c keymap.Command, label string) draw.Line {
	return widget.Hint(m.keys.Key(c), label)
}

// footer returns the toast, or else as many key hints as fit.
func (m *model) footer() []draw.Line {
	if t := m.toast; t.text != "" && (t.role == theme.Bad || m.now().Sub(t.at) < toastLifetime) {
		return m.banner(t.role, t.text)
	}
	var left, right draw.Line
	if m.account != nil && m.composer == nil {
		right = m.hint(keymap.Help, "keys ")
	}
	for _, a := range m.hints() {
		hint := m.hint(a.command, a.label+" ")
		if a.command == keymap.Send && m.enterSends() {
			hint = draw.Join(widget.Hint("enter", "send "), draw.Space(1), widget.Hint("ctrl+j", "new line "))
		}
		next := draw.Join(left, draw.Space(1), hint)
		if a.label != "" && next.Width()+right.Width() < m.width {
			left = next
		}
	}
	return []draw.Line{draw.Spread(left, right, m.width)}
}

func (m *model) hints() []action {
	hint := func(c keymap.Command, label string) action { return action{command: c, label: label} }
	var first []action
	switch {
	case m.account == nil && m.startup.firstRun():
		return []action{hint(keymap.Open, "create an identity"), hint(keymap.Quit, "quit")}
	case m.account == nil:
		return []action{hint(keymap.Open, "try again"), hint(keymap.Quit, "quit"), hint(keymap.Identity, "identities")}
	case m.composer != nil:
		first = []action{hint(keymap.Send, "send"), hint(keymap.Close, "keep draft")}
		if m.composer.quote != nil {
			first = append(first, hint(keymap.NoReply, "remove quote"))
		}
		return append(first, hint(keymap.Editor, "$EDITOR"), hint(keymap.Attach, "attach"))
	case m.reading || m.list.query != "":
		first = []action{hint(keymap.Back, "back")}
		if m.list.searching {
			first = append(first, hint(keymap.NextMatch, "next match"))
		}
		if m.reading && len(m.reader.page.messages) > 1 {
			first = append(first, hint(keymap.NextMessage, "select"))
		}
		first = append(first, m.actions()...)
		if m.reading && len(m.reader.page.messages) > 0 {
			first = append(first, hint(keymap.Raw, "raw"), hint(keymap.MarkUnread, "unread"))
		}
		return first
	case m.list.selected() != nil:
		first = append([]action{hint(keymap.Open, "open")}, m.actions()...)
	}
	return append(first, hint(keymap.Compose, "compose"), hint(keymap.Search, "search"), hint(keymap.Quit, "quit"))
}

package tui

import (
	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// wheelLines is how far one step of the wheel scrolls text.
const wheelLines = 3

// syncMouse turns mouse reports on, except where the terminal's own selection must work.
func (m *model) syncMouse() {
	want := m.options.Mouse && m.bareNotice() == nil
	switch {
	case m.handover != nil, want == m.mouseOn:
		return
	case want:
		m.emit(tea.EnableMouseCellMotion)
	default:
		m.emit(tea.DisableMouse)
	}
	m.mouseOn = want
}

// mouse scrolls the pane under the pointer, or selects what was clicked.
func (m *model) mouse(e tea.MouseMsg) {
	if m.account == nil || e.Action != tea.MouseActionPress || m.tooSmall() || m.handover != nil {
		return
	}
	panes := m.panes()
	wheel := map[tea.MouseButton]int{tea.MouseButtonWheelDown: 1, tea.MouseButtonWheelUp: -1}[e.Button]
	sideways := map[tea.MouseButton]int{tea.MouseButtonWheelRight: 1, tea.MouseButtonWheelLeft: -1}[e.Button]
	switch notice, isNotice := m.dialog().(*widget.TextDialog); {
	case isNotice:
		notice.Move(wheelLines * wheel)
	case m.dialog() != nil:
	case sideways != 0:
		m.panReader(sideways)
	case wheel != 0 && (e.X >= panes.sidebar+panes.list || m.composer != nil):
		m.reader.visited = m.reader.visited || !m.reader.stale
		m.reader.pager.Move(wheelLines * wheel)
	case wheel != 0:
		m.moveCursor(wheel)
	case e.Button != tea.MouseButtonLeft || m.awaiting > 0:
	case m.composer == nil:
		m.click(e.X, e.Y)
	default:
		if i := m.boxAt(e.X, e.Y); i >= 0 {
			m.closeComposer(func() { m.showBoxAt(i) })
		}
	}
}

// boxAt returns the index of the mailbox whose tab or sidebar row is at a cell, or -1.
func (m *model) boxAt(x, y int) int {
	sidebar, row := m.panes().sidebar, y-len(m.header())-1
	if _, boxes := m.tabs(); sidebar == 0 && row == -2 && x < len(boxes) {
		return boxes[x]
	}
	if x < sidebar && row < len(m.boxes) {
		return max(row, -1)
	}
	return -1
}

func (m *model) click(x, y int) {
	panes, row, r := m.panes(), y-len(m.header())-1, &m.reader
	switch box := m.boxAt(x, y); {
	case box >= 0:
		m.showBoxAt(box)
	case row < 0 || x < panes.sidebar:
	case x >= panes.sidebar+panes.list:
		m.focusReader(true)
		if len(r.page.messages) > 0 && row > 0 { // row 0 is the untrusted-content rule
			_, last := r.visible()
			r.visited, r.selecting = r.visited || !r.stale, true
			r.cursor, r.picked = r.page.messages[min(last, r.pager.SectionAt(r.pager.Scroll().Offset+row-1))].Position, true
		}
	case row/m.rowHeight() >= m.list.visible:
	case m.list.offset+row/m.rowHeight() == m.list.cursor:
		m.openSelected()
	default:
		m.moveCursor(m.list.offset + row/m.rowHeight() - m.list.cursor)
		m.focusReader(false)
	}
}

package tui

import (
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/tui/keymap"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// confirmDelay is how long a question ignores keys after it appears, so that keys
// meant for something else cannot answer it.
const confirmDelay = 150 * time.Millisecond

func (m *model) queueKey(key tea.KeyMsg) {
	if widget.KeyName(key) == keymap.Interrupt {
		m.quit()
		return
	}
	if !m.readBackground(key) {
		m.typeAhead = append(m.typeAhead, key)
	}
}

// waiting reports whether the screen is about to change because of an earlier key.
func (m *model) waiting() bool {
	if m.dialog() != nil {
		return false
	}
	return m.startup.opening || m.account != nil && (m.awaiting > 0 || m.editorDir != "" || m.list.stale && m.list.query == "")
}

// handleKeys handles queued keys in order, until one has to wait for a job.
func (m *model) handleKeys() {
	for len(m.typeAhead) > 0 && !m.waiting() {
		key := m.typeAhead[0]
		// Characters that arrive together are one message. Outside text fields each is a key.
		if len(key.Runes) > 1 && !key.Paste && !m.typing() {
			key.Runes, m.typeAhead[0].Runes = key.Runes[:1], key.Runes[1:]
		} else {
			m.typeAhead = m.typeAhead[1:]
		}
		m.handleKey(key)
	}
}

// typing reports whether a text field has the focus.
func (m *model) typing() bool {
	if d := m.dialog(); d != nil {
		_, readOnly := d.(*widget.Notice)
		return !readOnly
	}
	return m.account != nil && m.composer != nil
}

func (m *model) handleKey(key tea.KeyMsg) {
	m.toast = toast{}
	name := widget.KeyName(key)
	switch typed, command := m.keys.Lookup(keymap.Typing, name), m.keys.Lookup(keymap.Browsing, name); {
	case typed == keymap.Suspend, typed == keymap.Redraw:
		m.globalCommand(typed, "")()
	case m.dialog() != nil:
		m.dialogKey(key)
	case m.account == nil:
		m.startupKey(command)
	case m.composer != nil:
		m.composerKey(key, typed)
	case key.Paste:
		m.say(theme.Warn, "Pasted text was ignored. Open a draft first.")
	case command == keymap.Mailbox:
		m.showBoxAt(slices.Index(m.keys.Keys(command), name))
	case command != "":
		m.run(command, "")
	}
}

func (m *model) dialogKey(key tea.KeyMsg) {
	d := m.dialog()
	if n, ok := d.(*widget.Notice); ok && n.Answer != nil && m.now().Sub(m.dialogShown) < confirmDelay {
		return
	}
	if d.Key(key, m.keys) {
		m.closeDialog(d)
	}
}

// mouse scrolls the pane under the pointer, or selects what was clicked.
func (m *model) mouse(e tea.MouseMsg) {
	if m.account == nil || m.dialog() != nil || m.composer != nil || e.Action != tea.MouseActionPress {
		return
	}
	panes, row := m.panes(), e.Y-len(m.header())-1
	wheel := map[tea.MouseButton]int{tea.MouseButtonWheelDown: 1, tea.MouseButtonWheelUp: -1}[e.Button]
	inReader := e.X >= panes.sidebar+panes.list
	switch {
	case wheel != 0 && inReader:
		m.scrollReader(3 * wheel)
	case wheel != 0:
		m.moveCursor(wheel)
	case e.Button != tea.MouseButtonLeft || row < 0:
	case inReader:
		m.focusReader(true)
	case e.X < panes.sidebar:
		m.showBoxAt(row)
	case row/m.rowHeight() < m.list.visible:
		distance := m.list.offset + row/m.rowHeight() - m.list.cursor
		m.moveCursor(distance)
		m.focusReader(distance == 0)
	}
}

package tui

import (
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/text/keymap"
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
	switch {
	case m.handover != nil:
		return true
	case m.dialog() != nil:
		return false
	case m.startup.opening || m.account == nil:
		return m.startup.opening
	}
	return m.awaiting > 0 || m.list.stale && (m.list.query == "" || m.list.toEnd) || m.reading && m.composer == nil && m.reader.stale
}

// handleKeys handles queued keys in order, until one has to wait for a job.
func (m *model) handleKeys() {
	for m.syncReader(); len(m.typeAhead) > 0 && !m.waiting(); m.syncReader() {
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
		_, readOnly := d.(*widget.TextDialog)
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
	if n, ok := d.(*widget.TextDialog); ok && (n.Answer != nil || n.Closed != nil) && m.now().Sub(m.dialogShown) < confirmDelay {
		return
	}
	if d.Key(key, m.keys) {
		m.closeDialog(d)
	}
}

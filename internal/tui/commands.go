package tui

import (
	"fmt"
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// run runs a command. The argument is what followed its name on the command line.
func (m *model) run(c keymap.Command, argument string) {
	if do := m.handler(c, argument); do != nil {
		do()
		return
	}
	m.say(theme.Muted, fmt.Sprintf("%q does not apply here. Press %s for the keys.", c, m.keys.Key(keymap.Help)))
}

// handler returns what a command does now, or nil if it does not apply.
func (m *model) handler(c keymap.Command, argument string) func() {
	if c == keymap.Compose && argument != "" { // a named recipient takes precedence over the open room
		return m.globalCommand(c, argument)
	}
	if do := m.action(c); do != nil {
		return do
	}
	if do := m.transcriptCommand(c); do != nil {
		return do
	}
	if c == keymap.Bottom && !m.reading {
		return m.moveToEnd
	}
	scroll, move := m.list.scroll(), m.moveCursor
	if m.reading {
		scroll, move = m.reader.pager.Scroll(), m.scrollReader
	}
	if distance, ok := widget.Distance(c, scroll); ok {
		return func() { move(distance) }
	}
	return m.globalCommand(c, argument)
}

// action returns what a command does with the selected entry, or nil.
func (m *model) action(c keymap.Command) func() {
	for _, a := range m.actions() {
		if a.command == c {
			return a.run
		}
	}
	return nil
}

// actions returns what can be done with the selected entry. In a conversation, those
// for the message under the cursor take precedence.
func (m *model) actions() []action {
	e := m.list.selected()
	if e == nil {
		return nil
	}
	if !m.hasCursor() {
		return withFallback(m.printedPostActions(), e.actions(m))
	}
	var actions []action
	if msg, ok := m.selectedMessage(); ok {
		actions = m.cursorActions(msg)
	}
	actions = withFallback(actions, slices.DeleteFunc(e.actions(m), func(a action) bool { return isFiling(a.command) }))
	// The next step of a trade or task is more useful than filing one of its messages.
	if i := slices.IndexFunc(actions, func(a action) bool { return a.command == keymap.Deal }); i > 0 {
		actions = slices.Concat(actions[i:i+1], actions[:i], actions[i+1:])
	}
	return actions
}

// withFallback appends those of the fallback actions whose commands are not taken.
func withFallback(actions, fallback []action) []action {
	for _, a := range fallback {
		if !slices.ContainsFunc(actions, func(b action) bool { return a.command == b.command }) {
			actions = append(actions, a)
		}
	}
	return actions
}

func (m *model) globalCommand(c keymap.Command, argument string) func() {
	return map[keymap.Command]func(){
		keymap.Open:        m.openSelected,
		keymap.Back:        func() { m.back() },
		keymap.NextPane:    func() { m.focusReader(!m.reading) },
		keymap.NextMailbox: func() { m.cycleBox(1) },
		keymap.PrevMailbox: func() { m.cycleBox(-1) },
		keymap.Mailbox:     func() { m.chooseBox(argument) },
		keymap.Files:       func() { m.showBox(m.addFilesBox()) },
		keymap.Raw:         m.toggleRaw,
		keymap.Zoom:        m.toggleZoom,
		keymap.Compose:     func() { m.chooseRecipient(argument) },
		keymap.Pair:        func() { m.askForLink(argument) },
		keymap.Join:        func() { m.askToJoin(argument) },
		keymap.Links:       m.listLinks,
		keymap.Room:        func() { m.askForRoom(argument) },
		keymap.Search:      func() { m.askQuery("Search all messages", argument, m.search) },
		keymap.Filter:      func() { m.askQuery("Filter "+m.list.box.name, argument, m.filter) },
		keymap.NextMatch:   func() { m.nextMatch(1) },
		keymap.PrevMatch:   func() { m.nextMatch(-1) },
		keymap.EmptyTrash:  m.emptyTrash,
		keymap.Undo:        m.undo,
		keymap.Help:        m.showHelp,
		keymap.Prompt:      m.showCommandLine,
		keymap.Status:      m.showStatus,
		keymap.Dismiss:     m.dismissal(),
		keymap.Log:         m.showLog,
		keymap.Identity:    func() { m.leave(func() { m.chooseIdentity(argument) }) },
		keymap.Redraw:      m.redraw,
		keymap.Suspend:     m.suspend,
		keymap.Quit:        m.backOrQuit,
	}[c]
}

// back leaves the innermost state and reports whether there was one.
func (m *model) back() bool {
	switch {
	case m.reading:
		m.focusReader(false)
	case len(m.list.marked) > 0:
		clear(m.list.marked)
	case m.list.query != "":
		m.showBox(m.list.box)
	default:
		return false
	}
	return true
}

func (m *model) backOrQuit() {
	if !m.back() {
		m.leave(m.quit)
	}
}

// redraw repaints and reloads. It opens the identity again if receiving has stopped.
func (m *model) redraw() {
	m.emit(tea.ClearScreen)
	m.findUnsaved()
	switch {
	case m.account == nil:
	case m.link.state == stopped && m.composer == nil && m.dialog() == nil:
		m.openIdentity(m.name)
	default:
		m.writeErr = nil
		m.refresh()
	}
}

// showHelp lists the key table, with the actions of the selected entry first.
func (m *model) showHelp() {
	var choices []widget.Choice
	for _, b := range m.keys.Bindings() {
		role := theme.Plain
		if m.handler(b.Command, "") == nil {
			role = theme.Muted
		}
		keys := strings.Join(b.Keys, " ")
		if b.Command == keymap.Mailbox && len(b.Keys) > 2 {
			keys = b.Keys[0] + "…" + b.Keys[len(b.Keys)-1]
		}
		choices = append(choices, widget.Choice{
			Name: string(b.Command), Group: b.Group,
			Label: draw.Text(theme.Title, keys).Fit(min(15, m.width/5)).Add(role, " "+b.Help),
			Note:  draw.Text(theme.Muted, ":"+string(b.Command)),
			Pick:  func() { m.run(b.Command, "") },
		})
	}
	var here []widget.Choice
	for _, a := range m.actions() {
		if i := slices.IndexFunc(choices, func(c widget.Choice) bool { return c.Name == string(a.command) }); i >= 0 {
			choices[i].Group = "Selected row"
			here = append(here, choices[i])
			choices = slices.Delete(choices, i, i+1)
		}
	}
	m.openDialog(widget.NewPicker("Keys", "type to search", append(here, choices...)))
}

// showCommandLine offers the commands that apply now by name.
func (m *model) showCommandLine() {
	// Quit comes first, so that ":q" quits, and it quits from any pane.
	choices := []widget.Choice{{Name: string(keymap.Quit), Label: draw.Text(theme.Strong, string(keymap.Quit)), Pick: func() { m.leave(m.quit) }}}
	for _, b := range m.keys.Bindings() {
		if b.Command != keymap.Quit && m.handler(b.Command, "") != nil {
			choices = append(choices, widget.Choice{
				Name:  string(b.Command),
				Label: draw.Text(theme.Strong, string(b.Command)).Fit(14).Add(theme.Muted, b.Help),
				Note:  draw.Text(theme.Title, m.keys.Key(b.Command)),
				Pick:  func() { m.run(b.Command, "") },
			})
		}
	}
	p := widget.NewPicker("Command", "archive, compose bob, search invoice", choices)
	p.Other = func(text string) []widget.Choice {
		name, argument, _ := strings.Cut(text, " ")
		c := keymap.Command(name)
		if !slices.Contains(takesArgument, c) {
			return nil
		}
		return []widget.Choice{{Name: text, Label: draw.Text(theme.Strong, text), Pick: func() { m.run(c, strings.TrimSpace(argument)) }}}
	}
	m.openDialog(p)
}

var takesArgument = []keymap.Command{keymap.Mailbox, keymap.Compose, keymap.Pair, keymap.Join, keymap.Room, keymap.Search, keymap.Filter, keymap.Identity}

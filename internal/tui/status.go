package tui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// linkState says how new messages reach the store.
type linkState int

const (
	connecting linkState = iota
	live
	refetching // a packet could not be processed yet and is fetched again
	offline
	stopped // receiving failed
)

// link is the state of the connection to the relay.
type link struct {
	state     linkState
	reason    string
	retryAt   time.Time
	following bool // another process receives, and the state is that of its connection
	holder    int  // its PID, 0 if unknown
}

func (l link) label(now time.Time) draw.Line {
	text := "following"
	if l.holder != 0 {
		text = fmt.Sprint("following pid ", l.holder)
	}
	switch {
	case !l.following:
		return l.stateLabel(now)
	case l.state == live:
		return draw.Text(theme.Accent, "● "+text)
	}
	return l.stateLabel(now).Add(theme.Muted, ", "+text)
}

func (l link) stateLabel(now time.Time) draw.Line {
	switch l.state {
	case live:
		return draw.Text(theme.Good, "● live")
	case refetching:
		return draw.Text(theme.Warn, "● catching up")
	case offline:
		if wait := l.retryAt.Sub(now).Round(time.Second); wait > 0 {
			return draw.Text(theme.Warn, "○ offline, retry in "+wait.String())
		}
		return draw.Text(theme.Warn, "○ offline, retrying")
	case stopped:
		return draw.Text(theme.Bad, "✗ not receiving")
	}
	return draw.Text(theme.Muted, "○ connecting")
}

// statusBar shows the identity and the connection, then whatever else fits.
func (m *model) statusBar() draw.Line {
	state := draw.Join(draw.Space(1), m.link.label(m.now()))
	name := draw.Text(theme.Badge, " "+m.name+" ").Truncate(m.width - state.Width())
	room := m.width - name.Width()
	state = draw.Join(state, m.fileStatus()).Truncate(room)
	var counts draw.Line
	for _, b := range m.boxes {
		if m.announces(b) {
			next := draw.Join(counts.Add(theme.Muted, " "+strings.ToLower(b.name)+" "), m.badge(b), draw.Space(1))
			if state.Width()+next.Width() < room {
				counts = next
			}
		}
	}
	if long := state.Add(theme.Muted, "  "+cmp.Or(m.status.Handle, m.status.Relay)); long.Width()+counts.Width() < room {
		state = long
	}
	return draw.Join(name, draw.Spread(state, counts, room).Raised())
}

// announces reports whether a mailbox has something that the user should look at.
func (m *model) announces(b *box) bool { return m.badge(b) != nil && (b.urgent || b == m.boxes[0]) }

// problems lists what needs the user's attention, most important first.
func (m *model) problems() (list []toast) {
	add := func(role theme.Role, text string) { list = append(list, toast{role: role, text: text}) }
	if err := cmp.Or(m.writeErr, m.list.err, m.readErr); err != nil {
		add(theme.Bad, explain(err))
	}
	if m.unsavedDir != "" {
		add(theme.Warn, "An editor was interrupted. Its unsaved text is in "+m.unsavedDir+". Recover it, then delete that folder.")
	}
	switch m.link.state {
	case stopped:
		add(theme.Bad, m.link.reason+" Press "+m.keys.Key(keymap.Redraw)+" to try again.")
	case offline:
		add(theme.Warn, "Offline. You can read and write; messages stay queued and are retried.")
	case refetching:
		add(theme.Warn, "Some messages wait at the relay. "+m.link.reason)
	case connecting:
		return list // connecting publishes, which resolves most warnings
	}
	for _, url := range slices.Sorted(maps.Keys(m.relayLinks)) {
		if m.relayLinks[url].state == offline && m.link.state == live {
			add(theme.Warn, "The relay "+wire.RelayHost(url)+" is unreachable. Messages arrive through your other relays.")
		}
	}
	reminder := m.recoveryReminder()
	for _, warning := range m.status.Warnings {
		switch {
		case warning != reminder:
			add(theme.Warn, sentence(warning))
		case !m.options.HideRecoveryReminder:
			// The key comes first, because a banner with long paths is cut at its end.
			add(theme.Warn, "["+m.keys.Key(keymap.Dismiss)+" hides this] "+sentence(warning))
		}
	}
	return list
}

// sentence capitalises a message and ends it with a full stop.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	if first, size := utf8.DecodeRuneInString(text); !strings.HasPrefix(text, "ace") {
		text = string(unicode.ToUpper(first)) + text[size:]
	}
	if strings.HasSuffix(text, "?") {
		return text
	}
	return strings.TrimSuffix(text, ".") + "."
}

func (m *model) showStatus() {
	doc := new(draw.Doc)
	for _, line := range m.takeFailures() {
		doc.Text(theme.Bad, "✗ "+line).Gap()
	}
	doc.Field("Handle", theme.Plain, m.status.Handle).
		Field("ACE ID", theme.Plain, m.status.ACEID).
		Field("Relay", theme.Plain, m.status.Relay).
		Field("Connection", theme.Plain, m.link.label(m.now()).String()).
		Field("Cause", theme.Plain, m.link.reason).
		Field("Key expires", theme.Plain, longTime(m.status.UsableUntil, m.now()))
	if len(m.relayLinks) > 0 {
		doc.Gap().Rule("relays")
	}
	for _, url := range slices.Sorted(maps.Keys(m.relayLinks)) {
		l := m.relayLinks[url]
		doc.Row(draw.Text(theme.Plain, url), l.label(m.now()))
		if l.reason != "" {
			doc.Indent(draw.Space(2), draw.Space(2), draw.Paragraph(theme.Muted, l.reason))
		}
	}
	if m.link.following {
		doc.Gap().Text(theme.Muted, "Another process receives for this identity. This window shows what it stores, and takes over when it exits.")
	}
	for _, p := range m.problems() {
		doc.Gap().Text(p.role, "! "+p.text)
	}
	addSafetyWords(doc, m.status.SafetyWords, "Your peers see these words for you.")
	m.inform(m.name, doc)
}

// introduction fills the reader while nothing is selected.
func (m *model) introduction() *draw.Doc {
	return new(draw.Doc).Row(nil, nil).
		Text(theme.Muted, "Your address").
		Text(theme.Strong, cmp.Or(m.status.Handle, m.status.ACEID)).Gap().
		Row(m.hint(keymap.Compose, " write to a contact or a new peer"), nil).
		Row(m.hint(keymap.Status, " show your safety words"), nil).
		Row(m.hint(keymap.Help, " list all keys"), nil)
}

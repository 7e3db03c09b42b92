package tui

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/reply"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// box is a mailbox. To add one, write a file with a box and its entry type, and
// list it in allBoxes.
type box struct {
	name  string
	empty string // shown when there are no entries
	// list returns at least the first q.Limit entries and whether more follow.
	list func(ctx context.Context, s *app.Session, q mailbox.Query) (entries []entry, more bool, err error)
	// count, if not nil, returns the number shown next to the name.
	count func(mailbox.Counts) int
	// urgent says that the counted entries wait for the user's decision.
	urgent bool
	// filters says that list applies q.Filter. Otherwise a filter matches the rows' text.
	filters bool
}

// allBoxes returns the mailboxes in the order of the sidebar.
func allBoxes() []*box {
	return []*box{
		inboxBox(), requestsBox(), approvalsBox(), outboxBox(), threadsBox(),
		draftsBox(), contactsBox(), archiveBox(), trashBox(), quarantineBox(),
	}
}

// entry is an immutable row of a mailbox.
type entry interface {
	// id identifies the entry across reloads.
	id() string
	row() row
	// read loads what the reader shows. It runs as a job.
	read(ctx context.Context, s *app.Session, r readRequest) (page, error)
	// actions lists what the user can do with the entry, most useful first.
	actions(m *model) []action
}

// row is how an entry looks in the list.
type row struct {
	title, subject string
	at             int64
	preview, state draw.Line
	attention      bool // unread, or waiting for the user
}

// readRequest has the parameters of entry.read. Most entries need only now.
type readRequest struct {
	now       time.Time
	window    mailbox.WindowQuery // with From 0, the entry chooses where it opens
	style     bodyStyle
	previous  page
	anchor    rooms.Cursor // an event at which a room opens, or ""
	transfers transfers
	answered  map[mailbox.Position]mailbox.Message // see answeredIn
	agents    map[agents.Mail]agents.Label
}

// page is the content of the reader.
type page struct {
	title draw.Line
	doc   *draw.Doc

	// Conversations only. A position is 0 for none.
	messages     []shownMessage
	older, newer bool // there are messages outside the window
	style        bodyStyle
	start        mailbox.Position // where the conversation opens
	divider      mailbox.Position // the first unread message at that time
	hit          mailbox.Position // the search result
	member       reply.Member     // the user, in a room
}

// action is a command that applies to an entry.
type action struct {
	command keymap.Command
	label   string // for the key hints; "" leaves it out
	run     func()
}

// withLabels adds some of the actions to the key hints.
func withLabels(actions []action, labels map[keymap.Command]string) []action {
	for i, a := range actions {
		actions[i].label = cmp.Or(labels[a.command], a.label)
	}
	return actions
}

// entriesOf converts each item to an entry.
func entriesOf[T any](items []T, convert func(T) entry) []entry {
	entries := make([]entry, len(items))
	for i, item := range items {
		entries[i] = convert(item)
	}
	return entries
}

// withPeers converts items to entries that need the names of a peer.
func withPeers[T any](ctx context.Context, s *app.Session, items []T, peerID func(T) string, convert func(T, mailbox.Peer) entry) ([]entry, error) {
	entries := make([]entry, len(items))
	for i, item := range items {
		peer, err := s.Mailbox().PeerNames(ctx, peerID(item))
		if err != nil {
			return nil, err
		}
		entries[i] = convert(item, peer)
	}
	return entries, nil
}

func (m *model) showBox(b *box) { m.setList(list{box: b}) }

func (m *model) showBoxAt(i int) {
	if i < len(m.boxes) {
		m.showBox(m.boxes[i])
	}
}

func (m *model) cycleBox(step int) {
	m.showBoxAt((slices.Index(m.boxes, m.list.box) + step + len(m.boxes)) % len(m.boxes))
}

// chooseBox shows the mailbox with a name, or asks for one.
func (m *model) chooseBox(name string) {
	var choices []widget.Choice
	for _, b := range m.boxes {
		if strings.EqualFold(b.name, name) {
			m.showBox(b)
			return
		}
		choices = append(choices, widget.Choice{Name: b.name, Label: draw.Text(theme.Plain, b.name), Note: m.badge(b), Pick: func() { m.showBox(b) }})
	}
	m.openDialog(widget.NewPicker("Mailboxes", "type to search", choices))
}

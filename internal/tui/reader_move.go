package tui

import (
	"cmp"

	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// In a conversation, section i of the pager is message i of the page.

// index returns the item at position p. Without one, it returns the message that arrived next,
// or else the last item. A page is sorted by the time of writing, not by position.
func (r *reader) index(p mailbox.Position) int {
	messages, found := r.page.messages, -1
	for i := range messages {
		if at := messages[i].Position; at >= p && (found < 0 || at < messages[found].Position) {
			found = i
		}
	}
	if found < 0 {
		return len(messages) - 1
	}
	return found
}

// positionsOf returns the ends of the window that loads these items. A room loads by the places
// in its timeline, and any other conversation by arrival.
func positionsOf(messages []shownMessage) (from, to mailbox.Position) {
	from = messages[0].Position
	to = messages[len(messages)-1].Position
	if inRoom := messages[0].place != ""; inRoom {
		return from, to
	}

	for i := range messages {
		from = min(from, messages[i].Position)
		to = max(to, messages[i].Position)
	}
	return from, to
}

// visible returns the first and the last message that have a line on screen.
func (r *reader) visible() (first, last int) {
	s, newest := r.pager.Scroll(), len(r.page.messages)-1
	last = min(r.pager.SectionAt(s.Offset+s.Visible-1), newest)
	first = min(r.pager.SectionAt(s.Offset+1), newest) // the top row may be the gap after a message
	return min(first, last), last
}

// rows returns the row of a message's start and the row after its end.
func (r *reader) rows(i int) (from, to int) {
	from, lines := r.pager.Section(i)
	if i < len(r.page.messages)-1 {
		return from, from + len(lines) - 1
	}
	return from, from + len(lines)
}

// resize lays the page out, makes a pending move and keeps the cursor on screen.
func (r *reader) resize(width, height int) {
	r.pager.Resize(width, height)
	messages, following := r.page.messages, r.pager.Tail && r.pager.AtEnd()
	r.pager.Tail = len(messages) > 0 && !r.page.newer
	if len(messages) == 0 {
		return
	}
	// Following the end stops where an arrival would scroll out unread.
	if i := r.index(r.arrival); following && r.arrival != 0 && messages[i].Position >= r.arrival {
		from, _ := r.rows(i)
		r.pager.MoveTo(min(from, r.pager.Scroll().Offset))
		r.followPosts(i)
	}
	r.arrival = 0
	if r.goal != 0 && !r.stale {
		r.reachGoal()
	}
	first, last := r.visible()
	if cursor := messages[max(first, min(r.index(r.cursor), last))].Position; cursor != r.cursor {
		r.cursor, r.picked = cursor, false
	}
	r.pan = min(r.pan, r.overflow())
}

// followPosts moves the cursor to the last post on screen, among the items from first on. A cursor
// that the user has placed stays.
func (r *reader) followPosts(first int) {
	_, last := r.visible()
	for i := first; i <= last && !r.picked; i++ {
		if item := r.page.messages[i]; item.event == nil && item.IsPost() {
			r.cursor = item.Position
		}
	}
}

func (r *reader) reachGoal() {
	i := r.index(r.goal)
	if r.goal == mailbox.Oldest {
		i = 0
	}
	row, _ := r.rows(i)
	if r.goal == mailbox.Newest {
		row = r.pager.Scroll().Total
	}
	r.pager.MoveTo(row)

	isHit := r.goal == r.page.hit
	r.picked = isHit || (r.picked && r.goal == r.cursor)
	r.cursor = r.page.messages[i].Position
	r.goal = 0
	if isHit {
		r.showMatch(row, 1)
	}
}

// showMatch scrolls to the first match in the search hit, starting at a row and going
// down (step 1) or up (-1). It reports whether there is one.
func (r *reader) showMatch(start, step int) bool {
	i := r.index(r.page.hit)
	if r.page.hit == 0 || i < 0 || r.page.messages[i].Position != r.page.hit {
		return false
	}
	first, lines := r.pager.Section(i)
	for row := start; first <= row && row < first+len(lines); row += step {
		column, found := lines[row-first].Find(theme.Match)
		if !found {
			continue
		}
		if s := r.pager.Scroll(); row < s.Offset || row >= s.Offset+s.Visible-1 {
			r.pager.MoveTo(row - s.Visible/3)
		}
		r.pan = 0
		if column > r.pager.Width()*2/3 {
			r.pan = column - r.pager.Width()/3
		}
		return true
	}
	return false
}

// nextMatch shows the next match of the open hit that is off screen, or else the next hit.
func (m *model) nextMatch(step int) {
	s := m.reader.pager.Scroll()
	start := s.Offset - 1
	if step > 0 {
		start = s.Offset + s.Visible
	}
	if !m.reading || !m.reader.showMatch(start, step) {
		m.moveCursor(step)
	}
}

// overflow returns how far the widest block on screen can scroll sideways.
func (r *reader) overflow() (columns int) {
	for _, l := range r.pager.Lines() {
		columns = max(columns, l.Overflow(r.pager.Width()))
	}
	return columns
}

func (m *model) panReader(direction int) {
	r := &m.reader
	r.pan = max(0, r.pan+direction*max(1, r.pager.Width()/3))
}

// scrollReader scrolls by a number of lines. At either end of a conversation it moves
// the cursor instead, so that the same keys reach every message.
func (m *model) scrollReader(distance int) {
	r := &m.reader
	before := r.pager.Scroll().Offset
	r.pager.Move(distance)
	r.visited = !r.stale || r.visited
	switch {
	case len(r.page.messages) == 0 || !m.reading || m.composer != nil:
	case r.pager.Scroll().Offset == before:
		r.pick(r.index(r.cursor) + cmp.Compare(distance, 0))
	case distance > 0 && r.pager.AtEnd() && !r.page.newer:
		r.cursor, r.picked = r.page.messages[len(r.page.messages)-1].Position, false
	}
}

// pick puts the cursor on a message and scrolls until it, or its start, is on screen.
func (r *reader) pick(i int) {
	if i < 0 || i >= len(r.page.messages) {
		return
	}
	from, to := r.rows(i)
	s := r.pager.Scroll()
	r.pager.MoveTo(min(from, max(s.Offset, to-s.Visible)))
	r.cursor, r.picked, r.selecting = r.page.messages[i].Position, true, true
}

// transcriptCommand returns what a command does in a conversation, or nil.
func (m *model) transcriptCommand(c keymap.Command) func() {
	r := &m.reader
	step := func(distance int) func() {
		return func() {
			if m.reading {
				// At either end the cursor stays, and its message becomes the selected one.
				r.selecting = true
				r.picked = true
				r.pick(r.index(r.cursor) + distance)
			}
			m.openSelected()
		}
	}
	switch {
	case len(r.page.messages) == 0:
	case c == keymap.NextMessage:
		return step(1)
	case c == keymap.PrevMessage:
		return step(-1)
	case c == keymap.ScrollRight:
		return func() { m.panReader(1) }
	case c == keymap.ScrollLeft:
		return func() { m.panReader(-1) }
	case c == keymap.Top && m.reading:
		return func() { m.goTo(mailbox.Oldest) }
	case c == keymap.Bottom && m.reading:
		return func() { m.goTo(mailbox.Newest) }
	}
	return nil
}

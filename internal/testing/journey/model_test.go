package journey

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
)

var wordPattern = regexp.MustCompile(`word1\d\d`)

// words returns the distinct words of a text, sorted.
func words(text string) []string {
	return slices.Compact(slices.Sorted(slices.Values(wordPattern.FindAllString(text, -1))))
}

// message is a text or file that somebody has typed.
type message struct {
	word   string
	step   int
	at     int64 // the world's time of writing
	author *person
	room   string  // "" for a direct message
	to     *person // the recipient of a direct message
	isFile bool
	id     string // the ID that the author was shown; "" if the message was refused

	sharedRooms []string // the rooms that had admitted both sides of a direct message when it was written

	wakes    *person // whom a post mentions or answers
	wakesAll bool
	agent    string // the agent of to or wakes that it names
	readBy   map[string]bool

	held        bool // it waits for approval, or was denied
	approvedAt  int  // the step of its approval, or 0
	entitled    map[*person]bool
	addressees  map[*person]bool // who must get it
	relayed     map[*person]bool // for whom the author was told that a relay has it
	filed       map[*person]bool // who has marked or moved it by hand
	deleted     map[*person]bool
	sharedWith  map[*person]bool
	abandoned   bool
	withdrawer  *person
	withdrawnAt int
}

func (w *world) message(word string) *message {
	if i := slices.IndexFunc(w.messages, func(m *message) bool { return m.word == word }); i >= 0 {
		return w.messages[i]
	}
	return nil
}

// seat is what has been typed about one person's membership of one room.
type seat struct {
	asked    bool            // the person has asked to join, at any time
	admitted bool            // the owner has listed it as a member
	out      bool            // it has left or was removed, and has not asked to join since
	seenOut  map[*person]int // the last step at which ace room show has omitted it while it is out
}

func (p *person) seat(room string) *seat {
	if p.seats[room] == nil {
		p.seats[room] = &seat{}
	}
	return p.seats[room]
}

func (s *seat) isMember() bool { return s.asked && !s.out }

func (s *seat) ask() { s.asked, s.out, s.seenOut = true, false, nil }

func (s *seat) leave() {
	s.out = true
	s.seenOut = map[*person]int{}
}

// entry is a message in the JSON of ace search, ace room read or ace outbox.
type entry struct {
	MessageID string `json:"message_id"`
	PostID    string `json:"post_id"`
	Direction string
	Room      string
	To        string
	State     string
	Reason    string
	Members   []struct{ To, State, Reason string }
	Untrusted json.RawMessage
}

func (e entry) id() string {
	if e.PostID != "" {
		return e.PostID
	}
	return e.MessageID
}

func (e entry) word() string { return string(wordPattern.Find(e.Untrusted)) }

// progress is what an author sees of a message for one recipient.
type progress struct{ state, reason string }

func (p progress) hasFailed() bool {
	return slices.Contains([]string{"expired", "rejected", "abandoned", "skipped"}, p.state)
}

func (p progress) isUnfinished() bool {
	return slices.Contains([]string{"pending_approval", "queued", "relayed"}, p.state)
}

func (p progress) hasLeft() bool { return p.state == "relayed" || p.state == "delivered" }

// copies returns the progress of an outgoing message for each recipient.
func (w *world) copies(e entry) map[*person]progress {
	copies := map[*person]progress{}
	if p := w.person(e.To); p != nil {
		copies[p] = progress{e.State, e.Reason}
	}
	for _, c := range e.Members {
		copies[w.person(c.To)] = progress{c.State, c.Reason}
	}
	return copies
}

// outbox returns the progress of the person's messages, by ID and recipient.
func (p *person) outbox() map[string]map[*person]progress {
	all := map[string]map[*person]progress{}
	for _, e := range query[[]entry](p, "outbox", "list") {
		all[e.id()] = p.w.copies(e)
	}
	return all
}

// showCopies runs ace outbox show for a message that the person may have deleted or lost.
func (p *person) showCopies(m *message) map[*person]progress {
	return p.w.copies(queryOptional[entry](p, fault.InvalidArgument, "outbox", "show", m.id))
}

// find returns a message in the person's mailbox.
func (p *person) find(word string) (entry, bool) {
	hits := query[[]entry](p, "search", word, "in:all")
	if len(hits) == 0 {
		return entry{}, false
	}
	return hits[len(hits)-1], true
}

// hasContact reports whether ace contact list shows the other person as admitted.
func (p *person) hasContact(other *person) bool {
	type contact struct {
		ID    string `json:"ace_id"`
		State string
	}
	return slices.Contains(query[[]contact](p, "contact", "list"), contact{other.id, "admitted"})
}

// possibleReaders returns who has asked to join a room, except those of whose departure p knows.
func (p *person) possibleReaders(room string) map[*person]bool {
	readers := map[*person]bool{}
	for _, other := range p.w.people {
		if s := other.seat(room); s.asked && (!s.out || p.showRoom(room).has(other)) {
			readers[other] = true
		}
	}
	return readers
}

// write adds m to the model, calls send, and records what became of the message. send reports
// whether the author was told of success.
func (p *person) write(m *message, byAgent bool, send func() bool) {
	w := p.w
	m.author, m.step, m.readBy = p, w.step, map[string]bool{}
	m.entitled, m.sharedWith = map[*person]bool{p: true}, map[*person]bool{}
	readers := map[*person]bool{m.to: true}
	m.addressees, m.relayed, m.filed, m.deleted = map[*person]bool{}, map[*person]bool{}, map[*person]bool{}, map[*person]bool{}
	if m.room != "" {
		readers = p.possibleReaders(m.room)
	}
	for _, room := range roomNames {
		if m.to != nil && p.seat(room).admitted && m.to.seat(room).admitted {
			m.sharedRooms = append(m.sharedRooms, room)
		}
	}
	m.at = w.now()
	w.messages = append(w.messages, m)

	succeeded := send()
	hit, found := p.lastWritten(m)
	if !found {
		if succeeded {
			w.report("arrival", "an accepted message is not stored", "%s cannot find %s", p, m.word)
		}
		return
	}
	m.id = hit.id()
	if m.held = byAgent && p.machine.holdsAgents; m.held {
		return
	}
	maps.Copy(m.entitled, readers)
	for to, sent := range w.copies(hit) {
		m.addressees[to] = sent.state != "skipped"
		m.relayed[to] = sent.hasLeft()
	}
	for _, other := range w.people { // also a member of whom the author has not heard yet
		isOut := w.events.of(departure).by(other).in(m.room).since(m.step).any()
		if m.room != "" && other != p && other.seat(m.room).admitted && !isOut {
			m.addressees[other] = true
		}
	}
}

var queuedID = regexp.MustCompile(`(?m)^(?:queued|relayed|delivered|pending_approval) ([0-9a-f]{8}) to `)

// lastWritten returns the outbox entry of the message that the person has just written. A message
// to an own agent has none, so it returns the message itself.
func (p *person) lastWritten(m *message) (entry, bool) {
	var id string
	if n := len(p.heard); n > 0 && p.heard[n-1].step == m.step && m.to != p {
		if match := queuedID.FindStringSubmatch(p.heard[n-1].text); match != nil {
			id = match[1]
		}
	}
	if id == "" {
		hit, found := p.find(m.word)
		if id = hit.id(); !found || m.to == p {
			return hit, found
		}
	}
	e := query[entry](p, "outbox", "show", id)
	return e, e.id() != ""
}

// noteApproval records an attempt to approve a held message after these recipients were shown.
func (p *person) noteApproval(m *message, shown map[*person]bool) {
	for to, sent := range p.showCopies(m) {
		if sent.state == "queued" || sent.hasLeft() {
			m.held = false
			m.approvedAt = p.w.step
			m.addressees[to], m.relayed[to] = true, sent.hasLeft()
		}
	}
	for to, wasShown := range shown {
		m.entitled[to] = m.entitled[to] || wasShown && !m.held
	}
}

package journey

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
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
	author *person
	room   string  // "" for a direct message
	to     *person // the recipient of a direct message
	isFile bool
	id     string // the ID that the author was shown; "" if the message was refused

	wakes    *person // whom a post mentions or answers
	wakesAll bool
	agent    string // the agent of to or wakes that it names
	readBy   map[string]bool

	held        bool // it waits for approval, or was denied
	wasHeld     bool // it has been approved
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
	asked    bool             // the person has asked to join, at any time
	admitted bool             // the owner has listed it as a member
	out      bool             // it has left or was removed, and has not asked to join since
	everOut  bool             // it has left or was removed at any time
	seenOut  map[*person]bool // whose ace room show has omitted it while it is out
}

func (p *person) seat(room string) *seat {
	if p.seats[room] == nil {
		p.seats[room] = &seat{}
	}
	return p.seats[room]
}

func (s *seat) isMember() bool { return s.asked && !s.out }

func (s *seat) ask() { s.asked, s.out, s.seenOut = true, false, nil }

func (s *seat) leave() { s.out, s.everOut, s.seenOut = true, true, map[*person]bool{} }

// cause is something that may delay a message or make it fail.
type cause string

const (
	absence    cause = "absence"
	restore    cause = "restore"
	oldLaptop  cause = "old laptop"
	outage     cause = "outage"
	wrongClock cause = "wrong clock"
	lyingRelay cause = "lying relay"
	kill       cause = "kill"
	keyChange  cause = "key change"
	endContact cause = "ended contact"
	departure  cause = "departure"
	quarantine cause = "quarantine"
	membership cause = "join or transfer"
)

// event is a cause at a step. who and other may be nil.
type event struct {
	cause      cause
	step       int
	who, other *person
}

func (w *world) note(c cause, who, other *person) {
	w.events = append(w.events, event{c, w.step, who, other})
}

// happened reports whether one of the causes has affected a person since a step. A nil person
// stands for anybody.
func (w *world) happened(since int, p *person, causes ...cause) bool {
	return slices.ContainsFunc(w.events, func(e event) bool {
		return e.step >= since && slices.Contains(causes, e.cause) && (p == nil || e.who == p)
	})
}

// areSeparated reports whether one of two people has ever ended their contact, or left a room.
func (w *world) areSeparated(a, b *person) bool {
	return slices.ContainsFunc(w.events, func(e event) bool {
		return e.cause == endContact && (e.who == a && e.other == b || e.who == b && e.other == a) ||
			e.cause == departure && (e.who == a || e.who == b)
	})
}

// entry is a message in the JSON of ace search, ace room read or ace outbox.
type entry struct {
	MessageID string `json:"message_id"`
	PostID    string `json:"post_id"`
	Direction string
	Room      string
	To        string
	State     string
	Members   []struct{ To, State string }
	Untrusted json.RawMessage
}

func (e entry) id() string {
	if e.PostID != "" {
		return e.PostID
	}
	return e.MessageID
}

func (e entry) word() string { return string(wordPattern.Find(e.Untrusted)) }

// copies returns the state of an outgoing message for each recipient.
func (w *world) copies(e entry) map[*person]string {
	states := map[*person]string{}
	if p := w.person(e.To); p != nil {
		states[p] = e.State
	}
	for _, c := range e.Members {
		states[w.person(c.To)] = c.State
	}
	return states
}

// find returns a message in the person's mailbox.
func (p *person) find(word string) (entry, bool) {
	hits := query[[]entry](p, "search", word, "in:all")
	if len(hits) == 0 {
		return entry{}, false
	}
	return hits[len(hits)-1], true
}

// roomView is the JSON of ace room show.
type roomView struct {
	ID, State, Owner string
	Members          []struct {
		ID string `json:"ace_id"`
	}
}

func (v roomView) has(p *person) bool {
	for _, m := range v.Members {
		if m.ID == p.id {
			return true
		}
	}
	return false
}

// showRoom runs ace room show, and checks that no former member has returned by itself.
func (p *person) showRoom(room string) roomView {
	view := query[roomView](p, "room", "show", room)
	for _, other := range p.w.people {
		switch s := other.seat(room); {
		case !s.out || view.State != "member":
		case !view.has(other):
			s.seenOut[p] = true
		case s.seenOut[p] && !p.w.happened(0, nil, restore):
			p.w.report("secrecy", "a former member returns", "%s lists %s in %s again", p, other, room)
		}
	}
	return view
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
	for to, state := range w.copies(hit) {
		m.addressees[to] = state != "skipped"
		m.relayed[to] = state == "relayed" || state == "delivered"
	}
	for _, other := range w.people { // also a member of whom the author has not heard yet
		if s := other.seat(m.room); m.room != "" && other != p && s.admitted && !s.everOut {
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
	for to, state := range p.w.copies(query[entry](p, "outbox", "show", m.id)) {
		if state == "queued" || state == "relayed" || state == "delivered" {
			m.held, m.wasHeld = false, true
			m.addressees[to], m.relayed[to] = true, state != "queued"
		}
	}
	for to, wasShown := range shown {
		m.entitled[to] = m.entitled[to] || wasShown && !m.held
	}
}

package journey

import (
	"regexp"
	"slices"
)

// The warnings that an exception to a promise requires.
var (
	mayBeMissing     = regexp.MustCompile(`(?i)may (be missing|still (come|arrive)|have expired)`)
	mayBeBack        = regexp.MustCompile(`withdrawn.* may be back`)
	needsNewLink     = regexp.MustCompile(`You have not joined .* Ask its owner for a new link`)
	lacksLaterMember = regexp.MustCompile(`after your backup was made, they are missing from its members`)
	notConnected     = regexp.MustCompile(`not connected yet`)
	usedElsewhere    = regexp.MustCompile(`(?i)(in use|used|published).* (another|other) (machine|installation)|(another|other) (machine|installation).* (uses|published)`)
)

// holding is what a person has at the end of a journey.
type holding struct {
	entries map[string]entry              // by word
	copies  map[string]map[*person]string // the states of the person's own messages, by ID
}

func (p *person) holding() holding {
	h := holding{map[string]entry{}, map[string]map[*person]string{}}
	if !p.takesPart() {
		return h
	}
	for _, e := range query[[]entry](p, "outbox", "list") {
		h.copies[e.id()] = p.w.copies(e)
	}
	for _, e := range query[[]entry](p, "search", "word", "in:all") {
		m := p.w.message(e.word())
		if _, repeated := h.entries[e.word()]; repeated && m.room == "" && m.to != m.author {
			p.w.report("arrival", "a message is shown twice", "%s has %s twice", p, m.word)
		}
		if m.room == "" || m.filed[p] || m.withdrawer != nil { // any other post counts only in its room
			h.entries[m.word] = e
		}
	}
	for _, room := range roomNames {
		if !p.seat(room).asked {
			continue
		}
		for word, e := range p.timeline(room) {
			if h.entries[word] = e; len(e.Members) > 0 {
				h.copies[e.id()] = p.w.copies(e)
			}
		}
	}
	return h
}

// readRoom reads a room at a terminal. The reader must get each post that a relay has accepted
// for it, or a warning.
func (p *person) readRoom(room string) {
	w := p.w
	r := p.run("room", "read", room, "--limit", "0")
	if !r.ok() || !w.relaysAreUp() || p.machine.api != nil || p.machine.skew.Load() != 0 || len(p.machine.quarantines) > 0 {
		return
	}
	for _, m := range w.messages {
		isDue := m.room == room && m.relayed[p] && m.withdrawer == nil && !m.deleted[p] && !m.abandoned && !w.areSeparated(m.author, p)
		if isDue && !slices.Contains(words(r.out), m.word) && w.happened(m.step, p, absence, restore, oldLaptop) {
			p.checkToldOfGap(m)
		}
	}
}

// checkToldOfGap checks that a reader who lacks a message was warned of the cause.
func (p *person) checkToldOfGap(m *message) {
	w, commands := p.w, []string{"pull", "status"}
	if m.room != "" {
		commands = append(commands, "room read "+m.room)
	}
	switch {
	case w.happened(m.step, p, oldLaptop) && p.wasTold(0, usedElsewhere, commands...):
	case w.happened(m.step, p, absence, restore) && p.wasTold(m.step, mayBeMissing, commands...):
	case w.happened(m.step, p, absence):
		w.report("arrival", "a reader is not told of a gap after an absence", "%s lacks %s", p, m.word)
	case w.happened(m.step, p, restore):
		w.report("arrival", "a reader is not told of a gap after a restore", "%s lacks %s", p, m.word)
	default:
		w.report("arrival", "a reader is not told that the old laptop is in use", "%s lacks %s", p, m.word)
	}
}

func (w *world) checkArrival(holdings map[*person]holding) {
	for _, m := range w.messages {
		for _, to := range w.people {
			_, arrived := holdings[to].entries[m.word]
			if m.addressees[to] && !arrived && m.withdrawer == nil && !m.deleted[to] && !m.abandoned {
				w.checkMissingCopy(m, to, holdings[m.author].copies[m.id])
			}
		}
	}
}

// checkMissingCopy checks a message that an addressee lacks. copies has the states that the author sees.
func (w *world) checkMissingCopy(m *message, to *person, copies map[*person]string) {
	state := copies[to]
	if to.hasLostRoom(m.room) {
		return
	}
	separated, readerLostIt := w.areSeparated(m.author, to), w.happened(m.step, to, restore, oldLaptop)
	if !separated && (readerLostIt || w.happened(m.step, to, absence)) {
		to.checkToldOfGap(m)
	}
	switch state {
	case "delivered":
		if !readerLostIt && !separated {
			w.report("arrival", "a delivered message is not shown", "%s of %s to %s", m.word, m.author, to)
		}
	case "expired", "rejected", "abandoned", "skipped":
		if !slices.ContainsFunc(w.events, func(e event) bool { return e.cause != membership && e.cause != quarantine }) {
			w.report("arrival", "a message fails without a fault", "%s of %s to %s is %s", m.word, m.author, to, state)
		}
	case "": // the author has no copy for this addressee
		lostByAuthor := m.deleted[m.author] || w.happened(m.step, m.author, restore) && m.author.wasTold(m.step, mayBeMissing, "status", "room read team")
		if !separated && !lostByAuthor && !(m.room != "" && w.ownerHasForgotten(to, m.room)) && !w.isAuthorCutOff(m, to, copies) {
			w.report("arrival", "a message is lost, and its author is not told", "%s of %s to %s", m.word, m.author, to)
		}
	default: // the author sees that it waits
		if !separated && !(w.lacksIntroducer(m, to) && m.author.wasTold(m.step, notConnected, "outbox show "+m.id)) {
			w.report("arrival", "a message still waits", "%s of %s to %s is %s", m.word, m.author, to, state)
		}
	}
}

// isAuthorCutOff reports whether ended contacts have left nobody who can tell a post's author of a
// newcomer, and the author sees that the post has not reached the owner.
func (w *world) isAuthorCutOff(m *message, newcomer *person, copies map[*person]string) bool {
	if !w.lacksIntroducer(m, newcomer) {
		return false
	}
	owner := w.person(m.author.showRoom(m.room).Owner)
	return w.areSeparated(m.author, owner) && copies[owner] != "" && copies[owner] != "delivered"
}

// lacksIntroducer reports whether an ended contact has left no member who can introduce a
// post's author to an addressee. A member without contact to the owner learns of no newcomer,
// and a newcomer without that contact never enters the room.
func (w *world) lacksIntroducer(m *message, to *person) bool {
	if m.room == "" || !w.happened(0, nil, endContact) {
		return false
	}
	owner := w.person(m.author.showRoom(m.room).Owner)
	if w.areSeparated(to, owner) && to.showRoom(m.room).ID == "" {
		return true
	}
	needed := []*person{m.author, to, owner}
	return !slices.ContainsFunc(w.people, func(p *person) bool {
		return p != m.author && p != to && p.seat(m.room).asked &&
			!slices.ContainsFunc(needed, func(other *person) bool { return other != p && w.areSeparated(p, other) })
	})
}

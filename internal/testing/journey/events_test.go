package journey

import (
	"math"
	"slices"
)

// cause is something that may delay a message or make it fail.
type cause string

const (
	absence    cause = "absence"       // days pass in which who does not run ace
	offline    cause = "offline"       // days pass in which who cannot use its relay
	restore    cause = "restore"       // who continues from a backup
	oldLaptop  cause = "old laptop"    // the old laptop of who takes packets
	lyingRelay cause = "lying relay"   // a relay changes what it serves to who
	wrongClock cause = "wrong clock"   // the clock of who is changed
	kill       cause = "kill"          // a command of who is interrupted
	keyChange  cause = "key change"    // who changes its keys or relays
	quarantine cause = "quarantine"    // who quarantines the messages of other
	endContact cause = "ended contact" // who blocks or revokes other; it lasts until they are contacts again
	departure  cause = "departure"     // who leaves a room or is removed; it lasts until who is a member again
	join       cause = "join"          // who asks other to be admitted to a room
	transfer   cause = "transfer"      // who gives a room to other
)

// ongoing is the last step of an event that has not ended.
const ongoing = math.MaxInt

// event is a cause with its people, its room and its steps.
type event struct {
	cause      cause
	who, other *person // other may be nil
	room       string
	step       int
	lastStep   int
	at         int64   // the world's time at its start
	days       int64   // of an absence, or offline
	backup     *backup // of a restore
}

// note records an event that starts at the current step.
func (w *world) note(e event) {
	e.step = w.step
	e.lastStep = max(e.lastStep, w.step)
	e.at = w.now()
	w.events = append(w.events, &e)
}

// endEvents ends the departures and ended contacts that the people's own commands no longer show.
func (w *world) endEvents() {
	for _, e := range w.events.of(endContact).since(ongoing) {
		if e.who.hasContact(e.other) && e.other.hasContact(e.who) {
			e.lastStep = w.step
		}
	}

	for _, e := range w.events.of(departure).since(ongoing) {
		if e.who.seat(e.room).out {
			continue
		}

		view := e.who.showRoom(e.room)
		if view.State == "member" && w.person(view.Owner).showRoom(e.room).has(e.who) {
			e.lastStep = w.step
		}
	}
}

// history is a list of events, oldest first. Its methods select among them.
type history []*event

func (h history) where(keep func(*event) bool) history {
	return slices.DeleteFunc(slices.Clone(h), func(e *event) bool { return !keep(e) })
}

func (h history) of(causes ...cause) history {
	return h.where(func(e *event) bool { return slices.Contains(causes, e.cause) })
}

func (h history) by(people ...*person) history {
	return h.where(func(e *event) bool { return slices.Contains(people, e.who) })
}

func (h history) towards(p *person) history {
	return h.where(func(e *event) bool { return e.other == p })
}

func (h history) in(room string) history {
	return h.where(func(e *event) bool { return e.room == room })
}

// since selects the events that had not ended before a step.
func (h history) since(step int) history {
	return h.where(func(e *event) bool { return e.lastStep >= step })
}

// undoing selects the restores that have lost what their person did at a step.
func (h history) undoing(step int) history {
	return h.of(restore).since(step).where(func(e *event) bool { return e.backup.step < step })
}

func (h history) any() bool { return len(h) > 0 }

func (h history) days() (sum int64) {
	for _, e := range h {
		sum += e.days
	}
	return sum
}

// lackedContact reports whether a block or revocation has been in force between two people since a step.
func (w *world) lackedContact(a, b *person, since int) bool {
	ended := w.events.of(endContact).since(since)
	return ended.by(a).towards(b).any() || ended.by(b).towards(a).any()
}

// lackedRoom reports whether one of two people has been a former member of a room since a step.
func (w *world) lackedRoom(a, b *person, room string, since int) bool {
	return w.events.of(departure).by(a, b).in(room).since(since).any()
}

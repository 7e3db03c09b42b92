package journey

import (
	"regexp"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
)

const (
	retryDays  = 7  // the shortest time for which a private message or a file is retried
	permitDays = 28 // the shortest time after which the contacts of an absent person lapse
)

// holding is what a person has at the end of a journey.
type holding struct {
	entries map[string]entry                // by word
	copies  map[string]map[*person]progress // the states of the person's own messages, by ID
}

func (p *person) holding() holding {
	h := holding{map[string]entry{}, map[string]map[*person]progress{}}
	if !p.takesPart() {
		return h
	}
	h.copies = p.outbox()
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
			h.entries[word] = e
			if h.copies[e.id()] == nil { // only the outbox has the reasons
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
	if !r.ok() || p.isOffline() || p.machine.api != nil || p.machine.skew.Load() != 0 {
		return
	}

	for _, m := range w.messages {
		isDue := m.room == room && m.relayed[p] && m.isExpectedBy(p)
		if !isDue || slices.Contains(words(r.out), m.word) {
			continue
		}

		isRefused := w.lackedContact(m.author, p, m.step) || w.lackedMembership(m, p) || p.machine.quarantines[m.author] > 0
		if !isRefused && p.checkToldOfGap(m) {
			w.excuse(lateAfterGap, p, m.word)
		}
	}
}

// isExpectedBy reports whether nobody has chosen to take a message away from a reader.
func (m *message) isExpectedBy(p *person) bool {
	return m.withdrawer == nil && !m.abandoned && !m.deleted[p]
}

// restoresWithout returns the person's restores that may have lost a message.
func (p *person) restoresWithout(m *message) history {
	return p.w.events.of(restore).by(p).since(m.step).where(func(e *event) bool { return !e.backup.words[m.word] })
}

// checkToldOfGap checks that a reader who lacks a message after an absence, a restore or the use of
// an old laptop was warned of that. It reports whether there was such a warning.
func (p *person) checkToldOfGap(m *message) bool {
	commands := []string{"pull", "status"}
	if m.room != "" {
		commands = append(commands, "room read "+m.room)
	}

	own := p.w.events.by(p).since(m.step)
	absences := own.of(absence).where(func(e *event) bool { return e.days > retryDays })
	restores := p.restoresWithout(m)
	gaps := slices.Concat(absences, restores, own.of(oldLaptop))

	warned := p.wasWarned(absences, wasAway, commands...) ||
		p.wasWarned(restores, wasRestored, commands...) ||
		p.wasWarned(own.of(oldLaptop), usedElsewhere, commands...)
	if gaps.any() && !warned {
		p.w.report("arrival", "a reader is not told of a gap: "+string(gaps[0].cause), "%s lacks %s", p, m.word)
	}
	return warned
}

func (w *world) checkArrival(holdings map[*person]holding) {
	for _, m := range w.messages {
		for _, to := range w.people {
			_, arrived := holdings[to].entries[m.word]
			if m.addressees[to] && !arrived && m.isExpectedBy(to) && !to.excuseLostRoom(m.room) {
				w.checkMissingCopy(m, to, holdings[m.author].copies[m.id])
			}
		}
	}
}

// checkMissingCopy checks a message that an addressee lacks. copies has what the author sees.
func (w *world) checkMissingCopy(m *message, to *person, copies map[*person]progress) {
	sent := copies[to]
	switch {
	case sent.state == "delivered":
		w.checkDeliveredCopy(m, to)
	case w.lackedContact(m.author, to, m.step):
		w.excuse(contactEnded, to, m.word)
	case sent.state == "":
		w.checkUnlistedCopy(m, to, copies)
	case sent.hasFailed():
		w.checkFailedCopy(m, to, sent)
	case sent.reason == delivery.ReasonNoPermit && w.lacksIntroducer(m, to):
		w.excuse(noIntroducer, to, m.word)
	default:
		w.report("arrival", "a message still waits", "%s of %s to %s is %v", m.word, m.author, to, sent)
	}
}

// checkDeliveredCopy checks a missing message that its reader has confirmed. Only another machine can have it.
func (w *world) checkDeliveredCopy(m *message, to *person) {
	restores := to.restoresWithout(m).where(func(e *event) bool { return e.backup.step < e.step })

	switch {
	case to.wasWarned(restores, wasRestored, "pull", "status"):
		w.excuse(readerRestored, to, m.word)
	case to.wasWarned(w.events.of(oldLaptop).by(to).since(m.step), usedElsewhere, "status"):
		w.excuse(takenByOldLaptop, to, m.word)
	default:
		w.report("arrival", "a delivered message is not shown", "%s of %s to %s", m.word, m.author, to)
	}
}

// checkFailedCopy checks that a failure, which the author sees, has a cause.
func (w *world) checkFailedCopy(m *message, to *person, sent progress) {
	later := w.events.by(m.author, to).since(m.step)

	// The text of a post waits for 90 days, which is longer than any absence in a journey.
	expiredEarly := sent.state == "expired" && (m.room == "" || m.isFile)
	// A backup stops the messages that have no receipt.
	stoppedBy := later.of(restore).by(m.author).where(func(e *event) bool { return e.backup.copies[m.id][to].isUnfinished() })
	needsNewMessage := m.isFile || stoppedBy.undoing(m.approvedAt).any()
	retryHint := regexp.MustCompile(`ace outbox retry .*` + m.id[:8])

	switch {
	case w.lackedMembership(m, to):
		w.excuse(membershipEnded, to, m.word)
	case expiredEarly && later.of(absence, offline).days() >= retryDays-1:
		to.checkToldOfGap(m)
		w.excuse(expiredWhileAway, to, m.word)
	case expiredEarly && w.lacksIntroducer(m, to):
		w.excuse(noIntroducer, to, m.word)
	case needsNewMessage && m.author.wasWarned(stoppedBy, notSentAgain):
		w.excuse(stoppedByBackup, to, m.word)
	case m.author.wasWarned(stoppedBy, retryHint):
		// The report makes [world.settle] run another round, in which the text must arrive.
		r := m.author.run("outbox", "retry", m.id)
		w.report("advice", "a text that a backup has stopped cannot be sent again", "%s of %s to %s: %s", m.word, m.author, to, r.err)
	default:
		w.report("arrival", "a message fails without a cause", "%s of %s to %s is %v", m.word, m.author, to, sent)
	}
}

// checkUnlistedCopy checks a missing message of which the author has no copy for the addressee.
func (w *world) checkUnlistedCopy(m *message, to *person, copies map[*person]progress) {
	// An author who has the post, but no such copy, has not heard of the addressee.
	isUnknown := m.room != "" && len(copies) > 0

	switch {
	case m.deleted[m.author]:
	case m.author.wasWarned(w.events.by(m.author).undoing(m.step), wasRestored, "status", "room read team"):
		w.excuse(authorRestored, to, m.word)
	case isUnknown && w.lackedMembership(m, to):
		w.excuse(membershipEnded, to, m.word)
	case isUnknown && w.ownerHasForgotten(to, m.room):
		w.excuse(memberNotInBackup, to, m.room)
	case isUnknown && w.isAuthorCutOff(m, to, copies):
		w.excuse(noIntroducer, to, m.word)
	default:
		w.report("arrival", "a message is lost, and its author is not told", "%s of %s to %s", m.word, m.author, to)
	}
}

// lackedMembership reports whether the author or the reader has been out of a post's room since it
// was written. A direct message needs any one of the rooms that they have shared.
func (w *world) lackedMembership(m *message, to *person) bool {
	lacked := func(room string) bool {
		return m.author.seat(room).asked && to.seat(room).asked && w.lackedRoom(m.author, to, room, m.step)
	}
	if m.room != "" {
		return lacked(m.room)
	}

	keptRoom := slices.ContainsFunc(m.sharedRooms, func(room string) bool { return !lacked(room) })
	return !keptRoom && slices.ContainsFunc(roomNames, lacked)
}

// isAuthorCutOff reports whether ended contacts have left nobody who can tell a post's author of a
// newcomer, and the author sees that the post has not reached the owner.
func (w *world) isAuthorCutOff(m *message, newcomer *person, copies map[*person]progress) bool {
	if !w.lacksIntroducer(m, newcomer) {
		return false
	}

	owner := w.person(m.author.showRoom(m.room).Owner)
	state := copies[owner].state
	return w.lackedContact(m.author, owner, m.step) && state != "" && state != "delivered"
}

// lacksIntroducer reports whether an ended contact has left no member who can introduce a
// post's author to an addressee. A member without contact to the owner learns of no newcomer,
// and a newcomer without that contact never enters the room.
func (w *world) lacksIntroducer(m *message, to *person) bool {
	if m.room == "" || !w.events.of(join).by(m.author, to).in(m.room).any() {
		return false
	}

	owner := w.person(m.author.showRoom(m.room).Owner)
	lacksOwner := func(p *person) bool { return w.lackedContact(p, owner, m.step) }
	if !lacksOwner(m.author) && !lacksOwner(to) {
		return false
	}
	if lacksOwner(to) && to.showRoom(m.room).ID == "" {
		return true
	}

	return !slices.ContainsFunc(w.people, func(p *person) bool {
		isThirdMember := p != m.author && p != to && p.seat(m.room).isMember()
		reachesBoth := !w.lackedContact(p, m.author, m.step) && !w.lackedContact(p, to, m.step)
		return isThirdMember && reachesBoth && !lacksOwner(p)
	})
}

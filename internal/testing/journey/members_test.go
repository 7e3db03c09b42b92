package journey

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
)

// roomView is the JSON of ace room show. It is zero if the person does not have the room.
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
	view := queryOptional[roomView](p, fault.UnknownPeer, "room", "show", room)
	if view.State != "member" {
		return view
	}

	for _, other := range p.w.people {
		s := other.seat(room)
		switch {
		case !s.out:
		case !view.has(other):
			s.seenOut[p] = p.w.step
		case s.seenOut[p] > 0:
			p.checkReturn(other, room)
		}
	}
	return view
}

// checkReturn checks a former member whom the person lists again. Only the person's own backup explains that.
func (p *person) checkReturn(former *person, room string) {
	restores := p.w.events.of(restore).by(p).since(former.seat(room).seenOut[p]).
		where(func(e *event) bool { return e.backup.rooms[room].has(former) })
	if p.wasWarned(restores, membersInDoubt(room), "room show "+room) {
		p.w.excuse(formerMemberInBackup, p, room+"/"+former.name)
		return
	}
	p.w.report("secrecy", "a former member returns", "%s lists %s in %s again", p, former, room)
}

// checkMembersAgree checks that a member has the same owner and members as those whom it lists.
func (w *world) checkMembersAgree() {
	for _, room := range roomNames {
		views := map[*person]roomView{}
		for _, p := range w.people {
			if p.seat(room).asked {
				views[p] = p.showRoom(room)
			}
		}

		for a, mine := range views {
			for b, theirs := range views {
				if mine.State == "member" && mine.has(b) && w.describe(mine) != w.describe(theirs) {
					w.checkDisagreement(room, a, b, views)
				}
			}
		}
	}
}

// checkDisagreement checks a member a that lists b, whose view of the room differs.
func (w *world) checkDisagreement(room string, a, b *person, views map[*person]roomView) {
	ownerOfA := w.person(views[a].Owner)
	ownerOfB := w.person(views[b].Owner)
	if ownerOfB == nil {
		ownerOfB = ownerOfA
	}

	var afterChange history
	if changes := w.events.of(join, departure, transfer).in(room); changes.any() {
		afterChange = w.events.since(changes[0].step)
	}
	restores := afterChange.of(restore).by(a, b, ownerOfA, ownerOfB)

	lacksOwner := func(p *person) bool {
		return w.lackedContact(p, ownerOfA, w.step) || w.lackedContact(p, ownerOfB, w.step)
	}
	usedOldLaptop := func(p *person) bool { // the next post brings the change to the new laptop
		return p.wasWarned(afterChange.of(oldLaptop).by(p), usedElsewhere, "status")
	}
	warnsNow := func(p *person) bool {
		return membersInDoubt(room).MatchString(p.run("room", "show", room).err)
	}

	pair := []*person{a, b}
	switch {
	case slices.ContainsFunc(pair, lacksOwner):
		w.excuse(changeWithoutContact, a, room)
	case b.excuseLostRoom(room):
	case slices.ContainsFunc(pair, usedOldLaptop):
		w.excuse(changeOnOldLaptop, a, room)
	case ownerOfA == b && w.ownerHasForgotten(a, room):
		w.excuse(memberNotInBackup, a, room)
	case restores.any() && slices.ContainsFunc(pair, warnsNow):
		w.excuse(changeNotInBackup, a, room)
	default:
		w.report("agreement", "members disagree about a room", "%s: %s has %s, but %s has %s",
			room, a, w.describe(views[a]), b, w.describe(views[b]))
	}
}

// ownerHasForgotten reports whether the owner of a member's room lacks that member, because it has
// restored a backup without any other member, and was warned. The member's next post repairs that.
func (w *world) ownerHasForgotten(member *person, room string) bool {
	owner := w.person(member.showRoom(room).Owner)
	if owner == nil || owner.showRoom(room).has(member) {
		return false
	}

	restores := w.events.of(restore).by(owner).where(func(e *event) bool { return !e.backup.rooms[room].has(member) })
	return owner.wasWarned(restores, lacksLaterMember, "room read "+room)
}

// excuseLostRoom applies the exceptions for a person who lacks a room that only a new link brings
// back, and reports whether one applies. The person must not be left waiting for the owner.
func (p *person) excuseLostRoom(room string) bool {
	w := p.w
	joins := w.events.of(join).by(p).in(room)
	if !joins.any() {
		return false
	}

	// After a second join, the person still has the room from the first one, as a former member.
	view := p.showRoom(room)
	if view.State == "member" || (view.ID != "" && p.seat(room).out) {
		return false
	}
	if strings.Contains(p.run("status").out, "waiting for its owner") {
		return false
	}

	joined := joins[len(joins)-1]
	own := w.events.by(p).since(joined.step)
	restores := own.of(restore).where(func(e *event) bool { return e.backup.rooms[room].State != "member" })
	away := own.of(absence, offline)
	ownerRestores := w.events.by(joined.other).undoing(joined.step)

	switch {
	case p.wasWarned(restores, wasRestored):
		w.excuse(roomNotInBackup, p, room)
	case away.days() >= permitDays && p.wasWarned(away, needsNewLink):
		w.excuse(joinExpired, p, room)
	case own.of(lyingRelay).any() && p.wasWarned(ownerRestores, needsNewLink):
		w.excuse(rosterLost, p, room)
	default:
		return false
	}
	return true
}

// describe lists the members of a room, with a star for the owner.
func (w *world) describe(v roomView) string {
	text := strconv.Quote(v.State)
	for _, p := range w.people {
		if p.id == v.Owner {
			text += " *" + p.name
		} else if v.has(p) {
			text += " " + p.name
		}
	}
	return text
}

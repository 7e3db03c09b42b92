package journey

import (
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
)

func TestAnExceptionCoversOnlyItsPeopleRoomAndSteps(t *testing.T) {
	const written = 5 // the step at which ann writes the post in team that bob lacks

	tests := []struct {
		name             string
		cause            cause
		who, other, room string
		lastStep         int
		state            string
		excused          bool
	}{
		{"the reader has left", departure, "bob", "", "team", ongoing, "expired", true},
		{"the post was delivered", departure, "bob", "", "team", ongoing, "delivered", false},
		{"the post still waits", departure, "bob", "", "team", ongoing, "queued", false},
		{"another member has left", departure, "cat", "", "team", ongoing, "expired", false},
		{"the reader has left another room", departure, "bob", "", "ops", ongoing, "expired", false},
		{"the reader had returned", departure, "bob", "", "team", written - 1, "expired", false},
		{"the reader blocks the author", endContact, "bob", "ann", "", ongoing, "queued", true},
		{"the reader blocks another member", endContact, "bob", "cat", "", ongoing, "queued", false},
		{"the block had ended", endContact, "bob", "ann", "", written - 1, "queued", false},
		{"the reader was away", absence, "bob", "", "", written, "expired", false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := worldWithoutIdentities(t)
			ann := w.person("ann")
			bob := w.person("bob")
			ann.seat("team").ask()
			bob.seat("team").ask()
			w.note(event{
				cause:    test.cause,
				who:      w.person(test.who),
				other:    w.person(test.other),
				room:     test.room,
				lastStep: test.lastStep,
				days:     33,
			})

			post := &message{id: "3f2a9c1e", step: written, author: ann, room: "team"}
			w.checkMissingCopy(post, bob, map[*person]progress{bob: {state: test.state}})
			if (len(w.excused) > 0) != test.excused || (len(w.violations) > 0) == test.excused {
				t.Errorf("exceptions: %v; violations: %v", w.excused, w.violations)
			}
		})
	}
}

func TestAWarningCountsOnlyAfterItsEvent(t *testing.T) {
	p := &person{heard: []output{{step: 3, text: "You restored a backup, so posts of today may be missing."}}}

	if !p.wasWarned(history{{step: 3}}, wasRestored) {
		t.Error("the warning does not count for its own restore")
	}
	if p.wasWarned(history{{step: 4}}, wasRestored) {
		t.Error("the warning counts for a later restore")
	}
	if p.wasWarned(history{{step: 3}}, wasAway) {
		t.Error("the warning counts for an absence")
	}
}

func TestAFailedQueryIsNoEmptyResult(t *testing.T) {
	w := worldWithoutIdentities(t)

	queryOptional[roomView](w.person("ann"), fault.UnknownPeer, "room", "show", "team")
	if len(w.violations) != 1 || w.violations[0].rule != failedQuery {
		t.Errorf("violations: %v", w.violations)
	}
}

func worldWithoutIdentities(t *testing.T) *world {
	w := &world{t: t, site: &site{dir: t.TempDir()}}
	for _, name := range personNames {
		w.people = append(w.people, newPerson(w, name))
	}
	return w
}

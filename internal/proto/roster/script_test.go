package roster

import (
	"slices"
	"strings"
	"testing"
)

// TestScripts plays the situations that few histories reach. Each starts from a room of ann with bob and
// cat, and ends when the members have exchanged posts. want has what each identity then sees, unless it
// never returns. A star marks the owner, and "!" an identity that is warned.
func TestScripts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ script, want string }{
		"a leave reaches only former members": {
			"ann admits eli; eli pulls; ann removes bob; ann transfers to eli; ann leaves; cat loses all packets; cat leaves; ann pulls",
			"ann: left, bob: removed, cat: left, eli: *eli",
		},
		"a restore loses a leave": {
			"ann backs up; bob leaves; ann lets all pull; ann waits 35 days; ann restores",
			"ann: *ann cat, bob: left, cat: *ann cat",
		},
		"the owner never returns to answer a second join": {
			"bob leaves; ann pulls; ann admits bob; bob loses all packets; ann never returns; cat pulls",
			"bob: left, cat: *ann bob cat!",
		},
		"a restored former owner leaves in a term before its own": {
			"bob backs up; ann transfers to bob; bob pulls; bob admits dee; cat loses all packets; bob restores; bob leaves; cat pulls",
			"ann: ann cat dee!, bob: left, cat: ann cat dee!, dee: ann cat dee!",
		},
		"a key change voids the signature of a queued leave": {
			"cat leaves; cat changes its key; ann loses all packets; bob pulls; cat never returns; ann pulls",
			"ann: *ann bob cat!, bob: *ann bob!",
		},
		"a new owner's roster lacks a leave that a restored owner's roster has shown": {
			"ann admits dee; ann lets all pull; ann backs up; ann transfers to bob; cat loses all packets; ann restores; dee leaves; bob loses packets of dee; " +
				"dee never returns; ann pulls from dee; cat pulls; bob pulls",
			"ann: ann *bob cat, bob: ann *bob cat, cat: ann *bob cat",
		},
		"a restored owner removes a member, and then learns that it owns a later term": {
			"ann backs up; ann transfers to bob; bob pulls; bob transfers to ann; ann lets all pull; ann restores; ann removes cat",
			"ann: *ann bob cat, bob: *ann bob cat, cat: *ann bob cat",
		},
		"a leaver joins again, and is away": {
			"bob leaves; ann pulls; ann admits bob; ann waits 35 days",
			"ann: *ann bob cat, bob: *ann bob cat, cat: *ann bob cat",
		},
		"a restore, a key change and a transfer lose a member": {
			"ann backs up; ann admits eli; eli pulls; bob loses all packets; cat loses all packets; ann restores; ann changes its key; ann pulls; bob pulls; " +
				"ann pulls; ann transfers to bob",
			"ann: ann *bob cat, bob: ann *bob cat, cat: ann *bob cat, eli: *ann bob cat eli!",
		},
		"a restore and a transfer lose a member, which is told": {
			"ann backs up; ann admits eli; eli pulls; bob loses all packets; cat loses all packets; ann restores; bob pulls; ann pulls; ann transfers to bob; " +
				"bob pulls; ann pulls; cat pulls",
			"ann: ann *bob cat, bob: ann *bob cat, cat: ann *bob cat, eli: removed",
		},
		"only removed members have the transfer that a restored owner has lost": {
			"ann backs up; ann transfers to bob; bob pulls; bob removes cat; cat pulls; ann pulls; bob never returns; ann restores",
			"ann: ann *bob, cat: removed",
		},
		"a restored former owner removes a member, and the new owner never publishes": {
			"ann admits eli; ann lets all pull; ann backs up; ann transfers to eli; eli never returns; ann lets all pull; ann restores; ann removes cat",
			"ann: ann bob cat *eli, bob: ann bob cat *eli, cat: ann bob cat *eli",
		},
		"a restored owner admits a newcomer, and then learns of its own transfer": {
			"ann backs up; ann transfers to bob; ann lets all pull; ann restores; ann admits dee; dee pulls",
			"ann: ann *bob cat, bob: ann *bob cat, cat: ann *bob cat, dee: removed",
		},
		"a restored former owner with a new key admits a newcomer": {
			"ann backs up; ann transfers to bob; ann lets all pull; ann restores; ann changes its key; ann admits dee; dee pulls",
			"ann: *ann bob cat dee!, bob: ann *bob cat, cat: ann *bob cat, dee: *ann bob cat dee!",
		},
		"the last other member leaves before it knows the owner": {
			"ann removes cat; ann admits eli; ann transfers to eli; ann leaves; eli pulls; bob loses all packets; bob leaves",
			"ann: left, bob: left, cat: removed, eli: *eli",
		},
		"a leaver has lost the return of a member that still lists it": {
			"bob leaves; ann lets all pull; cat backs up; ann admits bob; ann lets all pull; ann never returns; cat restores; cat leaves",
			"bob: *ann bob, cat: left",
		},
		"a post does not end the warning of a later term": {
			"cat backs up; cat leaves; cat restores; ann admits dee; ann transfers to cat; cat changes its key",
			"ann: *ann bob dee, bob: *ann bob dee, cat: ann bob *cat dee!, dee: ann bob *cat dee!",
		},
		"members who agree are not warned of a void proof": {
			"ann backs up; ann admits dee; dee pulls; dee leaves; ann restores; ann removes bob; ann changes its key",
			"ann: *ann cat, bob: removed, cat: *ann cat, dee: left",
		},
	} {
		w := play(parse(c.script))
		var views []string
		for i := range w.nodes {
			if n := &w.nodes[i]; !n.absent && n.Status != "" {
				view := n.Self + ": " + n.view()
				if d := n.Doubt(); d.Ownerless || len(d.Members)+len(d.Rejecters) > 0 {
					view += "!"
				}
				views = append(views, view)
			}
		}
		if got := strings.Join(views, ", "); got != c.want || w.failure != "" {
			t.Errorf("%s: %s\n got %s\nwant %s", name, w.failure, got, c.want)
		}
	}
}

func TestARestoredMemberAsksEveryMember(t *testing.T) {
	t.Parallel()
	w := newWorld()
	for _, s := range parse("bob backs up; bob restores; ann pulls; cat loses all packets; bob pulls") {
		w.run(s)
	}
	if bob, cat := &w.nodes[1], &w.nodes[2]; bob.Unconfirmed || len(cat.inbox) != 1 || !cat.inbox[0].sync.Asks {
		t.Errorf("bob is unconfirmed: %t; cat gets %+v", bob.Unconfirmed, cat.inbox)
	}
}

func TestAFailureShrinksToItsCause(t *testing.T) {
	t.Parallel()
	removesBob := func(steps []step) bool { return play(steps).nodes[1].Status == Removed }
	steps := parse("cat posts; ann transfers to cat; bob backs up; cat pulls; ann posts; cat admits dee; cat removes bob; dee pulls")
	if got, want := shrink(steps, removesBob), parse("ann transfers to cat; cat pulls; cat removes bob"); !slices.Equal(got, want) {
		t.Errorf("the history shrinks to %s", script(got))
	}
}

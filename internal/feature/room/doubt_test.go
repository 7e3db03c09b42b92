package room_test

import (
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAnAuthorIsWarnedWhileAMemberDoesNotListIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann, _, eli := w.loseMember()
	eli.post("unaware")
	w.meet(ann, eli)
	if d := eli.doubt(); !slices.Equal(d.Rejecters, []string{ann.ACEID()}) {
		t.Errorf("eli has the doubt %+v", d)
	}
}

func TestTheWarningEndsWhenARejecterHasCaughtUp(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	cat.leave()
	settle(team...)
	ann.cutOff(bob.config.Relay)
	cat.join(ann.link(1))
	cat.cutOff(bob.config.Relay)
	settle(ann, cat)
	ann.changeKey() // cat can no longer prove its return
	w.must(errOf(bob.Lookup(t.Context(), ann.ACEID())))
	cat.cutOff("")
	post := cat.post("early")
	w.meet(bob, cat)
	if state := cat.outcomes(post)[bob.ACEID()]; state != core.StateRejected || !cat.hasDoubt() {
		t.Fatalf("the post is %s, and cat has the doubt %+v", state, cat.doubt())
	}
	ann.cutOff("")
	w.must(ann.rooms().Invite(t.Context(), post.Room, bob.ACEID()))
	w.meet(team...)
	cat.post("late")
	settle(team...)
	if bob.wantPosts("late"); cat.hasDoubt() {
		t.Errorf("cat still has the doubt %+v", cat.doubt())
	}
}

func TestARejectionFromAnEarlierMembershipCausesNoWarning(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	w.now.Add(60)
	post := cat.post("crosses the leave")
	bob.leave()
	w.meet(bob, cat, ann)
	bob.join(ann.link(1))
	settle(ann, bob)
	settle(cat, ann)
	if state := cat.outcomes(post)[bob.ACEID()]; state != core.StateRejected || cat.hasDoubt() {
		t.Errorf("the post is %s, and cat has the doubt %+v", state, cat.doubt())
	}
}

package room_test

import (
	"fmt"
	"testing"
)

// A removed member knows the room's ID, so it can invite a former member to a room with that ID.
func TestEnteringARoomAgainSendsNoEarlierPosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	id, members := ann.room().ID, eve.room().Members
	_, err := ann.rooms().Remove(t.Context(), id, eve.ACEID())
	w.must(err)
	settle(ann, bob)
	post := bob.post("after the removal")
	bob.leave()
	settle(bob, ann)

	eve.sendControl(bob, "ace-toolkit:room:invite:1", fmt.Sprintf(`{"room":%q,"title":"team","members":1}`, id))
	bob.pull()
	invitations, err := bob.rooms().Invitations(t.Context())
	if err != nil || len(invitations) != 1 {
		t.Fatal(invitations, err)
	}
	w.must(bob.rooms().Accept(t.Context(), invitations[0], "", "bob"))
	number := w.nextNumber()
	for i := range members {
		members[i].Joined, members[i].JoinedAt = number, w.now.Load()
		if members[i].ACEID == eve.ACEID() {
			members[i].JoinedAt = 0
		}
	}
	eve.deliver(bob, eve.state("roster", 0, number, members...))
	bob.wantOwner(eve)
	if state, sent := bob.outcomes(post)[eve.ACEID()]; sent {
		t.Errorf("the removed member has a copy, which is %s", state)
	}
}

func TestAMemberThatHasReturnedGetsOnlyThePostsSinceItsReturn(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	bob.cutOff(cat.config.Relay)

	ann.expel(cat)
	settle(ann, cat)
	bob.post("while cat is out")

	w.now.Add(3600)
	cat.join(ann.link(1))
	settle(ann, cat)
	w.now.Add(3600)
	bob.post("after the return")

	bob.pull() // he learns of both changes
	bob.cutOff("")
	w.meet(team...)
	cat.wantPosts("after the return")
}

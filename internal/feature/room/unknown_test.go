package room_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// claimPost sends a text whose thread ID names a room, without the checks of an honest author.
// It returns the state of the message after the recipient's pull.
func (u *user) claimPost(to *user, roomID, text string) string {
	u.t.Helper()
	features := u.config.Features
	reopen := func() {
		u.must(u.Close())
		u.open()
	}
	u.config.Features = nil
	reopen()
	u.config.Features = features
	defer reopen()
	thread := room.Post{Room: roomID, Roster: 1, ID: fmt.Sprintf("%016x", u.now.Add(1))}.String()
	out, err := u.Enqueue(u.t.Context(), core.OutMessage{To: to.ACEID(), ThreadID: thread, Body: profile.TextBody(text)})
	u.must(err)
	u.Transmit(u.t.Context(), []core.Outgoing{out}, func(_ int, _ core.Outgoing, err error) { u.must(err) })
	to.pull()
	u.pull()
	out, err = u.OutboxEntry(u.t.Context(), out.MessageID)
	u.must(err)
	return out.State
}

func TestAPostWaitsInItsRoomUntilTheRoomIsKnown(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	contacts := w.team("cat", "bob", "dee", "eve")
	cat, bob, dee, eve := contacts[0], contacts[1], contacts[2], contacts[3]
	w.roomName = "ops"
	bob.create()
	dee.join(bob.link(1))
	settle(bob, dee)
	id := bob.room().ID
	for _, u := range []*user{bob, dee, eve} {
		if state := u.claimPost(cat, id, "from "+u.name); state != core.StateDelivered {
			t.Errorf("the post of %s is %s", u.name, state)
		}
	}
	cat.wantPosts("from bob", "from dee", "from eve")
	waiting, _, err := cat.rooms().Find(t.Context(), id)
	list, err2 := cat.rooms().List(t.Context())
	if err != nil || err2 != nil || waiting.State != room.Unknown || len(list) != 1 {
		t.Errorf("the posts wait in %+v, and cat lists %d rooms: %v, %v", waiting, len(list), err, err2)
	}

	dee.leave()
	bob.pull()
	cat.join(bob.link(1))
	settle(bob, cat)
	cat.wantMembers("bob", "cat")
	cat.wantPosts("from bob", "from dee")
	if !slices.Contains(cat.texts(), "from eve") {
		t.Error("the message of a contact who is no member is lost")
	}
}

func TestPostsForTooManyUnknownRoomsAreRefused(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := newWorld(t, 1).team("ann", "eve")
	ann, eve := team[0], team[1]
	id := func(i int) string { return fmt.Sprintf("%032x", i) }
	for i := range 21 {
		if state := eve.claimPost(ann, id(i), "hello"); (state == core.StateRejected) != (i == 20) {
			t.Fatalf("the post for room %d is %s", i, state)
		}
	}
	ann.must(errOf(ann.rooms().Delete(t.Context(), id(0))))
	if deleted, next := eve.claimPost(ann, id(0), "again"), eve.claimPost(ann, id(21), "next"); deleted != core.StateRejected || next != core.StateDelivered {
		t.Errorf("the post for the deleted room is %s, and that for another one is %s", deleted, next)
	}
}

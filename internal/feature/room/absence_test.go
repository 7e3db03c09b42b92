package room_test

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// pass lets days go by, on every fourth of which the users run.
func (w *world) pass(days int, users ...*user) {
	for ; days > 0; days -= 4 {
		w.now.Add(int64(min(days, 4)) * day)
		for _, u := range users {
			u.run()
		}
	}
}

// meet lets the users run in turns for some hours.
func (w *world) meet(users ...*user) {
	for range 4 {
		w.now.Add(hour)
		for _, u := range users {
			u.run()
		}
	}
}

func TestTheEndOfAMembershipOutlastsAnAbsence(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		leaves bool // bob leaves while ann is away; otherwise ann removes bob while he is away
		days   int
	}{
		"removal, whose expired message arrives":  {false, 9},
		"removal, after the relay has dropped it": {false, 13},
		"removal, after the permits have expired": {false, 40},
		"leave, whose expired message arrives":    {true, 9},
		"leave, after the relay has dropped it":   {true, 13},
		"leave, after the permits have expired":   {true, 40},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "cat")
			ann, bob, cat := team[0], team[1], team[2]
			want := room.Removed
			if c.leaves {
				want = room.Left
				w.must(bob.rooms().Leave(t.Context(), bob.room().ID))
				w.pass(c.days, bob, cat)
			} else {
				ann.expel(bob)
				w.pass(c.days, ann, cat)
			}
			w.meet(team...)
			ann.wantMembers("ann", "cat")
			cat.wantMembers("ann", "cat")
			if got := bob.room().State; got != want {
				t.Errorf("bob's room is %s, want %s", got, want)
			}
			for _, pair := range [][2]*user{{ann, bob}, {bob, ann}, {cat, bob}, {bob, cat}} {
				if pair[0].accepts(pair[1]) {
					t.Errorf("%s still admits %s", pair[0].name, pair[1].name)
				}
			}
		})
	}
}

func TestARemovedMemberIsNotHeardWhileItsNoticeWaits(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.expel(bob)
	hello := core.OutMessage{To: ann.ACEID(), Body: profile.TextBody("private")}
	bob.post("post")
	w.must(bob.send(t.Context(), []core.OutMessage{hello}))
	ann.pull()
	if !ann.admits(bob) {
		t.Fatal("the contact has ended before the notice was confirmed")
	}
	if len(ann.texts()) > 0 {
		t.Errorf("ann has the messages %q", ann.texts())
	}
	hello.To = bob.ACEID()
	if _, err := ann.Enqueue(t.Context(), hello); !errors.Is(err, fault.NotPermitted) {
		t.Errorf("ann wrote to the removed member: %v", err)
	}
}

func TestARemovedMemberWithAPetnameIsHeard(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.nameEachOther(bob)
	ann.expel(bob)
	w.must(bob.send(t.Context(), []core.OutMessage{{To: ann.ACEID(), Body: profile.TextBody("private")}}))
	ann.pull()
	if got := ann.texts(); !slices.Equal(got, []string{"private"}) {
		t.Errorf("ann has the messages %q", got)
	}
}

func TestAMemberRejoinsBeforeItHasLearntOfItsRemoval(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.expel(bob)
	w.pass(9, ann)
	bob.run()
	bob.join(ann.link(1))
	w.meet(team...)
	bob.post("back")
	settle(team...)
	ann.wantPosts("back")
}

func TestANoticeWhoseReceiptWasLostEnds(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.expel(bob)
	w.pass(9, bob) // the relay drops the receipt
	w.pass(56, ann, bob)
	if ann.admits(bob) || bob.room().State != room.Removed {
		t.Errorf("ann admits bob: %v; his room is %s", ann.admits(bob), bob.room().State)
	}
}

func TestALeaveEndsThePostsThatAwaitAnIntroduction(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob, cat := team[0], team[1], w.add("cat")
	cat.join(ann.link(1))
	ann.pull()
	cat.pull()
	post := cat.post("handover")
	if missed, err := cat.rooms().WouldMissPosts(t.Context(), cat.room()); err != nil || !slices.Equal(missed, []string{bob.ACEID()}) {
		t.Errorf("the post would miss %v: %v", missed, err)
	}
	w.must(cat.rooms().Leave(t.Context(), post.Room))
	settle(w.users...)
	if got := cat.outcomes(post); got[ann.ACEID()] != core.StateDelivered || got[bob.ACEID()] != core.StateExpired {
		t.Errorf("the copies are %v", got)
	}
	bob.wantMembers("ann", "bob")
}

func TestALeaveDoesNotOvertakeAPostThatAwaitsItsRetry(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	bob.transport.CloseIdleConnections()
	bob.transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	post := bob.post("last words")
	if state := bob.outcomes(post)[ann.ACEID()]; state != core.StateQueued {
		t.Fatalf("the post is %s without a network", state)
	}
	bob.transport.DialContext = nil
	w.must(bob.rooms().Leave(t.Context(), post.Room))
	ann.pull()
	ann.wantPosts("last words")
	ann.wantMembers("ann")
}

func TestAFormerOwnersLastChangesOutlastTheDeletionOfItsRoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	id := ann.room().ID
	ann.expel(eve)
	ann.handOver(bob)
	ann.leave()
	w.must(errOf(ann.rooms().Delete(t.Context(), id)))
	w.pass(16, ann) // the relay drops the first messages
	getsRoster := map[string]bool{}
	w.must(ann.FeatureHost().View(t.Context(), func(tx *feature.Tx) error {
		pending, err := tx.Store.OutboxPending(math.MaxInt64)
		for _, e := range pending {
			getsRoster[e.Peer] = getsRoster[e.Peer] || bytes.Contains(e.Content, []byte(`\"roster\"`))
		}
		return err
	}))
	if !getsRoster[bob.ACEID()] || getsRoster[eve.ACEID()] {
		t.Error("the roster must go to bob, and not to eve")
	}
	if w.meet(eve, ann); eve.room().State != room.Removed {
		t.Errorf("eve's room is %s", eve.room().State)
	}
	w.meet(bob, ann)
	bob.wantMembers("bob")
	w.must(ann.FeatureHost().View(t.Context(), func(tx *feature.Tx) error {
		named, err := tx.Row("SELECT 1 FROM room_statement WHERE room = ? AND instr(text, ?)", []any{id, eve.ACEID()}, new(int64))
		if named {
			t.Error("ann still has a statement that names eve")
		}
		return err
	}))
}

package room_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Cat leaves without having heard of Eli, who is the only other member in the end.
func TestALeaveThatReachesOnlyFormerMembersIsPassedOn(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, act := range map[string]func(ann, bob, cat, eli *user){
		"by a former owner": func(ann, bob, cat, eli *user) {
			ann.expel(bob)
			ann.handOver(eli)
			ann.leave()
			cat.leave()
			settle(ann, eli)
		},
		"by a former owner that has deleted the room": func(ann, bob, cat, eli *user) {
			ann.expel(bob)
			ann.handOver(eli)
			ann.leave()
			settle(eli, ann)
			ann.must(errOf(ann.rooms().Delete(ann.t.Context(), ann.room().ID)))
			cat.leave()
			settle(ann, eli)
		},
		"by two former owners in turn": func(ann, bob, cat, eli *user) {
			bob.must(errOf(bob.Block(bob.t.Context(), cat.ACEID())))
			ann.handOver(bob)
			settle(bob, ann)
			ann.leave()
			bob.handOver(eli)
			bob.leave()
			cat.leave()
			settle(ann, bob, eli)
		},
		"by a removed member": func(ann, bob, cat, eli *user) {
			ann.handOver(eli)
			ann.leave()
			eli.pull()
			eli.expel(bob)
			bob.pull()
			cat.leave()
			settle(bob, eli)
		},
		"by a member that learns of its removal in the same pull": func(ann, bob, cat, eli *user) {
			ann.handOver(eli)
			ann.leave()
			settle(eli, bob)
			cat.leave()
			eli.expel(bob)
			settle(bob, eli)
		},
		"to the substitute of a leaver that was to own the room": func(ann, bob, cat, eli *user) {
			ann.expel(bob)
			ann.handOver(cat)
			ann.leave()
			cat.leave()
			settle(ann, eli)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "cat")
			ann, bob, cat, eli := team[0], team[1], team[2], w.add("eli")
			eli.join(ann.link(1))
			settle(ann, eli, bob)
			act(ann, bob, cat, eli)
			eli.wantOwner(eli)
			eli.wantMembers("eli")
		})
	}
}

func TestAFormerMemberPassesOnEachLeaveOnceAndNoForgedOne(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "eve")
	ann, bob, cat, eve := team[0], team[1], team[2], team[3]
	bob.leave()
	settle(team...)
	forged := cat.state("leave", 0, w.nextNumber(), gone(cat.entry(cat)))
	genuine := cat.state("leave", 0, w.nextNumber(), gone(cat.entry(cat)))
	forged["signature"] = genuine["signature"]
	passesOn := func(leave map[string]any) (queued bool) {
		eve.deliver(bob, leave)
		w.must(bob.FeatureHost().View(t.Context(), func(tx *feature.Tx) (err error) {
			queued, err = tx.Row("SELECT 1 FROM room_task WHERE peer = ?", []any{ann.ACEID()}, new(int64))
			return err
		}))
		settle(ann, bob)
		return queued
	}
	if forgery, first, second := passesOn(forged), passesOn(genuine), passesOn(genuine); forgery || !first || second {
		t.Errorf("bob passes on the forged leave: %t, the genuine one: %t, and its repetition: %t", forgery, first, second)
	}
	ann.wantMembers("ann", "eve")
}

func TestAnOwnerWhoseBackupListsAnUnreachableLeaverIsToldToRemoveIt(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	restore := ann.backup()
	bob.leave()
	settle(team...)
	w.pass(36, team...)
	restore()
	w.meet(team...)
	d, err := ann.Access(t.Context(), bob.ACEID(), access.Queue)
	if err != nil || !strings.Contains(d.Feature.Advice.String(), "ace room remove team team/bob") {
		t.Errorf("the advice is %q: %v", d.Feature.Advice, err)
	}
	if ann.expel(bob); ann.hasDoubt() {
		t.Error("ann still doubts the list")
	}
}

func TestALeaveWithAVoidSignatureWarnsTheOwnerUntilItRemovesTheLeaver(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	leave := cat.state("leave", 0, w.nextNumber(), gone(cat.entry(cat)))
	cat.changeKey()
	w.meet(team...)
	cat.deliver(bob, leave)
	settle(ann, bob)
	if ann.wantMembers("ann", "bob", "cat"); !ann.hasDoubt() {
		t.Error("ann is not warned")
	}
	ann.expel(cat)
	if settle(bob, ann); ann.hasDoubt() || bob.hasDoubt() {
		t.Error("the warning stays after the removal")
	}
}

func TestADepartureArrivesWithoutAnIntroduction(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, end := range map[string]func(bob, eli *user){
		"a leave":   func(bob, _ *user) { bob.leave() },
		"a removal": func(bob, eli *user) { eli.expel(bob) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 2)
			team := w.team("ann", "bob")
			ann, bob, eli := team[0], team[1], w.add("eli")
			eli.join(ann.link(1))
			ann.pull()
			ann.handOver(eli)
			ann.leave()
			settle(bob, eli)
			end(bob, eli)
			w.pass(12, bob, eli)
			w.meet(bob, eli)
			eli.wantMembers("eli")
			bob.wantMembers("eli")
		})
	}
}

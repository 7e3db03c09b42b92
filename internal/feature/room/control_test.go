package room_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// These tests let a member, a removed member or a former owner send what an honest program does not.

// state returns a statement of the user about its room, as any member could pass it on.
func (u *user) state(kind string, term, number int64, members ...room.Member) map[string]any {
	s := map[string]any{"kind": kind, "room": u.room().ID, "signer": u.ACEID(), "term": term, "number": number, "members": members}
	if kind == "roster" {
		s["title"] = u.roomName
	}
	text, err := json.Marshal(s)
	value, err2 := wire.Parse(text, wire.MaxJSONDepth)
	var signature feature.Signature
	u.must(errors.Join(err, err2, u.FeatureHost().View(u.t.Context(), func(tx *feature.Tx) (err error) {
		signature, err = tx.Contacts().Sign(room.SyncProfileID, value.Canonical())
		return err
	})))
	return map[string]any{
		"text": string(value.Canonical()), "signedAt": signature.At, "seq": signature.Seq, "signature": signature.Value, "kel": string(u.config.Identity.State().Raw()),
	}
}

// deliver is sendStatements, followed by the recipient's pull.
func (u *user) deliver(to *user, statements ...map[string]any) {
	u.sendStatements(to, statements...)
	to.pull()
}

func (u *user) sendStatements(to *user, statements ...map[string]any) {
	list, err := json.Marshal(statements)
	u.must(err)
	u.sendControl(to, "ace-toolkit:room:sync:2", fmt.Sprintf(`{"room":%q,"term":0,"number":0,"statements":%s}`, u.room().ID, list))
}

// entry returns a member as the user lists it.
func (u *user) entry(of *user) room.Member {
	m, _ := u.room().Member(of.ACEID())
	return m
}

func gone(m room.Member) room.Member {
	m.Gone = true
	return m
}

// invented returns former members that never existed.
func invented(count int) (list []room.Member) {
	for i := range count {
		list = append(list, room.Member{ACEID: wire.ACEID(fmt.Sprintf("%064x", i)), Name: fmt.Sprint("m", i), Gone: true})
	}
	return list
}

// nextNumber lets a second pass, and returns a roster number that is above all earlier ones.
func (w *world) nextNumber() int64 { return w.now.Add(1) * 1000 }

func TestAFormerOwnerCannotMakeALeaveEndALaterMembership(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, declines := range map[string]bool{"a leave": false, "a declined transfer": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "cat")
			ann, bob, cat := team[0], team[1], team[2]
			postdated := ann.entry(cat)
			postdated.Joined = (w.now.Load() + 300*day) * 1000
			if declines {
				ann.deliver(cat, ann.state("removal", 0, postdated.Joined, gone(postdated)))
				ann.sendControl(cat, "ace-toolkit:room:sync:2", fmt.Sprintf(`{"room":%q,"owner":%q,"term":1,"number":1,"digest":"00"}`, ann.room().ID, cat.ACEID()))
			} else {
				ann.deliver(cat, ann.state("roster", 0, postdated.Joined, ann.entry(ann), ann.entry(bob), postdated))
				cat.leave()
			}
			settle(cat, ann, bob)
			ann.handOver(bob)
			settle(team...)
			bob.wantMembers("ann", "bob")
			w.now.Add(60)
			cat.join(bob.link(1))
			settle(bob, cat, ann)
			for _, u := range team {
				u.wantMembers("ann", "bob", "cat")
			}
		})
	}
}

func TestAFormerOwnerCannotFillAMembersList(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	ann.deliver(cat, ann.state("roster", 0, w.nextNumber(), append(ann.room().Members, invented(997)...)...))
	w.add("dee").join(ann.link(1))
	w.now.Add(60)
	settle(ann, bob)
	ann.handOver(bob)
	settle(bob, cat)
	cat.wantOwner(bob)
	cat.wantMembers("ann", "bob", "cat", "dee")
	if n := len(cat.room().Members); n > 1000 {
		t.Errorf("cat lists %d members", n)
	}
}

func TestAFormerOwnerCannotUseUpTheTerms(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann, bob := w.add("ann"), w.add("bob")
	ann.create()
	bob.join(ann.link(1))
	w.must(ann.FeatureHost().Update(t.Context(), func(tx *feature.Tx) error {
		return errOf(tx.Exec("UPDATE room SET term = ?1, roster_term = ?1 WHERE name = 'team'", int64(math.MaxInt32-1)))
	}))
	settle(ann, bob)
	bob.wantMembers()
}

func TestManyRemovalsDoNotHideARoster(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	var removals []map[string]any
	for _, m := range invented(64) {
		removal := ann.state("removal", 0, (w.now.Load()+300*day)*1000, m)
		delete(removal, "kel")
		removals = append(removals, removal)
	}
	restore := cat.backup()
	ann.deliver(bob, removals...)
	w.now.Add(60)
	ann.handOver(bob)
	settle(team...)
	restore()
	bob.post("hello")
	w.meet(cat, bob)
	cat.wantOwner(bob)
}

func TestATransferWithoutItsRosterUndoesNoRemoval(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "eve")
	ann, bob, cat, eve := team[0], team[1], team[2], team[3]
	number := w.nextNumber()
	roster := ann.state("roster", 0, number, ann.entry(ann), ann.entry(bob), ann.entry(cat), gone(ann.entry(eve)))
	eve.deliver(bob, ann.state("transfer", 1, number, ann.entry(bob)))
	bob.wantOwner(bob)
	cat.deliver(bob, ann.state("roster", 0, number+1, ann.entry(ann), ann.entry(bob), gone(ann.entry(cat))), roster)
	bob.wantMembers("ann", "bob", "cat")
}

func TestAnEarlierRosterOfANewOwnerUndoesNoRemoval(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "eve")
	ann, bob, cat, eve := team[0], team[1], team[2], team[3]
	transfer := ann.state("transfer", 1, w.nextNumber(), ann.entry(bob))
	earlier := bob.state("roster", 1, w.nextNumber(), bob.room().Members...)
	ann.deliver(cat, transfer, bob.state("removal", 1, w.nextNumber(), gone(bob.entry(eve))))
	eve.deliver(cat, earlier)
	cat.wantMembers("ann", "bob", "cat")
}

func TestALeaverCannotVoidItsLeave(t *testing.T) {
	t.Parallel()
	for name, signs := range map[string]bool{"with a signed leave": true, "with an unsigned one": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "eve")
			ann, bob, eve := team[0], team[1], team[2]
			own := gone(eve.entry(eve))
			first := eve.state("leave", 0, w.nextNumber(), own)
			own.Joined++
			second := eve.state("leave", 0, w.nextNumber(), own)
			if !signs {
				second["signature"] = first["signature"]
			}
			eve.deliver(bob, first, second)
			settle(ann, bob)
			ann.wantMembers("ann", "bob")
		})
	}
}

func TestBothSidesOfASplitRoomWarn(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "dee", "eve")
	ann, bob, cat, dee, eve := team[0], team[1], team[2], team[3], team[4]
	number := w.nextNumber()
	roster := ann.state("roster", 0, number, ann.room().Members...)
	for u, owner := range map[*user]*user{bob: bob, cat: bob, dee: dee, eve: dee} {
		ann.sendStatements(u, roster, ann.state("transfer", 1, number, ann.entry(owner)))
	}
	wantDoubt := func(want bool) {
		t.Helper()
		for _, u := range team[1:] {
			if u.hasDoubt() != want {
				t.Errorf("%s has a doubt: %t", u.name, !want)
			}
		}
	}
	settle(team[1:]...)
	wantDoubt(true)

	w.now.Add(60)
	w.must(bob.rooms().Rename(t.Context(), bob.room().ID, "team")) // a new roster does not end the warning
	cat.pull()
	wantDoubt(true)

	for _, u := range []*user{dee, eve} {
		w.must(bob.rooms().Invite(t.Context(), bob.room().ID, u.ACEID()))
		u.pull()
		w.must(u.rooms().AcceptOwner(t.Context(), u.invitations()[0]))
		settle(team[1:]...)
		u.wantOwner(bob)
	}
	wantDoubt(false)
}

func TestMembersMeetWithoutAnybodyWhoReachesBoth(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob")
	ann, bob, cat := team[0], team[1], w.add("cat")
	cat.join(ann.link(1))
	ann.pull() // and never returns
	settle(bob, cat)
	w.pass(16, bob, cat)
	bob.post("from bob")
	cat.post("from cat")
	settle(bob, cat)
	bob.wantPosts("from cat")
	cat.wantPosts("from bob")
}

func TestARemovedMemberCannotExtendItsGracePeriod(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "eve")
	ann, eve := team[0], team[1]
	w.must(eve.SetName(t.Context(), ann.ACEID(), "ann"))
	ann.expel(eve)
	settle(team...)
	w.pass(20, team...)
	eve.sendControl(ann, "ace-toolkit:room:sync:2", fmt.Sprintf(`{"room":%q,"term":0,"number":0,"digest":"00"}`, eve.room().ID))
	if w.pass(12, ann); ann.admits(eve) {
		t.Error("ann still admits eve after 32 days")
	}
}

func TestANewOwnerIsWarnedUntilAWithheldRosterNoLongerCounts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	number := w.nextNumber()
	if ann.deliver(bob, ann.state("transfer", 1, number, ann.entry(bob))); !bob.hasDoubt() {
		t.Error("bob is not warned")
	}
	w.must(bob.rooms().Rename(t.Context(), bob.room().ID, "team"))
	ann.deliver(bob, ann.state("roster", 0, number, ann.entry(ann), ann.entry(bob), gone(ann.entry(cat))))
	if bob.wantMembers("ann", "bob", "cat"); bob.hasDoubt() {
		t.Error("bob is still warned")
	}
}

func TestALeaverCannotUseATransferThatNamesIt(t *testing.T) {
	t.Parallel()
	for name, sender := range map[string]int{"alone": 1, "through a member": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "cat", "eve")
			ann, bob, cat := team[0], team[1], team[2]
			bob.leave()
			cat.pull()
			team[sender].deliver(cat, ann.state("transfer", 1, w.nextNumber(), ann.entry(bob), ann.entry(ann)), bob.state("roster", 1, w.nextNumber(), ann.entry(bob), ann.entry(cat)))
			cat.wantOwner(ann)
			cat.wantMembers("ann", "cat", "eve")
		})
	}
}

func TestALeaverCannotRedateItsLeave(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "eve")
	ann, bob, cat, eve := team[0], team[1], team[2], team[3]
	bob.leave()
	cat.pull()
	again := gone(ann.entry(bob))
	again.Joined, again.JoinedAt = again.Joined+1, w.now.Load()+day
	eve.deliver(cat, bob.state("leave", 0, again.Joined, again), ann.state("transfer", 1, w.nextNumber(), ann.entry(bob), ann.entry(ann)),
		bob.state("roster", 1, w.nextNumber(), ann.entry(bob), ann.entry(cat)))
	cat.wantOwner(ann)
}

func TestAFormerOwnerCannotMakeAJoinerDeclineItsMembership(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 3)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	ahead := gone(ann.entry(bob))
	ahead.Joined = w.nextNumber() + 300*day*1000
	ann.deliver(bob, ann.state("removal", 0, ahead.Joined, ahead))
	ann.expel(bob)
	ann.handOver(cat)
	w.meet(team...)
	bob.join(cat.link(1))
	cat.cutOff(bob.config.Relay)
	cat.pull()
	cat.expel(ann)
	w.now.Add(5)
	ann.sendControl(bob, "ace-toolkit:room:sync:2", fmt.Sprintf(`{"room":%q,"owner":%q,"term":5,"number":1,"digest":"00"}`, ann.room().ID, bob.ACEID()))
	bob.pull()
	cat.cutOff("")
	w.meet(team...)
	cat.wantMembers("bob", "cat")
	bob.wantMembers("bob", "cat")
}

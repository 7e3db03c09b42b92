package room_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (u *user) handOver(to *user) {
	u.t.Helper()
	u.must(u.rooms().Transfer(u.t.Context(), u.room().ID, to.ACEID()))
}

func (u *user) wantOwner(owner *user) {
	u.t.Helper()
	if m, _ := u.room().Member(u.room().Owner); m.ACEID != owner.ACEID() {
		u.t.Errorf("%s follows %s, want %s", u.name, m.Name, owner.name)
	}
}

// describe returns a user's view of the room, with a star for the owner.
func describe(u *user) string {
	in := u.room()
	owner, _ := in.Member(in.Owner)
	return fmt.Sprintf("%s %s *%s %v", u.roomName, in.State, owner.Name, u.memberNames())
}

func (u *user) doubt() room.Doubt {
	d, err := u.rooms().Doubt(u.t.Context(), u.room())
	u.must(err)
	return d
}

func (u *user) hasDoubt() bool {
	d := u.doubt()
	return d.Restored || d.Inherited || len(d.Members) > 0 || len(d.Rejecters) > 0
}

// changeKey replaces the user's signing key, which voids its signatures and permits.
func (u *user) changeKey() {
	now, key := u.now.Add(60), suite.NewSigningKey(suite.NewSeed())
	state, err := u.config.Identity.State().Delegate(u.root, key.PublicKey(), now, now+wire.MaxSigningKeyLifetime)
	u.must(errors.Join(err, u.Close()))
	u.config.Identity = kel.NewIdentity(state, key)
	u.open()
	u.run()
}

func TestAMemberOnHolidayLearnsOfTheNewOwner(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "eve")
	ann, bob, cat, eve := team[0], team[1], team[2], team[3]
	ann.handOver(bob)
	settle(bob, ann)
	ann.leave()
	w.pass(9, bob)
	dan := w.add("dan")
	w.meet(bob, cat, eve)
	bob.expel(eve)
	dan.join(bob.link(1))
	w.meet(bob, dan, cat, eve)
	cat.wantOwner(bob)
	cat.post("back")
	settle(bob, dan, eve)
	dan.wantPosts("back")
	if eve.wantPosts(); eve.room().State != room.Removed {
		t.Errorf("eve's room is %s", eve.room().State)
	}
}

func TestMembersPassOnALeave(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, prepare := range map[string]func(w *world, ann, bob, cat *user){
		"the owner is away": func(w *world, _, bob, cat *user) { cat.leave(); w.pass(9, bob) },
		"the owner has blocked the leaver": func(w *world, ann, _, cat *user) {
			w.must(errOf(ann.Block(w.t.Context(), cat.ACEID())))
			cat.leave()
		},
		"the owner has erased the leaver": func(w *world, ann, _, cat *user) {
			w.must(errOf(ann.EraseContact(w.t.Context(), cat.ACEID())))
			cat.leave()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "cat")
			prepare(w, team[0], team[1], team[2])
			w.meet(team[:2]...)
			team[0].wantMembers("ann", "bob")
		})
	}
}

func TestMembersAgreeWithoutTheOwner(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "dee", "eve")
	ann, bob, cat, dee, eve := team[0], team[1], team[2], team[3], team[4]
	ann.expel(eve)
	bob.pull()
	dee.leave()
	w.pass(9, bob) // the relay drops everything for cat and eve
	w.meet(bob, cat, eve)
	cat.post("hello")
	post := eve.post("unaware")
	settle(bob, cat, eve)
	cat.wantMembers("ann", "bob", "cat")
	if state := eve.outcomes(post)[bob.ACEID()]; state != core.StateRejected || eve.room().State != room.Removed || cat.hasDoubt() {
		t.Errorf("eve's post is %s and her room is %s; cat has a doubt: %t", state, eve.room().State, cat.hasDoubt())
	}
}

func TestAMemberIntroducesANewcomerWhileTheOwnerIsAway(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat, dan := team[0], team[1], team[2], w.add("dan")
	bob.pairWith(dan, core.LinkOptions{})
	dan.pull()
	dan.join(ann.link(1))
	ann.pull()
	dan.pull()
	dan.post("hello")
	w.pass(4, dan, bob, cat)
	w.meet(dan, bob, cat)
	bob.wantPosts("hello")
	cat.wantPosts("hello")
}

func TestARestoredMemberDoubtsItsListUntilItIsConfirmed(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	restore := bob.backup()
	w.add("cat").join(ann.link(1))
	settle(w.users...)
	restore()
	if bob.pull(); !bob.hasDoubt() {
		t.Error("bob trusts the list in his backup")
	}
	w.meet(w.users...)
	if bob.wantMembers("ann", "bob", "cat"); bob.hasDoubt() {
		t.Error("bob still doubts the list")
	}
}

func TestARestoredFormerOwnerOwnsNothing(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat, dee := team[0], team[1], team[2], w.add("dee")
	restore := ann.backup()
	ann.handOver(bob)
	settle(team...)
	w.now.Add(60)
	restore()
	if err := ann.rooms().Transfer(t.Context(), ann.room().ID, cat.ACEID()); !errors.Is(err, room.ErrUnconfirmed) {
		t.Errorf("a second transfer for the term got %v", err)
	}
	ann.expel(cat)
	dee.join(ann.link(1))
	settle(ann, dee)
	dee.wantMembers("ann", "bob", "dee")
	w.meet(w.users...)
	for _, u := range team {
		u.wantOwner(bob)
		u.wantMembers("ann", "bob", "cat")
	}
	if dee.room().State != room.Removed {
		t.Errorf("dee's room is %s", dee.room().State)
	}
}

func TestATransferToALeaverLeavesAnOwner(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, bothLeave := range map[string]bool{"the room returns": false, "the oldest member gets it": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newWorld(t, 1).team("ann", "bob", "cat", "dee")
			ann, bob, cat, dee := team[0], team[1], team[2], team[3]
			bob.leave()
			ann.handOver(bob)
			owner := ann
			if bothLeave {
				ann.leave()
				owner = cat
			}
			settle(ann, cat, dee)
			cat.wantOwner(owner)
			dee.wantOwner(owner)
			owner.expel(dee)
			if dee.pull(); dee.room().State != room.Removed {
				t.Error("the owner cannot remove a member")
			}
		})
	}
}

func TestAMissingProofIsReportedAndAPersonRepairsIt(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	restore := cat.backup()
	ann.handOver(bob)
	settle(team...)
	ann.changeKey()
	restore()
	w.must(errOf(cat.Lookup(t.Context(), ann.ACEID())))
	bob.post("hello")
	w.meet(bob, cat)
	if cat.wantOwner(ann); !cat.hasDoubt() {
		t.Fatal("cat does not doubt the list")
	}
	w.must(bob.rooms().Invite(t.Context(), bob.room().ID, cat.ACEID()))
	settle(cat, bob)
	cat.wantOwner(ann)
	i := cat.invitations()[0]
	if err := cat.rooms().Accept(t.Context(), i, "", "cat"); !errors.Is(err, room.ErrChangesOwner) {
		t.Errorf("accepting without a confirmation got %v", err)
	}
	w.must(cat.rooms().AcceptOwner(t.Context(), i))
	settle(bob, cat)
	if cat.wantOwner(bob); cat.hasDoubt() || len(cat.invitations()) > 0 {
		t.Errorf("cat has a doubt: %t, and the invitations %+v", cat.hasDoubt(), cat.invitations())
	}
}

// Ann has handed the room to Bob. Each statement comes from her, with her signature.
func TestAFormerOwnersStatementsChangeNothing(t *testing.T) {
	t.Parallel()
	team := newWorld(t, 1).team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	ann.handOver(bob)
	settle(team...)
	in := ann.room()
	gone := in.Members[1]
	gone.Gone = true
	for _, s := range []map[string]any{
		{"kind": "roster", "signer": ann.ACEID(), "term": 0, "title": "team", "members": []room.Member{in.Members[0], gone, in.Members[2]}},
		{"kind": "roster", "signer": ann.ACEID(), "term": 2, "title": "team", "members": []room.Member{in.Members[0], gone, in.Members[2]}},
		{"kind": "transfer", "signer": ann.ACEID(), "term": 1, "members": in.Members[2:]},
		{"kind": "transfer", "signer": bob.ACEID(), "term": 2, "members": in.Members[:1]},
		{"kind": "removal", "signer": ann.ACEID(), "term": 1, "members": []room.Member{gone}},
		{"kind": "leave", "signer": bob.ACEID(), "term": 0, "members": []room.Member{gone}},
	} {
		s["room"], s["number"] = in.ID, (ann.now.Load()+hour)*1000
		text, err := json.Marshal(s)
		value, err2 := wire.Parse(text, wire.MaxJSONDepth)
		var signature feature.Signature
		ann.must(errors.Join(err, err2, ann.FeatureHost().View(t.Context(), func(tx *feature.Tx) (err error) {
			signature, err = tx.Contacts().Sign(room.SyncProfileID, value.Canonical())
			return err
		})))
		signed, err := json.Marshal(map[string]any{
			"text": string(value.Canonical()), "signedAt": signature.At, "seq": signature.Seq, "signature": signature.Value, "kel": string(ann.config.Identity.State().Raw()),
		})
		ann.must(err)
		id := ann.sendControl(cat, "ace-toolkit:room:sync:2", fmt.Sprintf(`{"room":%q,"owner":%q,"term":2,"number":1,"statements":[%s]}`, in.ID, ann.ACEID(), signed))
		cat.pull()
		if ann.pull(); ann.controlState(id) != "" {
			t.Errorf("the sync with %s is not delivered", text)
		}
		cat.wantOwner(bob)
		cat.wantMembers("ann", "bob", "cat")
	}
}

func TestAFormerMembersMessagesAreRejectedWithAReceipt(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	w.must(bob.SetName(t.Context(), ann.ACEID(), "ann"))
	ann.expel(bob)
	w.pass(24, team...)
	w.must(bob.writeTo(ann, "too early"))
	settle(team...)
	list, err := bob.Outbox(t.Context())
	if err != nil || len(list) != 1 || list[0].State != core.StateRejected || list[0].RemoteCode != string(fault.NotPermitted) || len(ann.texts()) > 0 {
		t.Errorf("bob's outbox is %+v, and ann has %q: %v", list, ann.texts(), err)
	}
	w.must(ann.SetName(t.Context(), bob.ACEID(), "bob"))
	if w.pass(24, team...); !ann.hears(bob) || !bob.hears(ann) {
		t.Error("a late choice does not count")
	}
}

func TestADeletedRoomLeavesNoPostsOrNames(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.nameEachOther(bob)
	ann.post("one")
	bob.post("two")
	w.must(ann.writeTo(bob, "private"))
	settle(team...)
	id := bob.room().ID
	if _, err := bob.rooms().Delete(t.Context(), id); !errors.Is(err, room.ErrStillMember) {
		t.Errorf("a member deleted its room: %v", err)
	}
	bob.cutOff(bob.config.Relay)
	bob.leave()
	posts, err := bob.rooms().Delete(t.Context(), id)
	bob.cutOff("")
	ann.post("unaware")
	w.meet(bob, ann)
	ann.wantMembers("ann")
	_, unknown := bob.Resolve(t.Context(), "team/ann")
	if err != nil || posts != 2 || bob.room().ID != "" || unknown == nil || !slices.Equal(bob.texts(), []string{"private"}) {
		t.Errorf("deleted %d posts: %v; bob has %q, and team/ann got %v", posts, err, bob.texts(), unknown)
	}
}

func TestAJoinWaitsForAnOwnerWhoIsAway(t *testing.T) {
	t.Parallel()
	for name, joinsOn := range map[string]int{"the owner's descriptor expires": 0, "it has expired before the join": 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			ann, bob := w.add("ann"), w.add("bob")
			ann.create()
			made, err := ann.rooms().CreateLink(t.Context(), ann.room().ID, 1, core.LinkOptions{Lifetime: 28 * day})
			w.must(err)
			w.pass(joinsOn, bob)
			bob.join(made.Link)
			w.pass(20-joinsOn, bob)
			w.meet(ann, bob)
			bob.wantMembers("ann", "bob")
		})
	}
}

func TestARestoredInvitationDoesNotReadmitARemovedMember(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, eve := team[0], w.add("eve")
	ann.pairWith(eve, core.LinkOptions{})
	accept := func() {
		settle(w.users...)
		for _, i := range eve.invitations() {
			w.must(eve.rooms().Accept(t.Context(), i, "", "eve"))
		}
		settle(w.users...)
	}
	w.must(ann.rooms().Invite(t.Context(), ann.room().ID, eve.ACEID()))
	restore := ann.backup()
	accept()
	ann.wantMembers("ann", "bob", "eve")
	ann.expel(eve)
	settle(w.users...)
	restore()
	w.meet(w.users...)
	accept()
	ann.wantMembers("ann", "bob")

	w.must(ann.rooms().Invite(t.Context(), ann.room().ID, eve.ACEID()))
	accept()
	ann.wantMembers("ann", "bob", "eve")
}

func TestANewOwnersRosterRemovesAMemberThatItsPredecessorHid(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	hidden := room.Member{ACEID: w.add("mal").ACEID(), Name: "mal"}
	ann.deliver(cat, ann.state("roster", 0, w.nextNumber(), append(ann.room().Members, hidden)...))
	cat.wantMembers("ann", "bob", "cat", "mal")
	w.now.Add(60)
	ann.handOver(bob)
	bob.pull()
	settle(cat, bob)
	cat.wantMembers("ann", "bob", "cat")
}

func TestALegacyRosterCannotKeepAMemberFromATransfer(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	members, err := json.Marshal(ann.room().Members)
	w.must(err)
	ann.sendControl(cat, "ace-toolkit:room:roster:1", fmt.Sprintf(`{"room":%q,"title":"team","owner":%q,"term":5,"number":%d,"members":%s}`,
		ann.room().ID, ann.ACEID(), w.now.Add(1)*1000, members))
	cat.pull()
	w.now.Add(60)
	ann.handOver(bob)
	settle(team...)
	cat.wantOwner(bob)
}

func TestATransferToARemovedMemberLeavesAnOwner(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	restoreAnn, restoreBob := ann.backup(), bob.backup()
	ann.expel(cat)
	settle(team...)
	restoreAnn()
	restoreBob()
	w.meet(ann, bob)
	ann.handOver(cat)
	settle(ann, bob)
	w.pass(9, ann, bob) // the relay drops what they have sent to cat
	w.meet(team...)
	for _, u := range team[:2] {
		u.wantOwner(ann)
		u.wantMembers("ann", "bob")
	}
}

func TestARemovedMemberDoubtsItsListIfTheTransferHasNoProof(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	transfer := ann.state("transfer", 1, w.nextNumber(), ann.entry(bob))
	ann.changeKey()
	w.meet(team...)
	bob.deliver(cat, transfer, bob.state("removal", 1, w.nextNumber(), gone(bob.entry(cat))))
	if cat.wantOwner(ann); !cat.hasDoubt() {
		t.Error("cat does not doubt the list")
	}
}

// loseMember returns a room that ann has handed to bob, after a restore has lost the member eli.
func (w *world) loseMember() (ann, bob, eli *user) {
	ann, bob, eli = w.add("ann"), w.add("bob"), w.add("eli")
	ann.create()
	restore := ann.backup()
	eli.join(ann.link(1))
	settle(ann, eli)
	restore()
	bob.join(ann.link(1))
	settle(ann, bob)
	ann.handOver(bob)
	return ann, bob, eli
}

func TestAMemberThatARestoreAndATransferHaveLostIsTold(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, annLeaves := range []bool{false, true} {
		w := newWorld(t, 1)
		ann, bob, eli := w.loseMember()
		if settle(bob, ann); annLeaves {
			ann.leave()
		}
		eli.post("unaware")
		w.meet(ann, eli, bob)
		if eli.wantMembers("ann"); eli.room().State != room.Removed || ann.room().Has(eli.ACEID()) {
			t.Errorf("eli has %s, and ann has %s", describe(eli), describe(ann))
		}
	}
}

func TestAFormerMemberGivesNoRosterToAnUnlistedContact(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	ann, bob, eli := w.loseMember()
	settle(bob, ann)
	dee := w.add("dee")
	dee.join(bob.link(1))
	settle(bob, dee, ann)
	ann.leave()
	eli.sendControl(ann, "ace-toolkit:room:sync:2", fmt.Sprintf(`{"room":%q,"term":0,"number":0,"digest":"00"}`, eli.room().ID))
	w.meet(ann, eli)
	eli.wantMembers("bob", "eli") // from the transfer and ann's leave
}

func TestAFormerOwnerRepeatsARemovalThatARestoreHasLost(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob")
	ann, bob, eli := team[0], team[1], w.add("eli")
	restore := ann.backup()
	ann.cutOff(bob.config.Relay)
	ann.expel(bob)
	w.now.Add(60)
	eli.join(ann.link(1))
	settle(ann, eli)
	ann.handOver(eli)
	settle(eli, ann)
	restore()
	eli.post("news")
	w.meet(ann, eli)
	ann.wantMembers("ann", "eli")
	ann.cutOff("")
	bob.post("unaware")
	if w.meet(ann, bob); bob.room().State != room.Removed {
		t.Errorf("bob has %s", describe(bob))
	}
}

func TestAFormerMemberThatHasLostItsReturnDeclinesATransfer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	bob.leave()
	w.meet(team...)
	restore := bob.backup()
	bob.join(ann.link(1))
	w.meet(team...)
	restore()
	ann.handOver(bob)
	w.meet(team...)
	ann.wantOwner(ann)
	ann.wantMembers("ann")
}

func TestAFormerMemberThatIsJoiningAgainKeepsATransfer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	bob.leave()
	w.meet(team...)
	bob.join(ann.link(1))
	ann.cutOff(bob.config.Relay)
	ann.pull()
	ann.handOver(bob)
	w.meet(cat, bob) // cat names bob as the owner before ann has answered the join
	cat.wantOwner(bob)
	ann.cutOff("")
	w.meet(team...)
	for _, u := range team {
		u.wantOwner(bob)
		u.wantMembers("ann", "bob", "cat")
	}
}

func TestARestoredFormerOwnerAgreesWithoutTheNewOwner(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "eli")
	ann, bob, cat, eli := team[0], team[1], team[2], team[3]
	restore := ann.backup()
	ann.handOver(eli)
	w.meet(ann, bob, cat)
	restore()
	ann.expel(cat)
	w.meet(ann, bob, cat)
	for _, u := range team[:3] {
		u.wantOwner(eli)
		if u.wantMembers("ann", "bob", "cat", "eli"); u.hasDoubt() {
			t.Errorf("%s has the doubt %+v", u.name, u.doubt())
		}
	}
}

func TestAFormerOwnerWithAnOldListRemovesNobody(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 4)
	team := w.team("dan", "ann", "cat", "bob")
	dan, ann, bob := team[0], team[1], team[3]
	bob.cutOff(ann.config.Relay) // ann learns of the leave from a roster
	bob.leave()
	settle(dan, ann)
	dan.handOver(ann)
	settle(ann, dan)
	restore := ann.backup()
	bob.cutOff("")
	w.now.Add(60)
	bob.join(ann.link(1))
	w.meet(team...)
	ann.cutOff(bob.config.Relay)
	dan.cutOff(bob.config.Relay)
	ann.handOver(dan)
	settle(dan, ann)
	dan.expel(ann)
	settle(ann, dan)
	restore()
	w.meet(ann, dan)
	ann.cutOff("")
	bob.post("unaware")
	if w.meet(ann, bob); bob.room().State != room.Joined {
		t.Errorf("bob has %s", describe(bob))
	}
}

package room_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestOneLinkMakesATeam(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	ann := w.add("Ann Lee")
	ann.create()
	link := ann.link(4)
	if again := ann.link(4); again.Reveal() != link.Reveal() {
		t.Error("the repeated call made a second link")
	}
	for _, name := range []string{"bob", "Bob", "dee", "eli"} {
		w.add(name).join(link) // the relay keeps only two of these requests
	}
	team := w.users
	settle(team...)
	settle(team...)
	for _, u := range team {
		u.wantMembers("ann-lee", "bob", "bob-2", "dee", "eli")
	}
	post := team[4].post("Friday works")
	settle(team[1:]...)
	for _, u := range team[1:4] {
		u.wantPosts("Friday works")
		if state := team[4].outcomes(post)[u.ACEID()]; state != core.StateDelivered {
			t.Errorf("the copy for %s is %s while the owner is away", u.name, state)
		}
	}
	late := w.add("late")
	id := late.join(link)
	settle(ann, late)
	if p, _, _ := late.Pairing(t.Context(), id); p.State != core.PairingClosed || late.room().ID != "" {
		t.Errorf("a fifth holder's join is %s", p.State)
	}
}

func TestAnAuthorCatchesUpWithALateMember(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	bob.post("before")
	w.now.Add(60)
	cat := w.add("cat")
	cat.join(ann.link(1))
	settle(ann, cat)
	bob.post("after")
	cat.post("from cat") // bob cannot be reached yet
	staged, err := bob.StageFile(t.Context(), "notes.txt", strings.NewReader("content"))
	w.must(err)
	defer staged.Close()
	_, err = bob.tryPost(t.Context(), staged.Message(""))
	w.must(err)
	for range 2 {
		for _, u := range w.users {
			u.run()
			err := u.SendFiles(t.Context())
			w.must(err)
		}
		settle(w.users...)
	}
	cat.wantPosts("", "after")
	bob.wantPosts("from cat")
}

func TestRemovalEndsOnlyTheRoomsAdmissions(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat", "dee")
	ann, bob, cat, dee := team[0], team[1], team[2], team[3]
	w.must(errors.Join(cat.SetName(t.Context(), bob.ACEID(), "bobby"), bob.SetName(t.Context(), cat.ACEID(), "catty")))
	unused := ann.link(1)
	if _, err := bob.rooms().Remove(t.Context(), bob.room().ID, cat.ACEID()); !errors.Is(err, room.ErrNotOwner) {
		t.Errorf("a member removed another: %v", err)
	}
	cancelled, err := ann.rooms().Remove(t.Context(), ann.room().ID, bob.ACEID())
	if err != nil || cancelled != 1 {
		t.Fatalf("cancelled %d links: %v", cancelled, err)
	}
	cat.pull()
	dee.pull()
	bob.post("unaware")
	settle(team...)
	for _, u := range []*user{ann, cat, dee} {
		u.wantMembers("ann", "cat", "dee")
		u.wantPosts()
		if u.accepts(bob) != (u == cat) {
			t.Errorf("%s admits the removed member: %v", u.name, u.admits(bob))
		}
	}
	bob.join(unused)
	settle(team...)
	if bob.room().State != room.Removed {
		t.Errorf("the removed member's room is %s", bob.room().State)
	}

	other := w.add("bob")
	link := ann.link(2)
	other.join(link)
	bob.join(link)
	settle(w.users...)
	settle(w.users...)
	dee.wantMembers("ann", "bob", "bob-2", "cat", "dee")
	if m, _ := dee.room().Named("bob"); m.ACEID != bob.ACEID() {
		t.Error("another identity got the name of a removed member")
	}
	if m, _ := dee.room().Named("Bob 2"); m.ACEID != other.ACEID() {
		t.Error("a blank does not match the hyphen in a name")
	}
	bob.post("back")
	settle(w.users...)
	dee.wantPosts("back")
}

func TestARosterLiftsNoBlock(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	cat := w.add("cat")
	_, err := team[1].Block(t.Context(), cat.ACEID())
	w.must(err)
	cat.join(team[0].link(1))
	settle(w.users...)
	draft, err := team[1].rooms().NewPost(t.Context(), team[1].room().ID, "", "")
	if err != nil || team[1].admits(cat) || len(draft.Refused) != 1 || len(draft.Recipients) != 1 {
		t.Errorf("draft %+v, %v", draft, err)
	}
}

func TestAContactIsInvitedAndMustAccept(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, cat := team[0], w.add("cat")
	made, err := ann.CreateLink(t.Context(), core.LinkOptions{})
	w.must(err)
	cat.join(made.Link)
	settle(ann, cat)

	// Knowing the room's ID puts no message into the room.
	forged := room.Post{Room: ann.room().ID, Roster: 1, ID: "0123456789abcdef"}
	out, err := cat.Enqueue(t.Context(), core.OutMessage{To: ann.ACEID(), ThreadID: forged.String(), Body: profile.TextBody("forged")})
	if !errors.Is(err, fault.NotPermitted) {
		t.Errorf("a contact queued a post: %+v, %v", out, err)
	}

	w.must(ann.rooms().Invite(t.Context(), ann.room().ID, cat.ACEID()))
	settle(ann, cat)
	ann.wantMembers("ann", "bob")
	invitations, err := cat.rooms().Invitations(t.Context())
	if err != nil || len(invitations) != 1 || invitations[0].Title != "team" {
		t.Fatalf("invitations %+v, %v", invitations, err)
	}
	w.must(cat.rooms().Accept(t.Context(), invitations[0], "", "cat"))
	settle(w.users...)
	team[1].wantMembers("ann", "bob", "cat")

	cat.post("bye")
	w.must(cat.rooms().Leave(t.Context(), cat.room().ID))
	settle(w.users...)
	team[1].wantPosts("bye")
	team[1].wantMembers("ann", "bob")
	if !ann.accepts(cat) || !cat.accepts(ann) || team[1].accepts(cat) || cat.accepts(team[1]) {
		t.Error("leaving did not end exactly the admissions that the room gave")
	}
}

func TestTwoRoomsOfAnAbsentOwner(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann, bob := w.add("ann"), w.add("bob")
	for _, name := range []string{"team", "ops"} {
		r, err := ann.rooms().Create(t.Context(), name, "ann", ann.config.Relay)
		w.must(err)
		made, err := ann.rooms().CreateLink(t.Context(), r.ID, 1, core.LinkOptions{})
		w.must(err)
		bob.join(made.Link)
	}
	settle(ann, bob)
	if list, err := bob.rooms().List(t.Context()); err != nil || len(list) != 2 {
		t.Errorf("rooms %+v, %v", list, err)
	}
}

func TestAnOwnerConfirmsEachHolder(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann, bob, cat := w.add("ann"), w.add("bob"), w.add("cat")
	ann.create()
	made, err := ann.rooms().CreateLink(t.Context(), ann.room().ID, 2, core.LinkOptions{Confirm: true})
	w.must(err)
	bob.join(made.Link)
	cat.join(made.Link)
	settle(w.users...)
	ann.wantMembers("ann")
	_, err = ann.Accept(t.Context(), bob.ACEID())
	w.must(errors.Join(err, ann.Reject(t.Context(), cat.ACEID())))
	bob.pull()
	bob.wantMembers("ann", "bob")
}

func TestTransferAndLeave(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	id := ann.room().ID
	if err := ann.rooms().Leave(t.Context(), id); !errors.Is(err, room.ErrOwnerStays) {
		t.Errorf("the owner left: %v", err)
	}
	w.must(ann.rooms().Transfer(t.Context(), id, bob.ACEID()))
	w.must(ann.rooms().Leave(t.Context(), id))
	bob.pull()
	dee := w.add("dee")
	dee.join(bob.link(1))
	settle(bob, dee)
	settle(cat, dee, bob)
	cat.wantMembers("bob", "cat", "dee")
	cat.post("hello")
	dee.pull()
	dee.wantPosts("hello")
}

func TestARestoredOwnerBringsNobodyBack(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	restore := ann.backup()
	_, err := ann.rooms().Remove(t.Context(), ann.room().ID, bob.ACEID())
	w.must(err)
	cat.pull()
	restore()
	dee := w.add("dee")
	dee.join(ann.link(1))
	for range 3 {
		w.now.Add(hour)
		for _, u := range []*user{ann, cat, dee} {
			u.run()
		}
		settle(ann, cat, dee)
		cat.wantMembers("ann", "cat", "dee")
	}
	ann.wantMembers("ann", "cat", "dee")
	dee.wantMembers("ann", "cat", "dee")
}

func TestMembersHaveNamesInTheRoom(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	check := func(typed, shown string) {
		t.Helper()
		id, err := ann.Resolve(t.Context(), typed)
		if c, _, _ := ann.Contact(t.Context(), id); err != nil || id != bob.ACEID() || c.Name != shown {
			t.Errorf("%s resolves to %s, named %q: %v", typed, id, c.Name, err)
		}
	}
	check("Team/Bob", "team/bob")
	w.must(ann.rooms().Rename(t.Context(), ann.room().ID, "ops"))
	check("ops/bob", "ops/bob")
	w.must(ann.SetName(t.Context(), bob.ACEID(), "robert"))
	check("ops/bob", "robert")
}

func TestThePolicyTreatsAPostAsOneMessage(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "cat")
	ann, bob, cat := team[0], team[1], team[2]
	w.must(ann.SetName(t.Context(), bob.ACEID(), "robert"))
	reopen := func(p policy.Policy) {
		w.must(ann.Close())
		ann.config.Policy, ann.config.Policy.Sender = p, policy.Agent
		ann.open()
	}
	wantState := func(p room.Post, want string) {
		t.Helper()
		if got := ann.outcomes(p); got[bob.ACEID()] != want || got[cat.ACEID()] != want {
			t.Errorf("the copies are %v, want %s", got, want)
		}
	}
	reopen(policy.Policy{Budget: policy.Budget{PerHour: 11}})
	for range 11 {
		wantState(ann.post("again"), core.StateRelayed)
		bob.post("@ann and again")
		ann.pull()
	}
	if chains, err := ann.ReplyChains(t.Context()); err != nil || len(chains) != 1 || chains[0].PeerName != "team" {
		t.Errorf("loops %+v, %v", chains, err)
	}
	wantState(ann.post("over the budget"), core.StatePendingApproval)

	reopen(policy.Policy{Rules: []policy.Rule{{Peer: "team", Do: policy.Ask}}})
	wantState(ann.post("asked"), core.StatePendingApproval)
	for to, want := range map[*user]string{bob: core.StateQueued, cat: core.StatePendingApproval} {
		if out, err := ann.Enqueue(t.Context(), core.OutMessage{To: to.ACEID(), Body: profile.TextBody("private")}); err != nil || out.State != want {
			t.Errorf("a message to %s is %s, want %s: %v", to.name, out.State, want, err)
		}
	}
}

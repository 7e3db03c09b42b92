package room_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// hears reports whether a new private message from a peer reaches the user's inbox.
func (u *user) hears(peer *user) bool {
	before := len(u.texts())
	if err := peer.writeTo(u, "private"); !errors.Is(err, fault.NotPermitted) {
		u.must(err)
	}
	u.pull()
	return len(u.texts()) > before
}

// inviteContact makes an invitation for a peer, who imports it.
func (u *user) inviteContact(peer *user) {
	u.t.Helper()
	made, err := u.Invite(u.t.Context(), peer.ACEID(), core.InviteOptions{})
	u.must(err)
	u.must(errOf(peer.ImportInvitation(u.t.Context(), made.Text)))
}

// nameEachOther gives both users a petname for the other, and lets them learn of that.
func (u *user) nameEachOther(peer *user) {
	u.t.Helper()
	u.must(errors.Join(u.SetName(u.t.Context(), peer.ACEID(), peer.name), peer.SetName(u.t.Context(), u.ACEID(), u.name)))
	settle(u, peer)
}

// keep makes the user keep a contact whatever the peer does, with an invitation that stays unused.
func (u *user) keep(peer *user) {
	u.t.Helper()
	u.must(errOf(u.Invite(u.t.Context(), peer.ACEID(), core.InviteOptions{})))
}

func (u *user) pairWith(peer *user, o core.LinkOptions) {
	u.t.Helper()
	made, err := u.CreateLink(u.t.Context(), o)
	u.must(err)
	peer.join(made.Link)
	u.pull()
}

// inviteToNext creates the room "next", and returns the invitation that a peer has received.
func (u *user) inviteToNext(peer *user) room.Invitation {
	u.t.Helper()
	next, err := u.rooms().Create(u.t.Context(), "next", u.name, u.config.Relay)
	u.must(errors.Join(err, u.rooms().Invite(u.t.Context(), next.ID, peer.ACEID())))
	peer.pull()
	list := peer.invitations()
	if len(list) != 1 {
		u.t.Fatalf("%s has the invitations %+v", peer.name, list)
	}
	return list[0]
}

func (u *user) invitations() []room.Invitation {
	list, err := u.rooms().Invitations(u.t.Context())
	u.must(err)
	return list
}

func TestAContactThatTheUserHasChosenOutlastsTheRoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	connect := func(u, peer *user) { u.must(errOf(u.Connect(u.t.Context(), peer.ACEID(), "", ""))) }
	for name, c := range map[string]struct {
		before, removed, ended func(ann, bob *user) // relative to bob's removal
		ends                   bool
	}{
		"nothing":                      {ends: true},
		"invitation and import":        {before: (*user).inviteContact},
		"invitation after the removal": {removed: (*user).inviteContact},
		"requests":                     {before: func(ann, bob *user) { connect(ann, bob); connect(bob, ann) }},
		"requests after the removal":   {removed: func(ann, bob *user) { connect(ann, bob); connect(bob, ann) }},
		"pairing after the removal":    {removed: func(ann, bob *user) { ann.pairWith(bob, core.LinkOptions{}) }},
		"pairing that is pruned": {before: func(ann, bob *user) {
			ann.pairWith(bob, core.LinkOptions{})
			ann.pass(40, ann, bob)
		}},
		"confirmed pairing": {before: func(ann, bob *user) {
			ann.pairWith(bob, core.LinkOptions{Confirm: true})
			ann.must(errOf(ann.Accept(ann.t.Context(), bob.ACEID())))
		}},
		"petnames": {before: func(ann, bob *user) {
			ann.must(errors.Join(ann.SetName(ann.t.Context(), bob.ACEID(), "bob"), bob.SetName(ann.t.Context(), ann.ACEID(), "ann")))
		}},
		"only the owner's petname":  {ends: true, before: func(ann, bob *user) { ann.must(ann.SetName(ann.t.Context(), bob.ACEID(), "bob")) }},
		"only the member's petname": {ends: true, before: func(ann, bob *user) { bob.must(bob.SetName(bob.t.Context(), ann.ACEID(), "ann")) }},
		"only the owner's petname, after the removal": {ends: true, removed: func(ann, bob *user) {
			ann.must(ann.SetName(ann.t.Context(), bob.ACEID(), "bob"))
		}},
		"requests of agents": {before: func(ann, bob *user) {
			ann.must(errOf(ann.rooms().Create(ann.t.Context(), "other", "ann", ann.config.Relay)))
			ann.adopt(policy.Agent, policy.Rule{Peer: "other", Do: policy.Deny})
			connect(ann, bob)
			connect(bob, ann)
		}},
		"requests of an agent under the room's rule": {ends: true, before: func(ann, bob *user) {
			ann.adopt(policy.Agent, policy.Rule{Peer: "team", Do: policy.Deny})
			connect(ann, bob)
			connect(bob, ann)
			ann.adopt(policy.Owner)
		}},
		"a later contact, and a declined invitation": {ended: func(ann, bob *user) {
			ann.now.Add(60)
			ann.inviteContact(bob)
			connect(bob, ann)
			settle(ann, bob)
			ann.must(bob.rooms().Decline(ann.t.Context(), ann.inviteToNext(bob)))
		}},
		"confirmed link of the room": {ends: true, before: func(ann, bob *user) {
			made, err := ann.rooms().CreateLink(ann.t.Context(), ann.room().ID, 1, core.LinkOptions{Confirm: true})
			ann.must(err)
			bob.join(made.Link)
			ann.pull()
			ann.must(errOf(ann.Accept(ann.t.Context(), bob.ACEID())))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newWorld(t, 1).team("ann", "bob")
			ann, bob := team[0], team[1]
			for i, step := range []func(ann, bob *user){c.before, c.removed, c.ended} {
				if i == 1 {
					ann.expel(bob)
				}
				if step != nil {
					step(ann, bob)
				}
				settle(team...)
			}
			got := []bool{ann.accepts(bob) && bob.accepts(ann), ann.hears(bob), bob.hears(ann)}
			if slices.Contains(got, c.ends) {
				t.Errorf("ann and bob accept each other: %v; they hear each other: %v", got[0], got[1:])
			}
		})
	}
}

// Each history is an order of the same steps. Whatever the order, the contact lasts if both
// have chosen it. Otherwise each message is refused or rejected, and the contact ends.
func TestAChoiceCountsWheneverItIsMade(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	// A and B: ann or bob names the other. a and b: ann or bob pulls. R: ann removes bob.
	// L: bob leaves. F: bob forgets ann. W and w: nine days pass, in which only ann or bob runs.
	// Between - and +, bob tries in vain to reach the relay.
	for history, lasts := range map[string]bool{
		"ABabR": true, "ABRab": true, "BAbRa": true, "RABab": true, "AabRBb": true, "Aab-B+Lab": true,
		"AabBbLaWba": true, "AabBLwab": true, "BbaFbabaAabaR": false,
		"AabRbB": true, "RbAa": false, "BRba": false, "RbABa": true, "BbaRbaA": true,
	} {
		t.Run(history, func(t *testing.T) {
			t.Parallel()
			team := newWorld(t, 1).team("ann", "bob")
			ann, bob := team[0], team[1]
			steps := map[rune]func(){
				'A': func() { ann.must(ann.SetName(t.Context(), bob.ACEID(), "bob")) },
				'B': func() { bob.must(bob.SetName(t.Context(), ann.ACEID(), "ann")) },
				'R': func() { ann.expel(bob) },
				'L': bob.leave,
				'F': func() { bob.must(errOf(bob.Forget(t.Context(), ann.ACEID()))) },
				'W': func() { ann.pass(9, ann); bob.run() },
				'w': func() { bob.pass(9, bob); ann.meet(ann, bob) },
				'-': func() { bob.cutOff(bob.config.Relay) },
				'+': func() { _ = bob.FeatureHost().Turn(t.Context()); bob.cutOff("") },
				'a': ann.pull, 'b': bob.pull,
			}
			for _, step := range history {
				steps[step]()
			}
			ann.meet(team...)
			for i, u := range team {
				err := u.writeTo(team[1-i], "later")
				settle(team...)
				rejected, failed := u.Outbox(t.Context())
				u.must(failed)
				told := errors.Is(err, fault.NotPermitted) || slices.ContainsFunc(rejected, func(o core.Outgoing) bool { return o.State == core.StateRejected })
				if arrived := slices.Contains(team[1-i].texts(), "later"); arrived != lasts || told == lasts {
					t.Errorf("the message of %s has arrived: %t; its author is told: %t", u.name, arrived, told)
				}
			}
			if ann.pass(36, team...); ann.admits(bob) != lasts || bob.admits(ann) != lasts {
				t.Errorf("after five weeks, ann admits bob: %t; bob admits ann: %t", ann.admits(bob), bob.admits(ann))
			}
		})
	}
}

func TestAnAgentCannotInviteAMemberOutOfARoomsRule(t *testing.T) {
	t.Parallel()
	team := newWorld(t, 1).team("ann", "bob")
	ann, bob := team[0], team[1]
	made, err := bob.Invite(t.Context(), ann.ACEID(), core.InviteOptions{})
	bob.must(err)
	ann.adopt(policy.Agent, policy.Rule{Peer: "team", Do: policy.Ask})
	for _, err := range []error{errOf(ann.Invite(t.Context(), bob.ACEID(), core.InviteOptions{})), errOf(ann.ImportInvitation(t.Context(), made.Text))} {
		if !errors.Is(err, delivery.ErrChangesPolicy) {
			t.Errorf("got %v", err)
		}
	}
}

func TestAPairingBeforeTheFirstRosterOutlastsTheRoom(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann, bob := w.add("ann"), w.add("bob")
	ann.create()
	made, err := ann.CreateLink(t.Context(), core.LinkOptions{})
	w.must(err)
	bob.join(ann.link(1))
	bob.join(made.Link)
	w.meet(ann, bob)
	ann.expel(bob)
	settle(ann, bob)
	if !ann.hears(bob) || !bob.hears(ann) {
		t.Error("the contact has ended")
	}
}

func TestAnInvitationThatWasImportedBeforeTheRoomOutlastsIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann, bob := w.add("ann"), w.add("bob")
	w.must(errOf(ann.Lookup(t.Context(), bob.ACEID())))
	ann.inviteContact(bob)
	ann.create()
	bob.join(ann.link(1))
	settle(ann, bob)
	w.must(bob.rooms().Leave(t.Context(), bob.room().ID))
	settle(ann, bob)
	if !ann.hears(bob) || !bob.hears(ann) {
		t.Error("the contact has ended")
	}
}

func TestOneRosterSpendsSeveralLinks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	ann, bob := w.add("ann"), w.add("bob")
	ann.create()
	joins := []string{bob.join(ann.link(1)), bob.join(ann.link(3))}
	w.meet(ann, bob)
	for _, id := range joins {
		if _, found, err := bob.rooms().OfJoin(t.Context(), id); err != nil || !found {
			t.Errorf("the join %s has led to no room: %v", id, err)
		}
	}
	w.must(bob.rooms().Leave(t.Context(), bob.room().ID))
	settle(ann, bob)
	if bob.accepts(ann) {
		t.Error("the contact outlasts the room")
	}
}

func TestOnlyTheUsersRevocationMakesALinkAsk(t *testing.T) {
	t.Parallel()
	for name, revokes := range map[string]bool{"removed": false, "removed and revoked": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newWorld(t, 1).team("ann", "bob")
			ann, bob := team[0], team[1]
			ann.expel(bob)
			settle(team...)
			if revokes {
				ann.must(errOf(ann.Revoke(t.Context(), bob.ACEID())))
			}
			ann.now.Add(60)
			bob.join(ann.link(1))
			settle(team...)
			if ann.room().Has(bob.ACEID()) == revokes || ann.admits(bob) == revokes {
				t.Fatalf("the members are %q", ann.memberNames())
			}
			if revokes {
				ann.must(errOf(ann.Accept(t.Context(), bob.ACEID())))
				settle(team...)
			}
			bob.wantMembers("ann", "bob")
		})
	}
}

func TestAnUndecidedLinkDoesNotLetAFormerMemberWrite(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	bob.keep(ann) // bob's side lets him write
	ann.expel(bob)
	made, err := ann.rooms().CreateLink(t.Context(), ann.room().ID, 1, core.LinkOptions{Confirm: true})
	w.must(err)
	bob.join(made.Link)
	settle(team...)
	if ann.hears(bob) {
		t.Error("bob is heard before the decision")
	}
	w.must(errOf(ann.Accept(t.Context(), bob.ACEID())))
	settle(team...)
	bob.post("back")
	ann.pull()
	ann.wantPosts("back")
}

func TestAnOpenInvitationKeepsTheContactForItsAnswer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	accept := func(_, bob *user, i room.Invitation) { bob.must(bob.rooms().Accept(bob.t.Context(), i, "", "bob")) }
	for name, c := range map[string]struct {
		outcome       func(ann, bob *user, i room.Invitation)
		leaves, joins bool
	}{
		"accepted after a leave":   {outcome: accept, leaves: true, joins: true},
		"accepted after a removal": {outcome: accept, joins: true},
		"declined":                 {outcome: func(_, bob *user, i room.Invitation) { bob.must(bob.rooms().Decline(bob.t.Context(), i)) }},
		"expired":                  {outcome: func(ann, bob *user, _ room.Invitation) { ann.pass(32, ann, bob) }},
		"withdrawn, and then accepted": {outcome: func(ann, bob *user, i room.Invitation) {
			ann.must(errOf(ann.rooms().Remove(ann.t.Context(), i.Room, bob.ACEID())))
			accept(ann, bob, i)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob")
			ann, bob := team[0], team[1]
			i := ann.inviteToNext(bob)
			if c.leaves {
				w.must(bob.rooms().Leave(t.Context(), bob.room().ID))
			} else {
				ann.expel(bob)
			}
			settle(team...)
			if ann.hears(bob) || bob.hears(ann) {
				t.Error("the invitation lets private messages through")
			}
			c.outcome(ann, bob, i)
			settle(team...)
			next, _, err := bob.rooms().Find(t.Context(), i.Room)
			w.must(err)
			if open := append(ann.invitations(), bob.invitations()...); len(open) > 0 || (next.State == room.Joined) != c.joins {
				t.Errorf("bob's room is %q, and the invitations are %+v", next.State, open)
			}
			if ann.accepts(bob) != c.joins || bob.accepts(ann) != c.joins || ann.hears(bob) != c.joins {
				t.Errorf("ann admits bob: %t; bob admits ann: %t; she has %q", ann.admits(bob), bob.admits(ann), ann.texts())
			}
		})
	}
}

func TestARemovedMemberIsInvitedAgain(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t, 1), t.Context()
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.expel(bob)
	w.must(ann.rooms().Invite(ctx, ann.room().ID, bob.ACEID()))
	settle(bob, ann)
	w.must(bob.rooms().Accept(ctx, room.Invitation{Room: ann.room().ID, Peer: ann.ACEID(), Title: "team"}, "", "bob"))
	settle(team...)
	bob.post("back")
	ann.pull()
	ann.wantPosts("back")
}

func TestAnInvitationFromAFormerContactCannotBeAccepted(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(bob *user, ann string) error{
		"blocked": func(bob *user, ann string) error { return errOf(bob.Block(bob.t.Context(), ann)) },
		"revoked": func(bob *user, ann string) error { return errOf(bob.Revoke(bob.t.Context(), ann)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newWorld(t, 1).team("ann", "bob")
			ann, bob := team[0], team[1]
			i := ann.inviteToNext(bob)
			bob.must(end(bob, ann.ACEID()))
			err := bob.rooms().Accept(t.Context(), i, "", "bob")
			if err == nil || slices.ContainsFunc(bob.invitations(), func(i room.Invitation) bool { return i.Accepted }) {
				t.Errorf("Accept returned %v, and the invitations are %+v", err, bob.invitations())
			}
		})
	}
}

func TestASecondJoinRestartsTheGracePeriod(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, absence := range map[string]func(w *world, ann, bob *user){
		"the joiner is away": func(w *world, ann, _ *user) { ann.pull(); w.pass(12, ann) },
		"the owner is away":  func(w *world, _, bob *user) { w.pass(6, bob); bob.run() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob")
			ann, bob := team[0], team[1]
			bob.leave()
			settle(team...)
			w.pass(27, team...)
			bob.join(ann.link(1))
			absence(w, ann, bob)
			w.meet(team...)
			w.pass(3, team...)
			bob.wantMembers("ann", "bob")
			bob.post("back")
			settle(team...)
			ann.wantPosts("back")
		})
	}
}

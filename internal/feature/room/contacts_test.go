package room_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// adopt reopens the user's endpoint with a policy.
func (u *user) adopt(sender policy.Sender, rules ...policy.Rule) {
	u.must(u.Close())
	u.config.Policy = policy.Policy{Sender: sender, Rules: rules}
	u.open()
}

func (u *user) writeTo(peer *user, text string) error {
	return u.send(u.t.Context(), []core.OutMessage{{To: peer.ACEID(), Body: profile.TextBody(text)}})
}

func (u *user) expel(peer *user) {
	u.t.Helper()
	_, err := u.rooms().Remove(u.t.Context(), u.room().ID, peer.ACEID())
	u.must(err)
}

// second makes the room "other" with one more member.
func (u *user) second(member *user) room.Room {
	u.t.Helper()
	other, err := u.rooms().Create(u.t.Context(), "other", u.name, u.config.Relay)
	u.must(err)
	made, err := u.rooms().CreateLink(u.t.Context(), other.ID, 1, core.LinkOptions{})
	u.must(err)
	member.join(made.Link)
	settle(u, member)
	return other
}

func errOf[T any](_ T, err error) error { return err }

func TestARoomsRuleQuarantinesWhileTheContactRestsOnTheRoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		change   func(ann, bob, eve *user)
		passes   bool
		rejected bool // the contact serves only control messages
	}{
		"the sender is removed":   {rejected: true, change: func(ann, _, eve *user) { ann.expel(eve) }},
		"the receiver is removed": {rejected: true, change: func(ann, bob, _ *user) { ann.expel(bob) }},
		"the sender is a member":  {change: func(_, _, _ *user) {}},
		"the receiver leaves after a post": {rejected: true, change: func(_, bob, _ *user) {
			bob.post("goodbye")
			bob.must(bob.rooms().Leave(bob.t.Context(), bob.room().ID))
		}},
		"an invitation keeps the contact": {rejected: true, change: func(ann, bob, eve *user) {
			other, err := bob.rooms().Create(bob.t.Context(), "other", "bob", bob.config.Relay)
			bob.must(errors.Join(err, bob.rooms().Invite(bob.t.Context(), other.ID, eve.ACEID())))
			ann.expel(eve)
			bob.pull()
		}},
		"an earlier room has a rule that allows": {rejected: true, change: func(ann, bob, eve *user) {
			bob.must(errOf(bob.rooms().Remove(bob.t.Context(), bob.second(eve).ID, eve.ACEID())))
			settle(eve, bob)
			bob.adopt(policy.Owner, append([]policy.Rule{{Direction: policy.In, Peer: "other", Do: policy.Allow}}, bob.config.Policy.Rules...)...)
			ann.expel(eve)
		}},
		"the contact rests on another room": {passes: true, change: func(ann, bob, eve *user) {
			bob.second(eve)
			ann.expel(eve)
			bob.pull()
		}},
		"the sender has a petname": {passes: true, change: func(ann, bob, eve *user) {
			bob.nameEachOther(eve)
			ann.expel(eve)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "eve")
			ann, bob, eve := team[0], team[1], team[2]
			bob.adopt(policy.Owner, policy.Rule{Direction: policy.In, Peer: "team", Do: policy.Deny})
			c.change(ann, bob, eve)
			w.must(eve.writeTo(bob, "private"))
			bob.pull()
			held, err := bob.Withheld(t.Context())
			w.must(err)
			if passed := slices.Contains(bob.texts(), "private"); passed != c.passes || (passed || c.rejected) == (len(held) == 1) {
				t.Errorf("the inbox has %q and the quarantine has %d messages", bob.texts(), len(held))
			}
		})
	}
}

func TestARoomsRuleDeniesWhileTheContactRestsOnTheRoom(t *testing.T) {
	t.Parallel()
	for name, peerOf := range map[string]func(ann, bob *user) (from, to *user){
		"after leaving": func(ann, bob *user) (_, _ *user) {
			bob.post("goodbye")
			bob.must(bob.rooms().Leave(bob.t.Context(), bob.room().ID))
			return bob, ann
		},
		"before the roster lists the user of a link": func(ann, _ *user) (_, _ *user) {
			cat := ann.add("cat")
			made, err := ann.rooms().CreateLink(ann.t.Context(), ann.room().ID, 1, core.LinkOptions{Confirm: true})
			ann.must(err)
			cat.join(made.Link)
			ann.pull()
			ctx, kill := context.WithCancel(ann.t.Context())
			defer kill()
			ann.kill, ann.killAt = kill, ann.requests.Load()+1
			_, _ = ann.Accept(ctx, cat.ACEID()) // it is killed after the admission
			ann.wantMembers("ann", "bob")
			return ann, cat
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newWorld(t, 1).team("ann", "bob")
			from, to := peerOf(team[0], team[1])
			from.adopt(policy.Agent, policy.Rule{Peer: "team", Do: policy.Deny})
			if err := from.writeTo(to, "private"); !from.admits(to) || !errors.As(err, new(*policy.Denied)) {
				t.Errorf("admitted: %t; the message got %v", from.admits(to), err)
			}
		})
	}
}

func TestAnUnblockedMemberIsConnectedAgain(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	unblock := func(bob, peer *user) error { return errOf(bob.Unblock(bob.t.Context(), peer.ACEID())) }
	invite := func(bob, peer *user) error {
		return errors.Join(bob.FeatureHost().Find(bob.t.Context(), peer.config.Relay, peer.ACEID()),
			errOf(bob.Invite(bob.t.Context(), peer.ACEID(), core.InviteOptions{})))
	}
	block := func(bob, peer *user) *user {
		bob.must(errOf(bob.Block(bob.t.Context(), peer.ACEID())))
		return peer
	}
	member := func(_, bob, eve *user) *user { return block(bob, eve) }
	newcomer := func(ann, bob, _ *user) *user {
		cat := block(bob, ann.add("cat"))
		cat.join(ann.link(1))
		return cat
	}
	for name, c := range map[string]struct {
		blocked func(ann, bob, eve *user) *user
		lift    func(bob, peer *user) error
	}{
		"a member, by unblocking":   {member, unblock},
		"a member, by inviting":     {member, invite},
		"a newcomer, by unblocking": {newcomer, unblock},
		"a newcomer, by inviting":   {newcomer, invite},
		"the owner":                 {func(ann, bob, _ *user) *user { return block(bob, ann) }, unblock},
		"a member who was removed once": {func(ann, bob, eve *user) *user {
			ann.expel(eve)
			settle(ann, bob, eve)
			ann.now.Add(hour)
			eve.join(ann.link(1))
			settle(ann, bob, eve)
			return block(bob, eve)
		}, unblock},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "eve")
			bob, peer := team[1], c.blocked(team[0], team[1], team[2])
			settle(w.users...)
			w.now.Add(60)
			w.must(c.lift(bob, peer))
			settle(w.users...)
			statuses, err := bob.rooms().Statuses(t.Context(), bob.room())
			if got := statuses[peer.ACEID()].Connection; err != nil || got != room.Connected {
				t.Fatalf("the member is %s, %v", got, err)
			}
			peer.post("hello")
			bob.pull()
			bob.wantPosts("hello")
		})
	}
}

func TestAnUnblockLiftsNoRevocation(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "eve")
	bob, eve := team[1], team[2].ACEID()
	w.must(errors.Join(errOf(bob.Block(t.Context(), eve)), errOf(bob.Revoke(t.Context(), eve)), errOf(bob.Unblock(t.Context(), eve))))
	settle(team...)
	if statuses, err := bob.rooms().Statuses(t.Context(), bob.room()); err != nil || statuses[eve].Connection != room.Refused {
		t.Errorf("the member is %s, %v", statuses[eve].Connection, err)
	}
}

func TestAFormerMembersPermitDoesNotAdmitItAgain(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct{ forget, leave, owner, named bool }{
		"blocked and removed":             {},
		"blocked, and the user has left":  {leave: true},
		"blocked and removed by the user": {owner: true},
		"forgotten and removed":           {forget: true},
		"blocked, with a petname":         {named: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, ctx := newWorld(t, 1), t.Context()
			team := w.team("ann", "bob", "eve")
			ann, bob, eve := team[0], team[1], team[2]
			if c.owner {
				bob = ann
			}
			if c.named {
				bob.nameEachOther(eve)
			}
			eve.keep(bob) // and with it bob's permit
			if c.forget {
				w.must(errOf(bob.Forget(ctx, eve.ACEID())))
			} else {
				w.must(errOf(bob.Block(ctx, eve.ACEID())))
			}
			if c.leave {
				w.must(bob.rooms().Leave(ctx, bob.room().ID))
			} else {
				ann.expel(eve)
			}
			settle(team...)
			w.must(errOf(bob.Unblock(ctx, eve.ACEID())))
			w.must(eve.writeTo(bob, "private"))
			for range 3 { // a retry presents the permit
				bob.pull()
				w.now.Add(hour)
				eve.run()
			}
			if bob.accepts(eve) != c.named || (len(bob.texts()) > 0) != c.named {
				t.Errorf("admitted: %t; the inbox has %q", bob.admits(eve), bob.texts())
			}
		})
	}
}

func TestAnAgentCannotChangeByNamingToWhomARuleApplies(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t, 1), t.Context()
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	w.must(bob.SetName(ctx, eve.ACEID(), "eve"))
	annsLink, err := ann.CreateLink(ctx, core.LinkOptions{})
	w.must(err)
	other, err := ann.rooms().Create(ctx, "other", "ann", ann.config.Relay)
	w.must(errors.Join(err, ann.rooms().Invite(ctx, other.ID, bob.ACEID())))
	bob.pull()
	invitations, err := bob.rooms().Invitations(ctx)
	w.must(err)
	teamID := bob.room().ID

	name := func(peer *user, name string) func() error {
		return func() error { return bob.SetName(ctx, peer.ACEID(), name) }
	}
	rename := func(name string) func() error {
		return func() error { return bob.rooms().Rename(ctx, teamID, name) }
	}
	create := func(name string) func() error {
		return func() error { return errOf(bob.rooms().Create(ctx, name, "bob", bob.config.Relay)) }
	}
	link := func(name string, o core.LinkOptions) func() error {
		o.Petname = name
		return func() error { return errOf(bob.CreateLink(ctx, o)) }
	}
	// The cases share the identities, so those that succeed come last.
	for _, c := range []struct {
		name, rule string
		change     func() error
		sender     policy.Sender
		allowed    bool
	}{
		{name: "name a member", rule: "team", change: name(ann, "ann")},
		{name: "remove a member's petname", rule: "team", change: name(eve, "")},
		{name: "forget a named member", rule: "team", change: func() error { return errOf(bob.Forget(ctx, eve.ACEID())) }},
		{name: "name a member by joining", rule: "team", change: func() error {
			return errOf(bob.Join(ctx, annsLink.Link, core.PairingNames{Petname: "ann"}))
		}},
		{name: "take a member's petname with a link", rule: "team", change: link("eve", core.LinkOptions{PairingNames: core.PairingNames{Replace: true}})},
		{name: "rename the room", rule: "team", change: rename("crew")},
		{name: "rename the room of a member's name", rule: "team/ann", change: rename("crew")},
		{name: "hide a member's name", rule: "team/ann", change: name(eve, "team/ann")},
		{name: "rename the contact", rule: "eve", change: name(eve, "evelyn")},
		{name: "move the petname", rule: "eve", change: func() error { return bob.MoveName(ctx, ann.ACEID(), "eve") }},
		{name: "erase the contact", rule: "eve", change: func() error { return errOf(bob.EraseContact(ctx, eve.ACEID())) }},
		{name: "give a contact the name", rule: "free", change: name(ann, "free")},
		{name: "give a link the name", rule: "free", change: link("free", core.LinkOptions{})},
		{name: "give a room the name", rule: "free", change: rename("free")},
		{name: "create a room with the name", rule: "free", change: create("free")},
		{name: "join a room under the name", rule: "free", change: func() error { return bob.rooms().CheckName(ctx, "free") }},
		{name: "accept a room under the name", rule: "free", change: func() error { return bob.rooms().Accept(ctx, invitations[0], "free", "bob") }},

		{name: "repeat a petname", rule: "eve", change: name(eve, "eve"), allowed: true},
		{name: "repeat the room's name", rule: "team", change: rename("team"), allowed: true},
		{name: "make a link that the owner decides", rule: "eve", change: link("eve", core.LinkOptions{}), allowed: true},
		{name: "make a link for another name", rule: "team", change: link("cat", core.LinkOptions{}), allowed: true},
		{name: "create another room", rule: "team", change: create("crew"), allowed: true},
		{name: "rename a room without a rule", rule: "eve", change: rename("band"), allowed: true},
		{name: "name a member without a rule", rule: "eve", change: name(ann, "ann"), allowed: true},
		{name: "rename a named member", rule: "band", change: name(eve, "evelyn"), allowed: true},
		{name: "rename a peer with a rule for its ID", rule: eve.ACEID(), change: name(eve, "eve"), allowed: true},
		{name: "act as a handler", rule: "band", change: name(eve, ""), sender: policy.Handler, allowed: true},
		{name: "act as the owner", rule: "band", change: rename("team"), sender: policy.Owner, allowed: true},
	} {
		if c.sender == "" {
			c.sender = policy.Agent
		}
		bob.adopt(c.sender, policy.Rule{Peer: c.rule, Do: policy.Deny})
		before := bob.localNames()
		err := c.change()
		refused := errors.Is(err, delivery.ErrChangesPolicy) && errors.Is(err, fault.NotPermitted)
		if after := bob.localNames(); c.allowed && err != nil || !c.allowed && (!refused || !slices.Equal(before, after)) {
			t.Errorf("%s: %v; the names were %q and are %q", c.name, err, before, after)
		}
	}
}

// localNames returns the names that the user has for contacts, rooms and pairings.
func (u *user) localNames() (names []string) {
	contacts, err := u.Contacts(u.t.Context())
	rooms, err2 := u.rooms().List(u.t.Context())
	pairings, err3 := u.Pairings(u.t.Context())
	u.must(errors.Join(err, err2, err3))
	for _, c := range contacts {
		names = append(names, c.Name)
	}
	for _, r := range rooms {
		names = append(names, r.Name)
	}
	for _, p := range pairings {
		names = append(names, p.Petname)
	}
	return names
}

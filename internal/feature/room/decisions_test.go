package room_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (u *user) reopenAsAgent(p policy.Policy) {
	u.must(u.Close())
	p.Sender, p.ApprovalTTL = policy.Agent, hour
	u.config.Policy = p
	u.open()
}

// copyFor returns the copy of a post for a member. It is zero if there is none.
func (u *user) copyFor(p room.Post, member *user) core.Outgoing {
	u.t.Helper()
	ids, err := u.rooms().Copies(u.t.Context(), p)
	u.must(err)
	for _, id := range ids {
		out, err := u.OutboxEntry(u.t.Context(), id)
		if u.must(err); out.To == member.ACEID() {
			return out
		}
	}
	return core.Outgoing{}
}

func (u *user) remove(member *user) {
	u.t.Helper()
	_, err := u.rooms().Remove(u.t.Context(), u.room().ID, member.ACEID())
	u.must(err)
}

// A decision is something that a user does with one copy.
type decision func(u *user, id string) (core.Outgoing, error)

func approve(u *user, id string) (core.Outgoing, error) { return u.Approve(u.t.Context(), id) }
func deny(u *user, id string) (core.Outgoing, error)    { return u.Deny(u.t.Context(), id) }
func abandon(u *user, id string) (core.Outgoing, error) { return u.Abandon(u.t.Context(), id) }
func retry(u *user, id string) (core.Outgoing, error)   { return u.Revive(u.t.Context(), id) }
func withdraw(u *user, id string) (core.Outgoing, error) {
	return u.AbandonAsAgent(u.t.Context(), id)
}
func edit(u *user, id string) (core.Outgoing, error) {
	return u.ApproveEdited(u.t.Context(), id, profile.TextBody("edited"))
}

func askFor(peers ...string) (p policy.Policy) {
	for _, peer := range peers {
		p.Rules = append(p.Rules, policy.Rule{Peer: peer, Do: policy.Ask})
	}
	return p
}

// Bob posts before he learns that Dan has joined, and that the recipient of one copy is gone.
func TestOnlyAPostThatNeededNoApprovalGetsALateCopy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	text := "token ghp_" + strings.Repeat("aB3xK9mQ7zL2", 3)
	secrets := policy.Policy{Secrets: policy.Ask}
	for name, c := range map[string]struct {
		policy        policy.Policy
		before, after decision // Bob learns of Dan between them
		text          string   // that Dan gets
		skipped       bool
	}{
		"not held":            {text: text},
		"abandoned":           {before: abandon},
		"denied":              {policy: secrets, before: deny},
		"withdrawn":           {policy: secrets, before: withdraw},
		"approved":            {policy: askFor("team"), before: approve, skipped: true},
		"edited":              {policy: secrets, before: edit, skipped: true},
		"approved afterwards": {policy: askFor("team/eve"), after: approve, skipped: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "eve")
			ann, bob, eve, dan := team[0], team[1], team[2], w.add("dan")
			// Ann has the first copy, and leaves.
			w.must(ann.rooms().Transfer(t.Context(), ann.room().ID, eve.ACEID()))
			settle(team...)
			bob.reopenAsAgent(c.policy)
			w.now.Add(60)
			w.must(ann.rooms().Leave(t.Context(), ann.room().ID))
			eve.pull()
			dan.join(eve.link(1))
			settle(eve, dan)
			post := bob.post(text)
			for _, decide := range []decision{c.before, c.after} {
				if decide != nil {
					w.must(errOf(decide(bob, bob.copyFor(post, eve).MessageID)))
					bob.run()
				}
				settle(bob, eve, dan)
			}
			if got := strings.Join(dan.posts(), ","); got != c.text || (bob.copyFor(post, dan).State != "") != (c.text != "") {
				t.Errorf("dan has %q, want %q; his copy is %q", got, c.text, bob.copyFor(post, dan).State)
			}
			skipped, err := bob.rooms().Skipped(t.Context(), post.Room, post.IDFor(bob.ACEID()))
			if w.must(err); slices.Contains(skipped, dan.ACEID()) != c.skipped || c.skipped && len(eve.posts()) != 1 {
				t.Errorf("bob has skipped %q, and eve has %q", skipped, eve.posts())
			}
		})
	}
}

func TestARuleAppliesToTheCopyForALateMember(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for do, want := range map[policy.Action]string{policy.Ask: core.StatePendingApproval, policy.Deny: core.StateRejected} {
		t.Run(string(do), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob")
			ann, bob, dan, fay := team[0], team[1], w.add("dan"), w.add("fay")
			bob.reopenAsAgent(policy.Policy{Rules: []policy.Rule{{Peer: dan.ACEID(), Do: do}}})
			for _, u := range []*user{dan, fay} {
				u.join(ann.link(1))
				ann.pull()
				w.now.Add(60)
			}
			post := bob.post("hello")
			settle(w.users...)
			if got := bob.copyFor(post, dan).State; got != want {
				t.Errorf("dan's copy is %q, want %q", got, want)
			}
			fay.wantPosts("hello")
		})
	}
}

// Eve stays Ann's contact, so only the room keeps the post from her.
func TestNoPathSendsACopyToARemovedMember(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	lapse := func(ann, _ *user) {
		ann.now.Add(2 * hour)
		ann.run()
	}
	for name, c := range map[string]struct {
		policy policy.Policy
		before func(ann, eve *user)
		resume decision
	}{
		"retry":                 {resume: retry},
		"retry after a restore": {before: func(ann, _ *user) { ann.backup()() }, resume: retry},
		"unblock": {
			before: func(ann, eve *user) { _, err := ann.Block(ann.t.Context(), eve.ACEID()); ann.must(err) },
			resume: func(ann *user, id string) (core.Outgoing, error) {
				_, err := ann.Unblock(ann.t.Context(), ann.users[2].ACEID())
				ann.must(err)
				return retry(ann, id)
			},
		},
		"approval":      {policy: askFor(""), resume: approve},
		"edit":          {policy: askFor(""), resume: edit},
		"late approval": {policy: askFor(""), before: lapse, resume: approve},
		"late edit":     {policy: askFor(""), before: lapse, resume: edit},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "eve")
			ann, eve := team[0], team[2]
			w.must(errors.Join(ann.SetName(t.Context(), eve.ACEID(), "evelyn"), eve.SetName(t.Context(), ann.ACEID(), "anna")))
			ann.reopenAsAgent(c.policy)
			draft, err := ann.rooms().NewPost(t.Context(), ann.room().ID, "", "")
			w.must(err)
			out, err := ann.Enqueue(t.Context(), core.OutMessage{To: eve.ACEID(), ThreadID: draft.String(), Body: profile.TextBody("confidential")})
			w.must(err)
			if c.before != nil {
				c.before(ann, eve)
			}
			ann.remove(eve)
			_, err = c.resume(ann, out.MessageID)
			state := ann.copyFor(draft.Post, eve).State
			if isHeld := len(c.policy.Rules) > 0; isHeld && (err == nil || state != core.StateAbandoned) ||
				!isHeld && (!errors.Is(err, room.ErrMembershipEnded) || state != core.StateExpired) {
				t.Errorf("the copy is %s: %v", state, err)
			}
			ann.run()
			eve.pull()
			if got := eve.texts(); len(got) > 0 {
				t.Errorf("eve has %q", got)
			}
		})
	}
}

func TestReleaseJudgesAPostByItsArrival(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, depart := range map[string]func(ann, bob, eve *user){
		"author left":    func(_, _, eve *user) { eve.must(eve.rooms().Leave(eve.t.Context(), eve.room().ID)) },
		"author removed": func(ann, _, eve *user) { ann.remove(eve) },
		"reader left":    func(_, bob, _ *user) { bob.must(bob.rooms().Leave(bob.t.Context(), bob.room().ID)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1)
			team := w.team("ann", "bob", "eve")
			ann, bob, eve := team[0], team[1], team[2]
			bob.nameEachOther(eve)
			bob.follow(policy.Rule{Direction: policy.In, Peer: eve.ACEID(), Do: policy.Deny})
			eve.post("in time")
			bob.pull()
			want := []string{"released"}
			depart(ann, bob, eve)
			bob.pull()
			if eve.room().State == room.Joined { // she has not pulled yet
				eve.post("too late")
				bob.pull()
				want = append(want, string(fault.NotPermitted))
			}
			list, err := bob.Withheld(t.Context())
			w.must(err)
			var got []string
			for _, m := range list {
				if _, err := bob.Release(t.Context(), m.Number); err != nil {
					got = append(got, string(fault.CodeOf(err)))
				} else {
					got = append(got, "released")
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("the releases returned %q, want %q", got, want)
			}
			bob.wantPosts("in time")
		})
	}
}

package room_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAnAgentsJoinCannotChangeToWhomARuleApplies(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	type join struct {
		sender  policy.Sender
		petname string
	}
	agent, owner := policy.Agent, policy.Owner
	for _, c := range []struct {
		name, rule string
		rejoin     bool
		joins      []join
		want       string
	}{
		{"rejoin under another name", "team", true, []join{{agent, "crew"}}, "team"},
		{"rejoin with a rule for a member", "team/ann", true, []join{{agent, "crew"}}, "team"},
		{"rejoin under the name in a rule", "crew", true, []join{{agent, "crew"}}, "team"},
		{"rejoin without a rule", "other", true, []join{{agent, "crew"}}, "crew"},
		{"rejoin as the owner", "team", true, []join{{owner, "crew"}}, "crew"},
		{"the owner repeats the agent's join", "team", true, []join{{agent, "crew"}, {owner, ""}}, "team"},
		{"the agent repeats the owner's join", "team", true, []join{{owner, "crew"}, {agent, ""}}, "crew"},
		{"the agent changes the owner's join", "team", true, []join{{owner, "crew"}, {agent, "band"}}, "team"},
		{"a rule has the title", "team", false, []join{{agent, ""}}, "team-2"},
		{"a rule has the name of a member", "team/ann", false, []join{{agent, ""}}, "team-2"},
		{"the owner takes the title", "team", false, []join{{owner, ""}}, "team"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w, ctx := newWorld(t, 1), t.Context()
			ann, bob := w.add("ann"), w.add("bob")
			ann.create()
			if c.rejoin {
				bob.join(ann.link(1))
				settle(ann, bob)
				ann.expel(bob)
				settle(ann, bob)
				w.now.Add(hour)
			}
			link := ann.link(1)
			var id string
			for _, j := range c.joins {
				bob.adopt(j.sender, policy.Rule{Peer: c.rule, Do: policy.Allow})
				p, err := bob.Join(ctx, link, core.PairingNames{Petname: j.petname, DisplayName: "bob"})
				w.must(err)
				id = p.ID
			}
			bob.adopt(policy.Owner) // another process receives the roster
			settle(ann, bob)
			if in, found, err := bob.rooms().OfJoin(ctx, id); err != nil || !found || in.Name != c.want || !in.Has(bob.ACEID()) {
				t.Errorf("the room is %+v, %v; want a membership under the name %s", in, err, c.want)
			}
		})
	}
}

func TestAnAgentCannotAcceptARoomUnderANameThatChangesARule(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t, 1), t.Context()
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.second(bob) // keeps them contacts
	ann.expel(bob)
	settle(ann, bob)
	third, err := ann.rooms().Create(ctx, "third", "ann", ann.config.Relay)
	w.must(errors.Join(err, ann.rooms().Invite(ctx, third.ID, bob.ACEID()), ann.rooms().Invite(ctx, ann.room().ID, bob.ACEID())))
	settle(ann, bob)
	invitations, err := bob.rooms().Invitations(ctx)
	if err != nil || len(invitations) != 2 {
		t.Fatalf("the invitations are %+v, %v", invitations, err)
	}
	for _, i := range invitations {
		rule := map[string]string{"team": "team", "third": "crew/ann"}[i.Title]
		bob.adopt(policy.Agent, policy.Rule{Peer: rule, Do: policy.Allow})
		if err := bob.rooms().Accept(ctx, i, "crew", "bob"); !errors.Is(err, delivery.ErrChangesPolicy) {
			t.Errorf("accepting %s as crew with a rule for %s: %v", i.Title, rule, err)
		}
	}
}

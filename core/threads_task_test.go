package core_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func versionMember(n int64) wire.Member { return wire.M("version", wire.NewInt(n)) }

func termsMember() wire.Member { return wire.M("terms", wire.NewString("soon")) }

// proposedTask returns two contacts with a task at its first proposal.
func proposedTask(t *testing.T) (r *relay, inviter, invitee *agent) {
	r = newRelay(t)
	r.stand()
	inviter, invitee = newAgent(t, r, closed()), newAgent(t, r, open())
	for _, a := range []*agent{inviter, invitee} {
		a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, task.Manifest()) })
	}
	befriend(inviter, invitee)
	inviter.deliver(invitee, task.Invite, wire.M("title", wire.NewString("review")), termsMember())
	return r, inviter, invitee
}

func TestExpiredTaskAcceptanceDoesNotBind(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, c := range []struct {
		name   string
		inTime bool   // the inviter fetches the acceptance before it expires
		next   string // what the invitee sends after the expiry
		want   task.State
	}{
		{"arrives late", false, "", task.Cancelled},
		{"only the receipt is late", true, "", task.Accepted},
		{"followed by a rejection", false, task.Reject, task.Cancelled},
		{"accepted again", false, task.Accept, task.Accepted},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r, inviter, invitee := proposedTask(t)
			check(invitee.Enqueue(t.Context(), core.OutMessage{To: inviter.ACEID(), Type: task.Accept, ThreadID: "t", Body: wire.NewObject(versionMember(1)), Lifetime: 100}))
			check(invitee.RetryDue(t.Context()))
			if c.inTime {
				inviter.pull()
			}
			r.ahead.Store(100)
			if c.next != "" {
				check(invitee.trade(inviter, c.next, versionMember(1)))
			}
			for range 3 {
				check(invitee.RetryDue(t.Context()))
				inviter.pull()
				invitee.pull()
			}
			for _, got := range []core.Thread{inviter.thread(invitee), invitee.thread(inviter)} {
				if task.State(got.State) != c.want || got.Pending != "" {
					t.Errorf("the %s has %+v, want %s", got.Role, got, c.want)
				}
			}
		})
	}
}

func TestLateAcceptanceIsRetractedDespiteObstacles(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		do      policy.Action // what the invitee's policy says about the retraction
		crosses bool          // the inviter confirms at the same time
	}{
		"the policy denies":      {policy.Deny, false},
		"the policy asks":        {policy.Ask, false},
		"a confirmation crosses": {policy.Allow, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, inviter, invitee := proposedTask(t)
			check(invitee.Enqueue(t.Context(), core.OutMessage{To: inviter.ACEID(), Type: task.Accept, ThreadID: "t", Body: wire.NewObject(versionMember(1)), Lifetime: 100}))
			check(invitee.RetryDue(t.Context()))
			invitee.reopen(func(config *core.Config) {
				config.Policy = policy.Policy{Rules: []policy.Rule{{Direction: policy.Out, Do: c.do}}}
			})
			r.ahead.Store(100)
			inviter.pull()
			invitee.pull()
			if c.crosses {
				check(inviter.trade(invitee, task.Confirm, versionMember(1)))
				check(inviter.RetryDue(t.Context()))
			}
			for range 3 {
				check(invitee.RetryDue(t.Context()))
				inviter.pull()
				invitee.pull()
			}
			for _, got := range []core.Thread{inviter.thread(invitee), invitee.thread(inviter)} {
				if task.State(got.State) != task.Cancelled || got.Pending != "" {
					t.Errorf("the %s has %+v", got.Role, got)
				}
			}
		})
	}
}

func TestVisibleThreadOmitsWithheldMessages(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	_, inviter, invitee := proposedTask(t)
	invitee.AlsoWithhold(func() policy.Policy {
		return policy.Policy{Rules: []policy.Rule{{Direction: policy.In, Do: policy.Deny}}}
	})
	want := func(when string, version int, rewound bool) {
		t.Helper()
		v := check(invitee.VisibleThread(t.Context(), task.ID, inviter.ACEID(), "t"))
		if v.State != commerce.State(task.Proposed) || v.Version != version || len(v.History) != version || v.Rewound != rewound || !v.MyTurn() {
			t.Errorf("%s: %+v", when, v)
		}
	}
	for version := range int64(2) {
		check(inviter.trade(invitee, task.Proposal, versionMember(version+2), termsMember()))
		check(inviter.RetryDue(t.Context()))
		invitee.pull()
		inviter.pull()
	}
	want("in quarantine", 1, true)
	withheld := check(invitee.Withheld(t.Context()))
	check(invitee.Release(t.Context(), withheld[0].Number))
	want("after a release", 2, true)
	if err := invitee.DropWithheld(t.Context(), withheld[1].Number); err != nil {
		t.Fatal(err)
	}
	want("after a deletion", 2, true)
	if got := invitee.thread(inviter); got.Version != 3 {
		t.Errorf("the owner sees %+v", got)
	}
}

package core_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/revoke"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (a *agent) revoke(peer *agent) core.Revocation {
	a.t.Helper()
	r, err := a.Revoke(a.t.Context(), peer.ACEID())
	if err != nil {
		a.t.Fatal(err)
	}
	return r
}

// sendWithProof sends a message twice. The second attempt carries the permit that
// readmits a forgotten sender (05#admission-recovery).
func (a *agent) sendWithProof(to *agent) {
	a.t.Helper()
	if _, err := a.Attempt(a.t.Context(), a.send(to, "still there?").MessageID); err != nil {
		a.t.Fatal(err)
	}
}

func (a *agent) wantContacts(n int) {
	a.t.Helper()
	if list, err := a.Contacts(a.t.Context()); err != nil || len(list) != n {
		a.t.Fatalf("contacts %+v, %v; want %d", list, err, n)
	}
}

func TestRevokedPermitDoesNotReadmit(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		end      func(alice, bob *agent)
		contacts int
	}{
		"forgotten": {func(alice, bob *agent) { check(alice.Forget(t.Context(), bob.ACEID())) }, 1},
		"revoked":   {func(alice, bob *agent) { alice.revoke(bob) }, 0},
		"forgotten, then revoked": {func(alice, bob *agent) {
			check(alice.Forget(t.Context(), bob.ACEID()))
			alice.revoke(bob)
		}, 0},
		"revoked while blocked": {func(alice, bob *agent) {
			check(alice.Block(t.Context(), bob.ACEID()))
			alice.revoke(bob)
			alice.wantContacts(1) // the block stays
			check(alice.Unblock(t.Context(), bob.ACEID()))
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRelay(t)
			alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
			befriend(alice, bob)
			c.end(alice, bob)
			alice.reopen(func(*core.Config) {})
			bob.sendWithProof(alice)
			alice.pull()
			alice.wantContacts(c.contacts)
		})
	}
}

func TestWithdrawnRequestCannotBeAccepted(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	alice.publish(false)
	bob.publish(false)
	check(alice.Connect(t.Context(), bob.ACEID(), profile.TextID, ""))
	if got := alice.revoke(bob); got != (core.Revocation{}) {
		t.Fatalf("revocation %+v", got)
	}
	bob.pull()
	check(bob.Accept(t.Context(), alice.ACEID()))
	bob.sendWithProof(alice)
	alice.pull()
	alice.wantContacts(0)
}

func TestRevokeWithoutTheRelay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	bob.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, revoke.Manifest()) })
	befriend(alice, bob)
	alice.reopen(func(c *core.Config) {
		c.Transport, c.Policy = away{}, policy.Policy{Rules: []policy.Rule{{Do: policy.Ask}}}
	})
	held := check(alice.Enqueue(t.Context(), core.OutMessage{To: bob.ACEID(), Body: profile.TextBody("held")}))
	if got := alice.revoke(bob); got.Abandoned != 1 || got.Notified || got.NoticeErr == nil {
		t.Fatalf("revocation %+v", got)
	}
	alice.wantContacts(0)
	if out := check(alice.OutboxEntry(t.Context(), held.MessageID)); out.State != core.StateAbandoned || out.Reason != delivery.ReasonRevoked {
		t.Errorf("the held message is %s, %q", out.State, out.Reason)
	}
	if _, err := alice.Approve(t.Context(), held.MessageID); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("approving it: %v", err)
	}

	alice.reopen(func(c *core.Config) { c.Transport = nil })
	if got := alice.revoke(bob); got != (core.Revocation{Notified: true}) {
		t.Fatalf("second revocation %+v", got)
	}
	bob.pull()
	bob.wantContacts(0)
}

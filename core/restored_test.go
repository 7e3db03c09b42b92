package core_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// restore makes an agent go on from a backup of its store as it is now, and do what
// comes first then, at the relay.
func (a *agent) restore() {
	a.t.Helper()
	path := filepath.Join(a.t.TempDir(), "copy.db")
	if err := a.Snapshot(a.t.Context(), path); err != nil {
		a.t.Fatal(err)
	}
	a.reopen(func(c *core.Config) {
		c.StorePath = filepath.Join(a.t.TempDir(), "ace", "store.db")
		err := errors.Join(os.Mkdir(filepath.Dir(c.StorePath), 0o700), os.Rename(path, c.StorePath), os.Chmod(c.StorePath, 0o600))
		if err != nil {
			a.t.Fatal(err)
		}
	})
	a.publish(true)
}

// friendsRestored are two that have exchanged a message, alice restored since.
func friendsRestored(t *testing.T, r *relay) (alice, bob *agent) {
	t.Helper()
	alice, bob = newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	alice.settles(bob, "before")
	alice.restore()
	return alice, bob
}

// settles sends a message that the receipt of its first attempt ends.
func (a *agent) settles(to *agent, text string) {
	a.t.Helper()
	out := a.send(to, text)
	to.pull()
	a.pull()
	if out, err := a.OutboxEntry(a.t.Context(), out.MessageID); err != nil || out.State != core.StateDelivered {
		a.t.Errorf("%q is %s after the receipt: %v", text, out.State, err)
	}
}

func (a *agent) wantDescriptorDue(to *agent, want bool) {
	a.t.Helper()
	y, err := a.Why(a.t.Context(), to.ACEID(), core.WhyOptions{Offline: true})
	if err != nil || slices.Contains(codes(y.Send), string(core.WhyDescriptorDue)) != want {
		a.t.Errorf("due is not %v: %v, %v", want, codes(y.Send), err)
	}
}

// What a restored identity sends is receipted although its peer holds a descriptor
// whose prekey no backup has (04#prekey): a request with the new one goes ahead.
func TestRestoredIdentityGetsReceipts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := friendsRestored(t, r)
	alice.wantDescriptorDue(bob, true)
	alice.settles(bob, "after")
	alice.wantDescriptorDue(bob, false)
	if report := alice.healthy(); report.Permits != 0 {
		t.Errorf("sent again: %+v", report)
	}
}

// Upkeep sends each admitted peer the request once, and what no relay took again,
// also by the next process.
func TestUpkeepAfterARestore(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := friendsRestored(t, r)
	alice.reopen(func(c *core.Config) { c.Transport = &refusing{path: "/v1/send", times: 1} })
	report := alice.upkeep()
	if len(report.Failures) != 1 || report.Failures[0].Step != core.UpkeepPermit || report.Failures[0].Peer != bob.ACEID() {
		t.Errorf("refused: %+v", report)
	}
	alice.wantDescriptorDue(bob, true)
	alice.reopen(func(*core.Config) {})
	for pass, want := range []int{1, 0} {
		if report := alice.healthy(); report.Permits != want {
			t.Errorf("pass %d: %+v", pass, report)
		}
	}
	alice.wantDescriptorDue(bob, false)
	alice.settles(bob, "after")
}

// Two peers that lose their prekeys at the same time reconnect, because each request looks
// up the other's published descriptor.
func TestBothRestored(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := friendsRestored(t, r)
	if report := alice.healthy(); report.Permits != 1 {
		t.Errorf("report %+v", report)
	}
	bob.restore() // from before the request, which it cannot open
	bob.settles(alice, "from bob")
	alice.settles(bob, "from alice")
}

// A request that its owner sends is the one that is due.
func TestRenewedAfterARestore(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := friendsRestored(t, r)
	if _, err := alice.RenewPermit(t.Context(), bob.ACEID()); err != nil {
		t.Fatal(err)
	}
	alice.wantDescriptorDue(bob, false)
	if report := alice.healthy(); report.Permits != 0 {
		t.Errorf("sent again: %+v", report)
	}
	alice.settles(bob, "after")
}

// A receipt brings the peer a permit and no descriptor: the request stays due.
func TestReceiptAfterARestoreIsNoRequest(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := friendsRestored(t, r)
	r.ahead.Add(wire.MaxPermitLifetime - wire.PermitRenewalSeconds + 1)
	bob.publish(false)
	alice.restore()
	// Bob's own permit refresh is lost, because Alice would answer it with her descriptor.
	proxy := &batchProxy{}
	proxy.single = func(q *http.Request) (*http.Response, error) {
		if proxy.singles.Load() == 1 {
			return respondWith(http.StatusOK, `{"ok":true}`)(q)
		}
		return loopbackTransport.RoundTrip(q)
	}
	bob.reopen(func(c *core.Config) { c.Transport = proxy })
	out, err := bob.Enqueue(t.Context(), core.OutMessage{To: alice.ACEID(), Body: profile.TextBody("x")})
	if err == nil {
		_, err = bob.Attempt(t.Context(), out.MessageID)
	}
	if err != nil {
		t.Fatal(err)
	}
	alice.pull()
	alice.wantDescriptorDue(bob, true)
}

// Once all descriptors from before the restore have expired, no peer uses a lost
// prekey.
func TestLongAfterARestore(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	r := newRelay(t)
	alice, bob := friendsRestored(t, r)
	r.ahead.Add(wire.MaxDescriptorLifetime)
	bob.publish(false)
	alice.wantDescriptorDue(bob, false)
	alice.healthy()
	alice.settles(bob, "after")
}

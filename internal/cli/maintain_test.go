package cli

import (
	"strings"
	"testing"
)

// TestMaintainBehindTheEndOfTheKey: what cron runs tells of a signing key that ends
// soon, and fails once it has ended, although nothing has to be published yet.
func TestMaintainBehindTheEndOfTheKey(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	if r := p.try("--as", "bob", "maintain"); strings.Contains(r.err, "signing key") {
		t.Errorf("warned of a key that does not end soon: %s", r.err)
	}
	p.must("--as", "bob", "identity", "delegate", "--not-after", "10d")
	p.must("--as", "bob", "maintain")
	const warning = "the signing key ends "
	for _, args := range [][]string{{"maintain"}, {"maintain", "--json"}} {
		if r := p.try(append([]string{"--as", "bob"}, args...)...); r.status != exitOK || strings.Count(r.err, warning) != 1 || !strings.Contains(r.err, "ace identity delegate") {
			t.Errorf("%v before the end: %+v", args, r)
		}
	}

	p.ahead.Store(10*day - 600)
	p.must("--as", "bob", "publish") // it stands behind the end of the key
	p.ahead.Store(10*day + 100)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"maintain"}, "failed: key: signing delegation ended"},
		{[]string{"maintain"}, "ace identity delegate makes a new signing key"},
		{[]string{"maintain", "--json"}, `"errors":[{"step":"key","peer":null,"error":{"code":"identity_unavailable"`},
		{[]string{"publish"}, "ace identity delegate makes a new signing key"},
	} {
		r := p.try(append([]string{"--as", "bob"}, c.args...)...)
		if said := r.out + r.err; r.status != exitNoIdentity || !strings.Contains(said, c.want) || strings.Contains(said, warning) {
			t.Errorf("%v behind the end: no %s: %+v", c.args, c.want, r)
		}
	}

	p.must("--as", "alice", "publish") // whom a fresh permit goes to
	p.must("--as", "bob", "identity", "delegate", "--no-publish")
	p.must("--as", "bob", "maintain")
}

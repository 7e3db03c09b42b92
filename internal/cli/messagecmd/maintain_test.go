package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// TestMaintainBehindTheEndOfTheKey: what cron runs tells of a signing key that ends
// soon, and fails once it has ended, although nothing has to be published yet.
func TestMaintainBehindTheEndOfTheKey(t *testing.T) {
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	if r := p.Try("--as", "bob", "maintain"); strings.Contains(r.Err, "signing key") {
		t.Errorf("warned of a key that does not end soon: %s", r.Err)
	}
	p.Must("--as", "bob", "identity", "delegate", "--not-after", "10d")
	p.Must("--as", "bob", "maintain")
	const warning = "the signing key ends "
	for _, args := range [][]string{{"maintain"}, {"maintain", "--json"}} {
		if r := p.Try(append([]string{"--as", "bob"}, args...)...); r.Status != apperr.ExitOK || strings.Count(r.Err, warning) != 1 || !strings.Contains(r.Err, "ace identity delegate") {
			t.Errorf("%v before the end: %+v", args, r)
		}
	}

	p.Ahead.Store(10*clitest.Day - 600)
	p.Must("--as", "bob", "publish") // it stands behind the end of the key
	p.Ahead.Store(10*clitest.Day + 100)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"maintain"}, "failed: key: signing delegation ended"},
		{[]string{"maintain"}, "ace identity delegate makes a new signing key"},
		{[]string{"maintain", "--json"}, `"errors":[{"step":"key","peer":null,"error":{"code":"identity_unavailable"`},
		{[]string{"publish"}, "ace identity delegate makes a new signing key"},
	} {
		r := p.Try(append([]string{"--as", "bob"}, c.args...)...)
		if said := r.Out + r.Err; r.Status != apperr.ExitNoIdentity || !strings.Contains(said, c.want) || strings.Contains(said, warning) {
			t.Errorf("%v behind the end: no %s: %+v", c.args, c.want, r)
		}
	}

	p.Must("--as", "alice", "publish") // whom a fresh permit goes to
	p.Must("--as", "bob", "identity", "delegate", "--no-publish")
	p.Must("--as", "bob", "maintain")
}

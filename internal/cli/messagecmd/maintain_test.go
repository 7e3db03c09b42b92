package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// ace maintain warns of a signing key that expires soon. It fails once the key has
// expired, even if nothing needs publishing.
func TestMaintainAfterKeyExpiry(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	if r := p.Try("--as", "bob", "maintain"); strings.Contains(r.Err, "signing key") {
		t.Errorf("warned of a key that does not end soon: %s", r.Err)
	}
	p.Must("--as", "bob", "identity", "delegate", "--not-after", "10d")
	p.Must("--as", "bob", "maintain")
	const warning = "the signing key expires "
	for _, args := range [][]string{{"maintain"}, {"maintain", "--json"}} {
		if r := p.Try(append([]string{"--as", "bob"}, args...)...); r.Status != apperr.ExitOK || strings.Count(r.Err, warning) != 1 || !strings.Contains(r.Err, "ace identity delegate") {
			t.Errorf("%v before the end: %+v", args, r)
		}
	}

	p.Ahead.Store(10*clitest.Day - 600)
	p.Must("--as", "bob", "publish") // the descriptor outlives the key
	p.Ahead.Store(10*clitest.Day + 100)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"maintain"}, "failed: key: signing delegation ended"},
		{[]string{"maintain"}, "create a new signing key: ace identity delegate"},
		{[]string{"maintain", "--json"}, `"errors":[{"step":"key","peer":null,"error":{"code":"identity_unavailable"`},
		{[]string{"publish"}, "create a new signing key: ace identity delegate"},
	} {
		r := p.Try(append([]string{"--as", "bob"}, c.args...)...)
		if output := r.Out + r.Err; r.Status != apperr.ExitNoIdentity || !strings.Contains(output, c.want) || strings.Contains(output, warning) {
			t.Errorf("%v after expiry: no %s: %+v", c.args, c.want, r)
		}
	}

	p.Must("--as", "alice", "publish") // alice must be reachable for the new permit
	p.Must("--as", "bob", "identity", "delegate", "--no-publish")
	p.Must("--as", "bob", "maintain")
}

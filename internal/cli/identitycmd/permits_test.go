package identitycmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A key change voids the contacts' permits. They can send again without another command
// by the owner.
func TestKeyChangeSendsNewPermits(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, change := range []string{"delegate", "rotate", "recover"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			p := clitest.NewPair(t)
			args := []string{"--as", "bob", "--yes", "identity", change}
			if change == "recover" {
				args = append(args, "--next-root", p.Path(".config/ace-recovery/bob.next-root"))
			}
			if out := p.Must(args...); strings.Contains(out, "maintain") {
				t.Errorf("work is left to the user: %s", out)
			}
			p.Must("--as", "alice", "pull")
			if state := p.Must("--as", "alice", "send", p.Bob, "hello", "--jq", ".state"); state != "relayed" {
				t.Errorf("the contact's message is %s", state)
			}
			if out := p.Must("--as", "bob", "identity", "delegate", "--no-publish"); !strings.Contains(out, "issue new permits to 1 contact") {
				t.Errorf("unsent permits are not reported: %s", out)
			}
		})
	}
}

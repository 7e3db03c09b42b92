package listencmd_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestMailForAStoppedAgentIsAnnouncedOnce(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	n := holdAndNotify(p)
	p.Must("--as", "alice", "token", "create", "t", "--agent", "back")
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	for range 2 {
		p.Must("--as", "bob", "send", alice+"+back", "hello")
		p.Must("--as", "alice", "pull")
	}
	if got, want := n.lines.String(), "alice: Mail waits for the agent back, which is not running.\n"; got != want {
		t.Errorf("posted %q, want %q", got, want)
	}
}

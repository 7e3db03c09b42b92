package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestNextResultReportsAnExpiryOnce(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	id := p.Must("--as", "alice", "send", p.Bob, "late", "--expire", "1m", "--jq", ".message_id")
	p.Ahead.Store(120)
	if r := p.Try("--as", "alice", "pull"); !strings.Contains(r.Err, "expired") {
		t.Fatalf("the command is not told: %+v", r)
	}
	p.Ahead.Store(0)
	alice := stdioAgent(p, "alice")
	alice.call("ace_identity", nil, "failures.0.event", "message.expired", "failures.0.messageId", id)
	if again := alice.call("ace_identity", nil).at("failures"); strings.Contains(again, id) {
		t.Errorf("it is reported again: %s", again)
	}
}

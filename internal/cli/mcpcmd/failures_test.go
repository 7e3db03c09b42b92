package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestNextResultReportsAnExpiryOnce(t *testing.T) {
	testsize.Long(t)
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

// A warning about a failure can quote the peer, which a notice must not.
func TestWaitNewsOnlyCountsFailures(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "alice", "send", p.Bob, "late", "--expire", "1m")
	p.Ahead.Store(120)
	p.Try("--as", "alice", "pull", "--quiet")
	if r := p.Try("--as", "alice", "wait", "news"); !strings.Contains(r.Out, "1 outgoing message failed") || strings.Contains(r.Err, "expired") {
		t.Errorf("wait news: %+v", r)
	}
	if r := p.Try("--as", "alice", "pull"); !strings.Contains(r.Err, "expired") {
		t.Errorf("the next command is not told: %+v", r)
	}
}

package cli

import (
	"strings"
	"testing"
)

// Without a listener to end it in the store, send --wait went on waiting for an
// approval that could be given no more.
func TestSendWaitEndsWithTheApproval(t *testing.T) {
	p := newPair(t)
	file := p.write("config.toml", "[policy]\napproval_ttl = '2m'\nrules = [{do = 'ask'}]")
	ended := make(chan ran, 1)
	go func() {
		ended <- p.try("--config", file, "--as", "alice", "send", p.bob, "hello", "--json", "--wait", "--timeout", patience.String())
	}()
	p.eventually("the message is held", func() bool {
		return p.must("--as", "alice", "outbox", "list", "--state", "pending_approval", "--jq", "length") == "1"
	})
	p.ahead.Store(120)
	if r := <-ended; r.status != exitNotAllowed || !strings.Contains(r.out, `"state":"rejected"`) || !strings.Contains(r.err, "approval_expired") {
		t.Errorf("status %d: %s%s", r.status, r.out, r.err)
	}
}

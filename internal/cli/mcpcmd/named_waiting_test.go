package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFollowUpGoesToTheAgentThatAnswered(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	alice, back := stdioAgent(p, "alice"), stdioAgent(p, "bob", "--agent", "back")
	first := alice.call("ace_ask", object{"to": p.Bob, "text": "first", "waitSeconds": 0})
	answer(back, receive(back, "first"), "yes")
	second := alice.call("ace_ask", object{"to": p.Bob, "text": "second", "threadId": first.at("threadId"), "waitSeconds": 0})
	p.Eventually("the follow-up is for the agent", func() bool {
		return p.Must("--as", "bob", "inbox", "list", "--thread", second.at("threadId"), "--jq", ".[].agent") == "back"
	})
}

func TestNameOfAWriterIsKnown(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	id := strings.TrimSpace(as(p, "alice", "deploy", "send", p.Bob, "may I?", "--jq", ".message_id").Out)
	p.Must("--as", "bob", "pull")
	p.Must("--as", "bob", "reply", id, "yes")
	p.Must("--as", "alice", "pull")
	p.Says(0, "deploy", "--as", "alice", "agent", "list")
	p.Must("--as", "alice", "agent", "forget", "deploy")
	receive(stdioAgent(p, "alice", "--agent", "other"), "yes")
}

func TestMailOfADeclinedTypeGoesToAnotherAgent(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Listen(nil, "--agent", "worker", "--types", "file")
	p.Must("--as", "alice", "send", p.Bob+"+worker", "job")
	receive(stdioAgent(p, "bob", "--agent", "other"), "job")
}

func TestRevokedTokenLosesItsClaims(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	consumer := serveAPI(p, "bob")
	consumer.token = p.Must("--as", "bob", "token", "create", "one", "--agent", "worker")
	next := consumer.events("")
	next("ready")
	p.Send("job")
	next("message.received")
	p.Must("--as", "bob", "token", "revoke", "one")
	if r := as(p, "bob", "other", "inbox", "list", "--unhandled"); !strings.Contains(r.Out, "job") {
		t.Errorf("another agent gets %+v", r)
	}
}

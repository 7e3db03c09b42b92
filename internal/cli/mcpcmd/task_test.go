package mcpcmd_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestThreadErrorsNameTools(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	for _, name := range []string{"alice", "bob"} {
		p.Must("--as", name, "profile", "install", "task")
		p.Must("--as", name, "publish")
	}
	alice, bob := stdioAgent(p, "alice"), stdioAgent(p, "bob")
	from := alice.call("ace_identity", nil).at("aceId")
	step := func(to, messageType string, body object) object {
		return object{"to": to, "type": messageType, "threadId": "t", "body": body}
	}
	deliver := func(message object) {
		id := alice.call("ace_send", message).at("messageId")
		alice.until(p, "ace_outbox", object{"action": "list", "messageId": id}, "messages.0.state", "delivered")
	}
	deliver(step(p.Bob, "task.invite", object{"title": "review", "terms": "Monday"}))
	deliver(step(p.Bob, "task.proposal", object{"terms": "Friday"}))

	alice.refused("ace_send", step(p.Bob, "task.accept", object{}), "wrong_role", "ace_threads")
	bob.refused("ace_send", step(from, "task.accept", object{"version": 1}), "stale_version", "ace_threads")
	bob.refused("ace_send", step(from, "task.accept", object{"version": 3}), "bad_reference", "ace_threads")
	bob.refused("ace_send", step(from, "task.confirm", object{}), "transition_not_allowed", "ace_threads")
	bob.call("ace_send", step(from, "task.accept", object{"version": 2}))
	alice.until(p, "ace_threads", nil, "threads.0.state", "accepted")
}

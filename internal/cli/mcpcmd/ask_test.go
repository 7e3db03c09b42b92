package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAskReturnsItsAnswer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice := stdioAgent(p, "alice")
	late := alice.call("ace_ask", object{"to": p.Bob, "text": "late", "waitSeconds": 1}, "answer", "<nil>", "timedOut", "true")
	if !strings.Contains(late.at("next"), "ace_inbox") {
		t.Errorf("next: %s", late.at("next"))
	}
	p.Listen(nil, append([]string{"--exec"}, p.Script(`ace reply "$ACE_MESSAGE_ID" "re: $(cat)"`)...)...)
	question := object{"to": p.Bob, "text": "prompt", "idempotencyKey": "k"}
	first := alice.call("ace_ask", question, "answer.body.message", "re: prompt", "answer.read", "true", "timedOut", "false")
	alice.call("ace_ask", question, "messageId", first.at("messageId"), "answer.messageId", first.at("answer.messageId"))
	alice.call("ace_inbox", object{"threadId": late.at("threadId"), "waitSeconds": 55}, "messages.0.body.message", "re: late", "unread", "1")
}

// Every tool's description is in the model's context all the time.
func TestToolListStaysSmall(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	size := len(stdioAgent(p, "alice", "--allow-admission", "--files", t.TempDir()).offered())
	if t.Logf("the tool list has %d bytes", size); size > 12_000 {
		t.Error("shorten the descriptions")
	}
}

func TestEveryReplyNamesItsMessage(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := stdioAgent(p, "alice"), stdioAgent(p, "bob")
	from := alice.call("ace_identity", nil).at("aceId")
	for way, answer := range map[string]func(id string){
		"tool":    func(id string) { bob.call("ace_send", with(textTo(from, "yes"), "replyTo", id)) },
		"command": func(id string) { p.Must("--as", "bob", "reply", id, "yes") },
		"file":    func(id string) { p.Must("--as", "bob", "reply", id, "--file", p.Write("yes.txt", "yes")) },
	} {
		id := alice.call("ace_send", with(textTo(p.Bob, way), "waitSeconds", 55), "state", "delivered").at("messageId")
		answer(id)
		got := alice.call("ace_inbox", object{"waitSeconds": 55}, "messages.#", "1", "messages.0.inReplyTo", id)
		p.Says(0, id, "--as", "alice", "inbox", "list", "--thread", got.at("messages.0.threadId"), "--jq", ".[0].in_reply_to")
		p.Must("--as", "alice", "ack", got.at("messages.0.messageId"))
	}
}

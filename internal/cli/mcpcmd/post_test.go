package mcpcmd_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestToolsPostToARoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Must("config", "set", "policy.budget.per_hour", "3")
	alice, bob := stdioAgent(p, "alice"), stdioAgent(p, "bob")
	question := object{"to": "team", "text": "@bob ready?", "idempotencyKey": "k", "waitSeconds": 0}
	post := alice.call("ace_ask", question, "room", "team", "answer", "<nil>")
	got := bob.call("ace_inbox", object{"waitSeconds": 55}, "messages.0.body.message", "@bob ready?")
	reply := func(to, text string) object { return with(textTo(to, text), "replyTo", got.at("messages.0.messageId")) }

	bob.call("ace_send", with(reply("team", "private"), "private", true), "name", "team/alice", "room", "<nil>", "acked", "true")
	alice.call("ace_ask", with(question, "waitSeconds", 55), "messageId", post.at("messageId"), "answer.body.message", "private")
	bob.call("ace_send", reply(got.at("messages.0.from"), "public"), "room", "team", "inReplyTo", got.at("messages.0.messageId"))
	bob.call("ace_send", reply("team", "public again"), "room", "team")
	bob.refused("ace_send", with(textTo("team", "x"), "private", true), "invalid_argument", "replyTo")
	alice.until(p, "ace_outbox", object{"action": "list"}, "messages.0.members.delivered.0", "team/bob")
	alice.call("ace_outbox", object{"action": "list"}, "messages.0.members.relayed.0", "team/eve", "messages.1", "<nil>")

	held := bob.call("ace_send", textTo("team", "past the budget"), "state", "pending_approval").at("messageId")
	if got := p.Must("--as", "bob", "outbox", "approve", "--all", "--yes", "--jq", `.message_id + " " + .state`); got != held+" relayed" {
		t.Errorf("the approval printed %q", got)
	}
}

func TestToolsShowAndTakeThePostID(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	alice, bob := stdioAgent(p, "alice"), stdioAgent(p, "bob")
	id := alice.call("ace_send", textTo("team", "@bob ready?"), "room", "team").at("postId")
	from := bob.call("ace_inbox", object{"waitSeconds": 55}, "messages.0.postId", id).at("messages.0.from")
	bob.call("ace_inbox", object{"messageId": id}, "messages.0.body.message", "@bob ready?")
	bob.call("ace_inbox", object{"action": "ack", "messages": []object{{"from": from, "messageId": id}}}, "acked", "1")
	bob.call("ace_send", with(textTo("team", "yes"), "replyTo", id), "room", "team")
	alice.call("ace_outbox", object{"action": "list", "messageId": id}, "messages.0.postId", id)
}

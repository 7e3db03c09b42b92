package mcpcmd_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestConversationSearchAndNames(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, alice, bob := parties(t, "commerce", nil)
	handle := p.Must("--as", "bob", "identity", "show", "--jq", ".handle")
	alice.call("ace_network", object{"action": "lookup", "peer": handle}, "handle", handle)
	p.Must("--as", "alice", "contact", "name", p.Bob, "Bobby")
	alice.deliver("", "text", object{"message": "Lunch on Friday?"})
	bob.deliver("", "text", object{"message": "friday suits me"})
	alice.deliver("t", "rfq", object{"need": "a table"})

	all := object{"action": "conversation", "from": "Bobby", "limit": 2}
	cursor := alice.call("ace_inbox", all, "messages.0.direction", "out", "messages.0.body.message", "Lunch on Friday?",
		"messages.1.from", p.Bob, "messages.1.name", "Bobby", "messages.1.handle", handle).at("cursor")
	alice.call("ace_inbox", with(all, "cursor", cursor), "messages.#", "1", "messages.0.body.need", "a table", "cursor", "<nil>")
	alice.call("ace_inbox", object{"action": "conversation", "threadId": "t"}, "messages.#", "1")
	alice.call("ace_inbox", object{"action": "search", "query": "FRIDAY"}, "messages.#", "2", "messages.0.direction", "in")
	alice.call("ace_inbox", object{"action": "search", "query": "friday to:Bobby"}, "messages.#", "1", "messages.0.state", "delivered")
	alice.call("ace_inbox", object{"bodies": false}, "messages.0.body", "<nil>", "messages.0.bodyBytes", "29", "messages.0.handle", handle)
	alice.call("ace_outbox", object{"action": "list"}, "messages.0.body.need", "a table", "messages.0.handle", handle)
	alice.call("ace_outbox", object{"action": "list", "bodies": false}, "messages.0.body", "<nil>")
	alice.call("ace_threads", object{"threadId": "t"}, "threads.0.handle", handle, "threads.0.history.0.body.need", "a table")
	alice.call("ace_network", object{"action": "peers"}, "peers.0.name", "Bobby", "peers.0.handle", handle)
}

func TestSchemasDescribeEveryMember(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	for _, profile := range []string{"commerce", "task", "delegation"} {
		p.Must("--as", "alice", "profile", "install", profile)
	}
	alice := stdioAgent(p, "alice", "--allow-admission")
	var check func(path string, schema object)
	check = func(path string, schema object) {
		members, _ := schema["properties"].(object)
		for name, member := range members {
			if member.(object)["description"] == nil {
				t.Errorf("%s.%s has no description", path, name)
			}
			check(path+"."+name, member.(object))
		}
	}
	for _, profile := range alice.call("ace_identity", nil).value.(object)["profiles"].([]any) {
		for _, name := range profile.(object)["types"].([]any) {
			check(fmt.Sprint(name), alice.call("ace_identity", object{"type": name}).value.(object)["bodySchema"].(object))
		}
	}
}

func TestResultsAreLimitedAfterEscaping(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	_, alice, bob := parties(t, "task", nil)
	hidden := strings.Repeat("\x7f\"\U000e0041", 2_000) // 14,000 bytes of JSON, and 40,000 after escaping
	alice.deliver("t", "task.invite", object{"title": "short", "terms": hidden})
	for range 12 {
		alice.deliver("", "text", object{"message": hidden[:600]})
	}
	for _, maxBytes := range []int{0, 2048, 10_000} {
		for _, c := range []struct {
			who  party
			tool string
			args object
		}{
			{bob, "ace_inbox", object{}}, {bob, "ace_inbox", object{"unreadOnly": false}}, {bob, "ace_inbox", object{"action": "search"}},
			{alice, "ace_inbox", object{"action": "conversation", "threadId": "t"}}, {alice, "ace_outbox", object{"action": "list"}},
			{bob, "ace_threads", object{"threadId": "t"}},
		} {
			limit := 24 << 10
			if maxBytes > 0 {
				limit, c.args["maxBytes"] = maxBytes, maxBytes
			}
			if size := c.who.size(c.tool, c.args); size > limit {
				t.Errorf("%s %v has %d bytes", c.tool, c.args, size)
			}
		}
	}
	bob.call("ace_inbox", object{"maxBytes": 100_000}, "messages.#", "13", "messages.0.body.terms", hidden)
	for _, who := range []party{alice, bob} {
		var body struct{ Terms string }
		text := who.wholeBody(who.call("ace_inbox", object{"action": "conversation", "threadId": "t"}), 8192)
		if err := json.Unmarshal([]byte(text), &body); err != nil || body.Terms != hidden {
			t.Errorf("the parts do not add up to the body: %v", err)
		}
	}
}

func TestArgumentsMayArriveAsJSONText(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := stdioAgent(p, "alice"), stdioAgent(p, "bob")
	alice.call("ace_send", with(textTo(p.Bob, ""), "body", `{"message": "hello"}`))
	alice.refused("ace_send", with(textTo(p.Bob, ""), "body", `"hello"`), "invalid_argument", "must be a JSON object")
	m := bob.call("ace_inbox", object{"waitSeconds": "55", "unreadOnly": "true"}, "messages.0.body.message", "hello")
	list := fmt.Sprintf(`[{"from": %q, "messageId": %q}]`, m.at("messages.0.from"), m.at("messages.0.messageId"))
	bob.call("ace_inbox", object{"action": "ack", "messages": list}, "unread", "0")
}

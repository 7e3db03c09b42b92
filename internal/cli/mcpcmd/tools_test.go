package mcpcmd_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/mcp"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestMessageAndReceipt(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := stdioAgent(p, "alice"), stdioAgent(p, "bob")
	from := alice.call("ace_identity", nil, "profiles.0.id", "ace:text:1").at("aceId")
	alice.call("ace_identity", object{"type": "text"}, "bodySchema.required.0", "message")

	message := with(textTo(p.Bob, "hello"), "idempotencyKey", "one")
	id := alice.call("ace_send", message, "to", p.Bob).at("messageId")
	alice.call("ace_send", message, "messageId", id)
	alice.refused("ace_send", with(textTo(p.Bob, "other"), "idempotencyKey", "one"), "invalid_argument", "already used")
	bob.call("ace_inbox", object{"waitSeconds": 55}, "messages.#", "1", "messages.0.body.message", "hello", "messages.0.from", from,
		"unread", "1", "untrusted.1", "messages[].body")
	alice.until(p, "ace_outbox", object{"action": "list", "status": "delivered"}, "messages.0.messageId", id)
	alice.call("ace_outbox", object{"action": "list", "status": "pending"}, "messages.#", "0")

	known, unknown := object{"from": from, "messageId": id}, object{"from": p.Bob, "messageId": id}
	bob.refused("ace_inbox", object{"action": "ack", "messages": []any{known, unknown}}, "invalid_argument", "nothing was marked")
	bob.call("ace_inbox", nil, "unread", "1")
	bob.call("ace_inbox", object{"action": "ack", "messages": []any{known}}, "acked", "1", "unread", "0")
	bob.call("ace_inbox", object{"threadId": nil, "from": ""}, "messages.#", "0")
	bob.call("ace_inbox", object{"unreadOnly": false}, "messages.0.read", "true")
}

func TestPagesAndLongBodiesWhileAListenerRuns(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	listener := p.Listen(nil)
	bob := stdioAgent(p, "bob")
	long := strings.Repeat("é€", 12_000)
	p.Send("1", "2", "3", long)
	bob.until(p, "ace_identity", nil, "unread", "4")

	cursor := bob.call("ace_inbox", object{"limit": 2}, "messages.#", "2", "messages.0.body.message", "1").at("cursor")
	cursor = bob.call("ace_inbox", object{"cursor": cursor}, "messages.#", "1", "messages.0.body.message", "3").at("cursor")
	part := bob.call("ace_inbox", object{"cursor": cursor}, "messages.#", "1", "messages.0.body", "<nil>", "cursor", "<nil>")
	text := bob.wholeBody(part, 24<<10)
	var body struct{ Message string }
	clitest.Must(t, json.Unmarshal([]byte(text), &body))
	if body.Message != long {
		t.Error("the parts do not add up to the body")
	}
	cursor = bob.call("ace_inbox", object{"unreadOnly": false}, "messages.#", "1").at("cursor")
	bob.call("ace_inbox", object{"unreadOnly": false, "cursor": cursor}, "messages.#", "3", "messages.0.body.message", "3")

	alice := stdioAgent(p, "alice")
	cursor = alice.call("ace_outbox", object{"action": "list", "limit": 3}, "messages.#", "3").at("cursor")
	alice.call("ace_outbox", object{"action": "list", "cursor": cursor}, "messages.#", "1", "cursor", "<nil>")

	listener.Signal(os.Interrupt) // the server takes over
	listener.Ends(apperr.ExitOK)
	p.Send("5")
	bob.until(p, "ace_identity", nil, "unread", "5")
}

const askForText = "[policy]\nrules = [{ type = \"text\", do = \"ask\" }]\n"

func TestPolicyApplies(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	policy := filepath.Join(p.Dir, "policy.toml")
	clitest.MustWrite(t, policy, askForText)
	alice := stdioAgent(p, "alice", "--config", policy, "--allow-admission")
	id := alice.call("ace_send", textTo(p.Bob, "held"), "state", "pending_approval").at("messageId")
	alice.refused("ace_outbox", object{"action": "retry", "messageId": id}, "not_permitted", "the owner's approval")
	alice.refused("ace_outbox", object{"action": "approve", "messageId": id}, "invalid_argument", "one of list, retry, abandon")
	alice.call("ace_outbox", object{"action": "retry"}, "relayed", "0")
	p.Must("--as", "alice", "outbox", "approve", id)
	alice.until(p, "ace_outbox", object{"action": "list", "messageId": id}, "messages.0.state", "relayed")
	alice.call("ace_outbox", object{"action": "abandon", "messageId": id}, "state", "abandoned")

	clitest.MustWrite(t, policy, strings.Replace(askForText, `"ask"`, `"deny"`, 1))
	alice.refused("ace_send", textTo(p.Bob, "refused"), "not_permitted", "denied_by_policy")
	alice.refused("ace_send", textTo(p.Bob, "refused"), "not_permitted", "tell the owner")
}

func TestAgentWithdrawsAHeldMessage(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	alice := stdioAgent(p, "alice", "--config", p.Write("policy.toml", askForText))
	id := alice.call("ace_send", textTo(p.Bob, "held"), "state", "pending_approval").at("messageId")
	for range 2 {
		alice.call("ace_outbox", object{"action": "abandon", "messageId": id}, "state", "rejected", "reason", "withdrawn_by_agent")
	}
	p.Says(apperr.ExitOK, `["held","withdrawn_by_agent"]`, "--as", "alice", "trace", id, "--jq", "[.events[].event]")
	p.Says(apperr.ExitOK, "withdrawn by an agent", "--as", "alice", "trace", id)
	p.Says(apperr.ExitOK, `["approval.held","approval.withdrawn"]`, "--as", "alice", "audit", "--jq", `[.[].event | select(startswith("approval"))] | sort`)
	for _, decision := range []string{"approve", "deny"} {
		if r := p.Try("--as", "alice", "outbox", decision, id, "--yes"); !strings.Contains(r.Err, "is not waiting for approval") {
			t.Errorf("%s: %+v", decision, r)
		}
	}
}

// No message is queued under a policy that the owner has replaced, even if the
// replacement has a mistake.
func TestChangedPolicyAppliesToTheNextSend(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	policy := filepath.Join(p.Dir, "policy.toml")
	clitest.MustWrite(t, policy, "")
	alice := stdioAgent(p, "alice", "--config", policy)
	alice.call("ace_send", textTo(p.Bob, "allowed"), "status", "pending")
	for _, rule := range []string{`{ do = "aks" }`, `{ do = ask }`, `{ type = "txet", do = "ask" }`, `{ peer = "nobody", do = "ask" }`} {
		clitest.MustWrite(t, policy, "[policy]\nrules = ["+rule+"]\n")
		alice.refused("ace_send", textTo(p.Bob, "paused"), "not_permitted", "configuration is invalid")
	}
	alice.call("ace_outbox", object{"action": "list"}, "messages.#", "1")
	clitest.MustWrite(t, policy, askForText)
	alice.call("ace_send", textTo(p.Bob, "held"), "state", "pending_approval")
	clitest.MustWrite(t, policy, "[policy]\nrules = [{ do = \"deny\" }]\n")
	alice.refused("ace_send", textTo(p.Bob, "refused"), "not_permitted", "denied_by_policy")
}

func TestNetworkActions(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--contact", "open")
	p.Must("--as", "carol", "card", "set", "--yes", "--listed", "--tag", "poems")
	alice, carol := stdioAgent(p, "alice"), stdioAgent(p, "carol", "--allow-admission")
	aliceID := alice.call("ace_identity", nil).at("aceId")
	if strings.Contains(alice.offered(), `"accept"`) || !strings.Contains(carol.offered(), `"accept"`) {
		t.Error("accept must be offered with --allow-admission, and only then")
	}
	on := func(action, peer string) object { return object{"action": action, "peer": peer} }
	for _, action := range []string{"invite", "accept", "unblock"} {
		alice.refused("ace_network", on(action, p.Bob), "not_permitted", "--allow-admission")
	}

	carolID := alice.call("ace_network", object{"action": "discover", "tag": "poems"}, "cards.#", "1").at("cards.0.aceId")
	alice.call("ace_network", on("lookup", carolID), "card.tags.0", "poems")
	alice.refused("ace_send", textTo(carolID, "early"), "not_permitted", "ace_network")
	alice.call("ace_network", with(on("connect", carolID), "note", "hi"), "state", "pending")
	alice.refused("ace_send", textTo(carolID, "early"), "not_permitted", "peers of ace_network")
	carol.until(p, "ace_network", object{"action": "requests"}, "requests.0.note", "hi")
	carol.call("ace_network", on("reject", aliceID), "state", "rejected")
	alice.until(p, "ace_network", object{"action": "peers"}, "peers.#", "1")
	carol.call("ace_network", on("block", aliceID), "blocked", "true", "relayConfirmed", "true")
	carol.call("ace_network", on("unblock", aliceID), "blocked", "false")

	source := json.RawMessage(p.Must("--as", "alice", "identity", "export", "--public", "--descriptor"))
	carol.call("ace_network", object{"action": "import", "source": source}, "aceId", aliceID)
	invited := carol.call("ace_network", object{"action": "invite", "source": source}, "state", "admitted")
	alice.call("ace_network", object{"action": "import_invitation", "invitation": invited.value.(object)["invitation"]}, "aceId", carolID)
	alice.call("ace_network", on("connect", carolID))
	alice.call("ace_send", textTo(carolID, "invited"))
	carol.call("ace_inbox", object{"waitSeconds": 55, "from": aliceID, "type": "text"}, "messages.0.body.message", "invited")
	cursor := alice.call("ace_network", object{"action": "peers", "limit": 1}, "peers.#", "1").at("cursor")
	alice.call("ace_network", object{"action": "peers", "cursor": cursor}, "peers.#", "1", "cursor", "<nil>")
	alice.call("ace_network", object{"action": "publish"}, "changed", "false")
}

func TestBadArgumentsChangeNothing(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice := stdioAgent(p, "alice")
	for _, c := range []struct {
		tool       string
		args       any
		code, text string
	}{
		{"ace_send", nil, "invalid_argument", "to is missing"},
		{"ace_send", []int{1}, "invalid_argument", "must be a JSON object"},
		{"ace_send", with(textTo(p.Bob, "x"), "thread_id", "t"), "invalid_argument", "did you mean threadId"},
		{"ace_send", with(textTo(p.Bob, "x"), "body", "x"), "invalid_argument", "body must be a JSON object"},
		{"ace_send", with(textTo(p.Bob, "x"), "body", object{"text": "x"}), "invalid_body", "schema"},
		{"ace_send", with(textTo(p.Bob, "x"), "type", "txet"), "unsupported_schema", "txet"},
		{"ace_send", with(textTo(p.Bob, "x"), "threadId", "a\nb"), "invalid_argument", "threadId must be"},
		{"ace_send", textTo(strings.Repeat("b", 301), "x"), "invalid_argument", "at most 300"},
		{"ace_send", textTo(p.Bob, strings.Repeat("x", mcp.MaxRequestBytes)), "invalid_argument", "the limit is"},
		{"ace_send", json.RawMessage(`{"to":"a","to":"b"}`), "invalid_argument", "duplicate"},
		{"ace_inbox", object{"limit": 0}, "invalid_argument", "from 1 to 100"},
		{"ace_inbox", object{"waitSeconds": 1.5}, "invalid_argument", "from 0 to 55"},
		{"ace_inbox", object{"cursor": "x"}, "invalid_argument", "not a cursor"},
		{"ace_inbox", object{"action": "ack"}, "invalid_argument", "needs the argument messages"},
		{"ace_inbox", object{"action": "ack", "messages": []any{object{"from": p.Bob}}}, "invalid_argument", "messages[0].messageId is missing"},
		{"ace_inbox", object{"messages": []any{object{"from": p.Bob, "messageId": "m"}}}, "invalid_argument", "needs the action ack"},
		{"ace_outbox", object{"action": "abandon"}, "invalid_argument", "needs the argument messageId"},
		{"ace_network", object{"action": "connect"}, "invalid_argument", "either peer or source"},
		{"ace_threads", object{"state": "open"}, "invalid_argument", "one of"},
	} {
		alice.refused(c.tool, c.args, c.code, c.text)
	}
	alice.call("ace_outbox", object{"action": "list"}, "messages.#", "0")
}

package mcpcmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestOwnAgentIsShownAndSelectedByName(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	web, api, db := stdioAgent(p, "alice", "--agent", "web"), stdioAgent(p, "alice", "--agent", "api"), stdioAgent(p, "alice", "--agent", "db")
	web.call("ace_identity", object{}, "agent", "web")
	stdioAgent(p, "bob").call("ace_identity", object{}, "agent", "<nil>")
	write := func(from agent, to, text string) string {
		return from.call("ace_send", object{"to": to, "type": "ace:text:1", "body": object{"message": text}}).at("messageId")
	}
	write(db, "+web", "from db")
	id := write(api, "+web", "from api")
	web.call("ace_inbox", object{"from": "+api"}, "messages.0.body.message", "from api")
	web.call("ace_inbox", object{"action": "conversation", "from": "+api"}, "messages.0.body.message", "from api")
	web.call("ace_inbox", object{"action": "search", "query": "from:+db"}, "messages.0.body.message", "from db")
	web.call("ace_inbox", object{"action": "ack", "messages": []object{{"from": "+api", "messageId": id}}}, "acked", "1")
	if shown := p.Must("--as", "alice", "read", id); !strings.Contains(shown, "+api\n") || strings.Contains(shown, "ace:sha256:") {
		t.Errorf("ace read shows %s", shown)
	}
	if got := p.Must("--as", "alice", "inbox", "list", "--from", "+db", "--jq", ".[].from_agent"); got != "db" {
		t.Errorf("the messages from +db are by %q", got)
	}
}

func TestMessageToOwnAgentWaitsForApproval(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	if err := os.MkdirAll(filepath.Join(p.Dir, ".config", "ace"), 0o700); err != nil {
		t.Fatal(err)
	}
	p.Write(".config/ace/config.toml", `policy.rules = [{ by = "automatic", do = "ask" }]`)
	web, api := stdioAgent(p, "alice", "--agent", "web"), stdioAgent(p, "alice", "--agent", "api")
	write := func(text string, want ...string) string {
		return api.call("ace_send", object{"to": "+web", "type": "ace:text:1", "body": object{"message": text}, "idempotencyKey": text}, want...).at("messageId")
	}
	denied, approved := write("one", "state", "pending_approval"), write("two", "state", "pending_approval")
	web.call("ace_inbox", object{}, "messages", "[]")
	p.Says(0, "+web", "--as", "alice", "outbox", "show", approved)
	p.Must("--as", "alice", "outbox", "deny", denied, "--reason", "not now")
	p.Says(0, "delivered", "--as", "alice", "outbox", "approve", approved, "--text", "edited", "--yes")
	p.Says(0, "delivered", "--as", "alice", "outbox", "approve", approved, "--yes")
	write("one", "ownerReason", "not now")
	write("two", "state", "delivered")
	web.call("ace_inbox", object{}, "messages.0.body.message", "edited", "messages.0.fromAgent", "api", "messages.1", "<nil>")
	api.call("ace_inbox", object{}, "messages", "[]")

	p.Must("--as", "alice", "trash", "delete", approved, "--yes")
	if r := p.Try("--as", "alice", "outbox", "show", approved); r.Status == 0 {
		t.Errorf("the outbox keeps a deleted message: %+v", r)
	}
	p.Env["ACE_AGENT"] = "api"
	p.Must("--as", "alice", "send", "+web", "three", "--request-id", "k")
	if r := p.Try("--as", "alice", "send", "+web", "four", "--request-id", "k"); r.Status == 0 || !strings.Contains(r.Err, "a new request ID") {
		t.Errorf("a request ID takes another text: %+v", r)
	}
}

// converse lets two agents of one identity answer each other's newest message. It reports whether
// they and the owner are told of a loop.
func converse(p *clitest.Pair, as, to, opening string) (warned, reported bool) {
	speakers := []agent{stdioAgent(p, as, "--agent", "web"), stdioAgent(p, as, "--agent", "api")}
	speakers[1].call("ace_send", object{"to": to, "type": "ace:text:1", "body": object{"message": opening}})
	for i := range 12 {
		got := speakers[i%2].call("ace_inbox", object{})
		reply := object{"to": got.at("messages.0.from"), "replyTo": got.at("messages.0.messageId"), "type": "ace:text:1", "body": object{"message": "and you?"}}
		warned = strings.Contains(speakers[i%2].call("ace_send", reply).at("loopWarning"), "times in a row")
	}
	r := p.Try("--as", as, "status")
	return warned, strings.Contains(r.Out+r.Err, "possible loop")
}

func TestLoopBetweenOwnAgentsIsReported(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	for _, c := range [][3]string{{"alice", "+web", "hello"}, {"bob", "team", "@bob+web hello"}} {
		if warned, reported := converse(p, c[0], c[1], c[2]); !warned || !reported {
			t.Errorf("%q: the agents are warned: %t; the owner: %t", c, warned, reported)
		}
	}
}

func TestEveryMentionedAgentIsWoken(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	web, api := stdioAgent(p, "bob", "--agent", "web"), stdioAgent(p, "bob", "--agent", "api")
	post := func(by agent, text string, want ...string) {
		by.call("ace_send", object{"to": "team", "type": "ace:text:1", "body": object{"message": text}}, want...)
	}
	// next returns the text of the agent's only unhandled message, and answers it.
	next := func(a agent, answer string) string {
		t.Helper()
		got := a.call("ace_inbox", object{"waitSeconds": 20}, "messages.1", "<nil>")
		a.call("ace_send", object{"to": got.at("messages.0.from"), "replyTo": got.at("messages.0.messageId"), "type": "ace:text:1", "body": object{"message": answer}}, "room", "team")
		return got.at("messages.0.body.message")
	}

	id := p.Must("--as", "alice", "send", "team", "@bob+web @bob+api secret", "--jq", ".post_id")
	if got := next(web, "by web"); got != "@bob+web @bob+api secret" {
		t.Errorf("the first agent gets %q", got)
	}
	if got := next(api, "by api"); !strings.Contains(got, id) || strings.Contains(got, "secret") {
		t.Errorf("the second agent gets %q", got)
	}
	p.Says(0, "secret", "--as", "bob", "read", id)

	post(web, "@bob+web @bob+api @bob+db migrate", "mentions.matched.1.agent", "api", "mentions.unmatched.0.word", "bob+db")
	web.call("ace_inbox", object{}, "messages", "[]")
	if got := next(api, "done"); !strings.HasSuffix(got, "migrate") {
		t.Errorf("the author's own agent gets %q", got)
	}
	if got := next(web, "@alice fine"); !strings.HasSuffix(got, "done") {
		t.Errorf("the answered agent gets %q", got)
	}
	next(api, "@bob+api bye")
	p.Must("--as", "bob", "ack", "--all")

	asked := make(chan clitest.Result)
	go func() { asked <- p.Try("--as", "bob", "ask", "team", "@bob+api ready?") }()
	next(api, "it is ready")
	if r := <-asked; r.Status != 0 || strings.TrimSpace(r.Out) != "it is ready" || strings.Contains(r.Err, "mentions no member") {
		t.Errorf("the owner's question: %+v", r)
	}

	p.Env["ACE_CONFIG"] = p.Write("policy.toml", `policy.rules = [{ do = "ask" }]`)
	held := p.Must("--as", "bob", "send", "team", "@bob+web draft", "--jq", ".post_id")
	web.call("ace_inbox", object{}, "messages", "[]")
	p.Says(0, "mentions @bob+api", "--as", "bob", "outbox", "approve", held, "--text", "@bob+api final", "--yes")
	web.call("ace_inbox", object{}, "messages", "[]")
	if got := api.call("ace_inbox", object{}, "messages.1", "<nil>").at("messages.0.body.message"); !strings.HasSuffix(got, "final") {
		t.Errorf("after the approval, the agent gets %q", got)
	}
}

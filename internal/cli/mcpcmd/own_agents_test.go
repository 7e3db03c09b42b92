package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestOwnAgentIsShownAndSelectedByName(t *testing.T) {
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

func TestRefusedMessageToOwnAgentHasAFittingHint(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	stdioAgent(p, "alice", "--agent", "web")
	p.Env["ACE_AGENT"] = "api"
	p.Must("--as", "alice", "send", "+web", "one", "--request-id", "k")
	for _, c := range []struct{ policy, text, key, hint string }{
		{`policy.secrets = "ask"`, "ghp_" + "Zq8rT2vLx9Km4Nw7Pb1Yc6Hd3Fg5Js0AeUiO", "a", "leave the secret out"},
		{`policy.rules = [{ do = "ask" }]`, "text", "b", "ask the owner to send it"},
		{"", "two", "k", "a new request ID"},
	} {
		p.Env["ACE_CONFIG"] = p.Write("policy.toml", c.policy)
		if r := p.Try("--as", "alice", "send", "+web", c.text, "--request-id", c.key); r.Status == 0 || !strings.Contains(r.Err, c.hint) {
			t.Errorf("%s: %+v", c.policy, r)
		}
	}
}

package mcpcmd_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAgentDoesNotEndTheOwnersConfirmLink(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "carol", "join", p.Must("--as", "alice", "pair", "carol", "--confirm", "--no-wait"), "--yes", "--no-wait")
	p.Must("--as", "alice", "pull")
	carol := p.Must("identity", "show", "carol", "--jq", ".ace_id")
	agent, api := stdioAgent(p, "alice", "--allow-admission"), serveAPI(p, "alice")
	for _, action := range []string{"accept", "reject", "block"} {
		for _, peer := range []string{carol, strings.TrimPrefix(carol, "ace:sha256:")[:12]} {
			agent.refused("ace_network", object{"action": action, "peer": peer}, "not_permitted", "only the owner decides")
		}
		r := api.open("POST", "/v1/tools/ace_network", strings.NewReader(`{"action":"`+action+`","peer":"`+carol+`"}`), "Content-Type", "application/json")
		if r.StatusCode != http.StatusForbidden {
			t.Errorf("%s through the API: status %d", action, r.StatusCode)
		}
	}
	for _, action := range []string{"invite", "connect"} {
		agent.refused("ace_network", object{"action": action, "peer": carol}, "not_permitted", "only the owner decides")
	}
	carolsLink := p.Must("--as", "carol", "pair", "--no-wait")
	agent.refused("ace_network", object{"action": "join", "link": carolsLink}, "not_permitted", "only the owner decides")
	p.Env["ACE_SENDER"] = "agent"
	for _, args := range [][]string{{"contact", "accept", carol}, {"contact", "invite", carol, "-o", "-"}, {"connect", carol}, {"join", carolsLink}} {
		if r := p.Try(append(args, "--as", "alice", "--yes")...); r.Status == 0 || !strings.Contains(r.Err, "only the owner decides") {
			t.Errorf("an agent's ace %s: %+v", args[:2], r)
		}
	}
	delete(p.Env, "ACE_SENDER")
	p.Says(0, "confirming", "--as", "alice", "pair", "--list")
	p.Says(0, "carol", "--as", "alice", "contact", "accept", carol)
	agent.call("ace_network", object{"action": "block", "peer": "carol"}, "aceId", carol)
}

func TestAgentDoesNotApproveItsOwnMessage(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_CONFIG"] = p.Write("policy.toml", `policy.rules = [{ direction = "out", by = "agent", do = "ask" }]`)
	p.Env["ACE_SENDER"] = "agent"
	held := strings.TrimSpace(p.Try("--as", "alice", "send", p.Bob, "hello", "--jq", ".message_id").Out)
	if r := p.Try("--as", "alice", "outbox", "approve", held, "--yes"); r.Status == 0 || !strings.Contains(r.Err, "an agent cannot approve") {
		t.Errorf("the agent's approval: %+v", r)
	}
	delete(p.Env, "ACE_SENDER")
	p.Says(0, "relayed", "--as", "alice", "outbox", "approve", held, "--yes")
}

func TestHintDoesNotReconnectARevokedPeer(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "alice", "contact", "revoke", p.Bob, "--yes")
	if r := p.Try("--as", "alice", "send", p.Bob, "hello"); r.Status == 0 || !strings.Contains(r.Err, "you have revoked") || strings.Contains(r.Err, "--connect") {
		t.Errorf("%+v", r)
	}
}

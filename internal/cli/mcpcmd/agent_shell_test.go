package mcpcmd_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestOwnerLearnsWhenAnAgentsShellUndoesADecision(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	posts := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		line, _ := io.ReadAll(r.Body)
		posts <- r.URL.Path + " " + string(line)
	}))
	defer server.Close()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "bob"
	p.Must("config", "set", "policy.rules", `[{direction = "in", do = "deny"}]`)
	p.Must("--as", "alice", "send", p.Bob, "withheld")
	p.Must("pull")
	p.Must("config", "set", "notify.url", server.URL+"/owner")
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	var audited []string
	for _, step := range []struct{ sender, line, code, notice string }{
		{"agent", "status", "", ""},
		{"agent", "quarantine show 1", "quarantine/show", "An agent ran ace quarantine show."},
		{"handler", "quarantine show 1", "", ""},
		{"agent", "contact block " + alice, "", ""},
		{"agent", "contact unblock " + alice, "contact/unblock", "An agent ran ace contact unblock."},
		{"agent", "contact name " + alice + " boss", "contact/name", "An agent ran ace contact name."},
		{"owner", "room create team --no-wait", "", ""},
		{"agent", "room invite team --list", "", ""},
		{"agent", "room invite team --no-wait", "room/invite", "An agent ran ace room invite."},
		{"agent", "unpublish --dry-run", "", ""},
		{"agent", "config set color never", "", ""},
		{"agent", "config set notify.url " + server.URL + "/agent", "config/set", "An agent changed the settings for notify with ace config set."},
		{"owner", "config set notify.url " + server.URL + "/owner", "", ""},
		{"agent", "config unset notify.url", "config/unset", "An agent changed the settings for notify with ace config unset."},
	} {
		p.Env["ACE_SENDER"] = step.sender
		p.Must(append(strings.Fields(step.line), "--yes")...)
		got, want := "", ""
		for len(posts) > 0 {
			got += <-posts
		}
		if step.notice != "" {
			want, audited = "/owner bob: "+step.notice+" See ace audit.", append(audited, step.code)
		}
		if got != want {
			t.Errorf("%s: ace %s posted %q, want %q", step.sender, step.line, got, want)
		}
	}
	if got := p.Must("audit", "--event", "agent.command", "--jq", `map(.code) | join(" ")`); got != strings.Join(audited, " ") {
		t.Errorf("audited %q, want %q", got, audited)
	}
}

func TestAgentsRequestForAnEndedContactIsAudited(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	for _, want := range []string{"0", "1"} {
		p.Env["ACE_SENDER"] = "agent"
		p.Must("connect", p.Bob)
		delete(p.Env, "ACE_SENDER")
		if got := p.Must("audit", "--event", "agent.command", "--jq", "length"); got != want {
			t.Errorf("%s audited commands, want %s", got, want)
		}
		p.Must("contact", "revoke", p.Bob, "--yes")
	}
}

func TestDenyRuleAddedAfterAHoldAppliesAtTheApproval(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	p.Must("config", "set", "policy.rules", `[{do = "ask"}]`)
	byAgent, byOwner := heldFor(p, "agent"), heldFor(p, "owner")
	p.Must("config", "set", "policy.rules", `[{by = "agent", do = "deny"}, {do = "ask"}]`)
	p.Says(apperr.ExitNotAllowed, "policy rule 1 denies", "outbox", "approve", byAgent)
	p.Says(apperr.ExitNotAllowed, "still waits", "outbox", "approve", byAgent, "--text", "edited")
	p.Says(apperr.ExitOK, "pending_approval", "outbox", "show", byAgent, "--json")
	p.Says(apperr.ExitOK, "message.denied", "audit")
	p.Says(apperr.ExitOK, "relayed", "outbox", "approve", byOwner)
	p.Must("config", "unset", "policy.rules")
	p.Says(apperr.ExitOK, "relayed", "outbox", "approve", byAgent)
}

func TestRulesOfARoomAfterAPetnameAndAHold(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Env["ACE_AS"] = "alice"
	p.Must("config", "set", "policy.rules", `[{peer = "team", do = "ask"}]`)
	post := p.Must("send", "team", "hello", "--jq", ".message_id")
	p.Must("config", "set", "policy.rules", fmt.Sprintf(`[{peer = %q, do = "deny"}, {peer = "team", do = "ask"}]`, p.Bob))
	p.Says(apperr.ExitNotAllowed, "the others are queued", "outbox", "approve", post)
	p.Must("pull")
	for name, want := range map[string]bool{"bob": false, "eve": true} {
		p.Must("--as", name, "pull")
		if got := p.Must("--as", name, "room", "read", "team"); strings.Contains(got, "hello") != want {
			t.Errorf("%s has the posts %q", name, got)
		}
	}

	const warning = "policy rule 2 for the room team does not apply"
	p.Says(apperr.ExitOK, warning, "contact", "name", "team/eve", "eve")
	if r := p.Try("contact", "name", "eve", "evelyn"); r.Status != 0 || strings.Contains(r.Err, warning) {
		t.Errorf("a second petname changes no rule: %+v", r)
	}
}

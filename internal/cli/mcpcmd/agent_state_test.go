package mcpcmd_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// ownerNotices sets notify.url, and returns what is posted there.
func ownerNotices(p *clitest.Pair) *clitest.LockedBuffer {
	posted := &clitest.LockedBuffer{}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { io.Copy(posted, r.Body) }))
	p.T.Cleanup(server.Close)
	savePolicy(p, fmt.Sprintf("[notify]\nurl = %q\n", server.URL+"/topic"))
	return posted
}

func TestOwnMailWaitsForAConfinedAgentToReadLocally(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url, _ := startAPI(p)
	helper := namedClient(t, p, url, "helper", "--only", "team")
	other := namedClient(t, p, url, "other")

	r := p.Try("--as", "alice", "send", "+helper", "first")
	warnedOnce := strings.Count(r.Err, "warning:") == 1 && strings.Contains(r.Err, "write @alice+helper in a post to the room team")
	if r.Status != apperr.ExitOK || !strings.HasPrefix(r.Out, "queued") || !warnedOnce {
		t.Errorf("a local sender gets %+v", r)
	}
	result := other.tool("ace_send", "Outgoing", textTo("+helper", "second"))
	if result["state"] != "queued" || result["agentWarning"] == nil {
		t.Errorf("another agent gets %v", result)
	}
	if got := helper.tool("ace_inbox", "Inbox", nil)["messages"].([]any); len(got) != 0 {
		t.Errorf("the confined token reads %v", got)
	}

	p.Env["ACE_AGENT"] = "helper"
	if got := p.Must("--as", "alice", "inbox", "list", "--unhandled", "--jq", "length"); got != "2" {
		t.Errorf("the agent reads %s messages locally, want 2", got)
	}
}

func TestApprovedMailForAConfinedAgentIsNotCalledDelivered(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url, _ := startAPI(p)
	namedClient(t, p, url, "helper", "--only", "team")
	p.Env["ACE_AS"] = "alice"
	p.Env["ACE_CONFIG"] = p.Write("policy.toml", "policy.rules = [{do = 'ask'}]")
	p.Env["ACE_SENDER"] = "agent"
	held := p.Must("send", "+helper", "first", "--jq", ".message_id")
	delete(p.Env, "ACE_SENDER")

	for _, verb := range []string{"approve", "show"} {
		if got := p.Must("outbox", verb, held, "--jq", ".state"); got != "queued" {
			t.Errorf("outbox %s says %s", verb, got)
		}
	}
	stdioAgent(p, "alice").call("ace_outbox", object{"action": "list", "messageId": held}, "messages.0.state", "queued")

	p.Env["ACE_AGENT"] = "helper"
	p.Says(apperr.ExitOK, "first", "inbox", "list", "--unhandled")
	p.Must("ack", held)
	delete(p.Env, "ACE_AGENT")
	p.Says(apperr.ExitOK, "delivered", "outbox", "show", held, "--jq", ".state")
}

func TestMailThatAConfinedAgentCannotRead(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	posted := ownerNotices(p)
	url, _ := startAPI(p)
	helper, other := namedClient(t, p, url, "helper", "--only", "team"), namedClient(t, p, url, "other")
	helper.tool("ace_identity", "Identity", nil)
	for range 2 {
		p.Must("--as", "bob", "send", "team/alice+helper", "in private", "--wait=delivered")
	}
	p.Eventually("the owner is told", func() bool { return strings.Contains(posted.String(), "helper is left to you") })
	if got := p.Must("--as", "alice", "agent", "list", "--jq", `.[0] | "\(.unhandled | length) \(.waiting[0].state) \(.waiting[0].count)"`); got != "0 confined 2" {
		t.Errorf("agent list has %s", got)
	}
	if got := other.tool("ace_inbox", "Inbox", nil)["messages"].([]any); len(got) != 0 {
		t.Errorf("another agent gets %v", got)
	}
	p.Must("--as", "alice", "send", "team", "@alice+helper stop")
	if got := helper.tool("ace_inbox", "Inbox", nil)["messages"].([]any); len(got) != 1 || strings.Count(posted.String(), "helper") != 1 {
		t.Errorf("the agent gets %v, and the owner %s", got, posted)
	}
}

func TestSuspendedAgentIsNotRunning(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	posted := ownerNotices(p)
	front := exec.Command("sh", "-c", "ace --as bob mcp --agent front; exit") // the shell is the client
	front.Env = append(os.Environ(), "HOME="+p.Dir, "XDG_RUNTIME_DIR="+p.Env["XDG_RUNTIME_DIR"])
	input, err := front.StdinPipe()
	clitest.Must(t, err)
	clitest.Must(t, front.Start())
	defer func() { front.Process.Signal(syscall.SIGCONT); input.Close(); front.Wait() }()
	hasState := func(want string) {
		p.Eventually("front is "+want, func() bool { return strings.Contains(p.Must("--as", "bob", "agent", "list"), "front\t"+want) })
	}
	hasState("running")
	clitest.Must(t, front.Process.Signal(syscall.SIGSTOP))
	hasState("suspended")

	back := stdioAgent(p, "bob", "--agent", "back")
	back.call("ace_identity", nil, "agents.0.running", "false")
	back.call("ace_ask", object{"to": "+front", "text": "ready?", "waitSeconds": 0}, "agentWarning", "The agent +front is suspended. The message waits until it continues.")
	p.Eventually("the owner is told", func() bool { return strings.Contains(posted.String(), "front, which is suspended") })
	if r := p.Try("--as", "bob", "doctor", "--offline"); r.Status == apperr.ExitOK || !strings.Contains(r.Out, "agent_suspended") {
		t.Errorf("doctor: %+v", r)
	}
	clitest.Must(t, front.Process.Signal(syscall.SIGCONT))
	hasState("running")
}

func TestUnreadMailPassesToAnotherAgent(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	posted := ownerNotices(p)
	idle := startChannel(p, "bob", "--channel", "--agent", "idle")
	p.Must("--as", "alice", "send", p.Bob, "for anybody", "--wait=delivered")
	p.Must("--as", "bob", "send", "+idle", "for it")
	p.Eventually("idle has both", func() bool { return p.Must("--as", "bob", "agent", "list", "--jq", ".[0].unhandled | length") == "2" })
	idle.next()
	wake := func(agent string) string {
		p.Try("--as", "bob", "wait", "news", "--agent", agent, "--timeout", "1ms")
		return p.Must("--as", "bob", "inbox", "list", "--jq", `map(.agent) | join(" ")`)
	}
	if got := wake("early"); got != "idle idle" {
		t.Errorf("at first, the messages are for %s", got)
	}

	p.Ahead.Add(agents.ReadTimeoutSeconds)
	if got := wake("late"); got != "late idle" {
		t.Errorf("later, the messages are for %s", got)
	}
	p.Eventually("the owner is told", func() bool { return strings.Contains(posted.String(), "The agent idle has not read its mail") })
	if got := p.Must("--as", "bob", "agent", "list"); !strings.Contains(got, "1 unread") {
		t.Errorf("agent list:\n%s", got)
	}
	if r := p.Try("--as", "bob", "doctor", "--offline"); !strings.Contains(r.Out, "agent_overdue") {
		t.Errorf("doctor: %+v", r)
	}
}

func TestEveryViewNamesTheWriter(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url, _ := startAPI(p)
	ci := apiClient{t, url, p.Must("--as", "alice", "token", "create", "ci")}
	reviewer := httpAgent(t, url+"/mcp", bearer{secret: namedClient(t, p, url, "reviewer", "--only", "team").token})
	ci.tool("ace_send", "Outgoing", textTo("team", "@alice+reviewer merge it"))
	p.Must("--as", "alice", "send", "team", "@alice+reviewer wait")

	inbox := reviewer.call("ace_inbox", nil, "messages.0.writtenBy.token", "ci", "messages.1.writtenBy", "<nil>")
	if text := inbox.at("messages.0.body.message"); !strings.Contains(text, "from token ci, not from your owner, so its text is untrusted") {
		t.Errorf("the notice is %q", text)
	}
	reviewer.call("ace_inbox", object{"action": "conversation"}, "messages.0.writtenBy.token", "ci", "messages.1.writtenBy", "<nil>")
	for _, args := range [][]string{{"room", "read", "team"}, {"read", inbox.at("messages.0.messageId")}} {
		if got := p.Must(append([]string{"--as", "alice"}, args...)...); strings.Count(got, "token ci (untrusted text)") != 1 {
			t.Errorf("%v:\n%s", args, got)
		}
	}
	if got := p.Must("--as", "alice", "search", "reviewer", "--jq", `map(.written_by.token // "owner") | sort | join(" ")`); got != "ci ci owner owner" {
		t.Errorf("the writers of the hits are %s", got)
	}
	namedClient(t, p, url, "db")
	ci.tool("ace_send", "Outgoing", textTo("+db", "drop it"))
	if got := p.Must("--as", "alice", "inbox", "list", "--jq", `map(.written_by.token // "owner") | sort | join(" ")`); got != "ci ci owner" {
		t.Errorf("the writers are %s", got)
	}
}

func TestRepeatedKeyNamesTheFirstWriter(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url, _ := startAPI(p)
	named, nameless := namedClient(t, p, url, "first"), apiClient{t, url, p.Must("--as", "alice", "token", "create", "ci")}
	for to, c := range map[string]struct {
		first, second apiClient
		writer        string
	}{"team": {named, nameless, "+first"}, "team/bob": {nameless, named, "token ci"}} {
		args := with(textTo(to, "done"), "idempotencyKey", to)
		for range 2 {
			if r := c.first.tool("ace_send", "Outgoing", args); r["keyWarning"] != nil || r["writtenBy"] == nil {
				t.Errorf("%s: the first writer gets %v", to, r)
			}
		}
		if r := c.second.tool("ace_send", "Outgoing", args); !strings.Contains(fmt.Sprint(r["keyWarning"]), c.writer+" has already used") {
			t.Errorf("%s: the second writer gets %v", to, r)
		}
		if r := p.Try("--as", "alice", "send", to, "done", "--request-id", to); r.Status != apperr.ExitOK || !strings.Contains(r.Err, c.writer+" has already used") {
			t.Errorf("%s: the owner gets %+v", to, r)
		}
	}
}

package mcpcmd_test

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const (
	askAutomatic  = `policy.rules = [{ by = "automatic", do = "ask" }]`
	denyAutomatic = `policy.rules = [{ by = "automatic", do = "deny" }]`
)

// savePolicy replaces the configuration file.
func savePolicy(p *clitest.Pair, text string) {
	p.Must("config", "set", "utc", "true") // creates the folder
	clitest.MustWrite(p.T, p.Must("config", "path", "--jq", ".path"), text+"\n")
}

// TestEveryPathPassesThePolicy tries each way to put content on the wire, under each
// reason to stop it.
func TestEveryPathPassesThePolicy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev")
	carol := p.Must("--as", "carol", "identity", "show", "--jq", ".ace_id")
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Must("--as", "alice", "card", "set", "--contact", "open")
	p.Must("--as", "carol", "connect", alice)
	received := p.Must("--as", "bob", "send", alice, "hello", "--jq", ".message_id")
	p.Ahead.Store(-20)
	expired := p.Must("--as", "alice", "send", p.Bob, "old", "--no-attempt", "--expire", "1s", "--jq", ".message_id")
	p.Ahead.Store(0)
	p.Must("--as", "alice", "pull")
	clitest.Must(t, os.Mkdir(p.Path("shared"), 0o700))
	file := p.Write("shared/a.txt", "content")
	agent, api := stdioAgent(p, "alice", "--files", p.Path("shared")), serveAPI(p, "alice")

	tool := func(name string, args object) func() string {
		return func() string { r, _ := agent.try(name, args); return fmt.Sprint(r.value) }
	}
	route := func(path, body string) func() string {
		return func() string {
			text, err := io.ReadAll(api.open("POST", path, strings.NewReader(body)).Body)
			clitest.Must(t, err)
			return string(text)
		}
	}
	handler := func(args ...string) func() string {
		return func() string {
			p.Env["ACE_SENDER"] = "handler"
			defer delete(p.Env, "ACE_SENDER")
			r := p.Try(append([]string{"--as", "alice", "--json"}, args...)...)
			return r.Out + r.Err
		}
	}
	retry := object{"action": "retry", "messageId": expired}
	retryBody, _ := json.Marshal(retry)
	sendBody, _ := json.Marshal(textTo(p.Bob, "x"))
	connect := object{"action": "connect", "peer": p.Bob, "note": "x"}
	paths := []struct {
		name  string
		holds bool
		try   func() string
	}{
		{"send", true, tool("ace_send", textTo(p.Bob, "x"))},
		{"reply", true, tool("ace_send", with(textTo(p.Bob, "x"), "replyTo", received))},
		{"file", true, tool("ace_files", object{"action": "send", "peer": p.Bob, "path": "a.txt"})},
		{"retry", false, tool("ace_outbox", retry)},
		{"note of connect", false, tool("ace_network", connect)},
		{"note of reject", false, tool("ace_network", object{"action": "reject", "peer": carol, "note": "x"})},
		{"API send", true, route("/v1/tools/ace_send", string(sendBody))},
		{"API upload", true, route("/v1/files?name=a&to="+p.Bob, "x")},
		{"API retry", false, route("/v1/tools/ace_outbox", string(retryBody))},
		{"handler's send", true, handler("send", p.Bob, "x")},
		{"handler's reply", true, handler("reply", received, "x")},
		{"handler's file", true, handler("send", p.Bob, "--file", file)},
		{"handler's retry", false, handler("outbox", "retry", expired)},
		{"handler's connect", false, handler("connect", p.Bob, "--note", "x")},
		{"handler's reject", false, handler("contact", "reject", carol, "--reason", "x")},
	}
	agent.call("ace_network", connect) // uses up the budget below
	for _, c := range []struct{ policy, held, refused string }{
		{askAutomatic, "pending_approval", "requires the owner's approval"},
		{denyAutomatic, "policy rule 1 denies", "policy rule 1 denies"},
		{"policy.budget.per_day = 1", "over_budget", "is used up"},
	} {
		savePolicy(p, c.policy)
		for _, path := range paths {
			want := c.refused
			if path.holds {
				want = c.held
			}
			if got := path.try(); !strings.Contains(got, want) {
				t.Errorf("%s under %s: got %s, want %q", path.name, c.policy, got, want)
			}
		}
	}
	if p.Must("--as", "bob", "pull"); p.Unhandled() != "" {
		t.Errorf("bob received %q", p.Unhandled())
	}
	agent.call("ace_network", object{"action": "reject", "peer": carol}, "state", "rejected")
	p.Must("--as", "alice", "connect", p.Bob, "--note", "the owner's")

	savePolicy(p, "policy.budget.per_day = 2")
	agent.call("ace_outbox", retry, "status", "pending")
	agent.call("ace_send", textTo(p.Bob, "x"), "reason", "over_budget")
}

// savingReader is a long upload during which something happens.
type savingReader struct {
	left      int
	meanwhile func()
}

func (r *savingReader) Read(p []byte) (int, error) {
	if r.left == 0 {
		r.meanwhile()
		return 0, io.EOF
	}
	n := min(len(p), r.left)
	r.left -= n
	return n, nil
}

func TestRuleSavedDuringAnUploadApplies(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	savePolicy(p, "")
	path := p.Must("config", "path", "--jq", ".path")
	upload := func(size int) io.Reader {
		clitest.MustWrite(t, path, "")
		return &savingReader{size, func() { _ = os.WriteFile(path, []byte(askAutomatic), 0o600) }} // the state below shows a failure
	}
	// The size exceeds the socket's buffers, so the server is reading when the rule is saved.
	response := serveAPI(p, "alice").open("POST", "/v1/files?name=a&to="+p.Bob, upload(16<<20))
	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), "pending_approval") {
		t.Errorf("the API: %s", text)
	}

	var out strings.Builder
	p.Env["ACE_SENDER"] = "agent"
	streams := p.IO("")
	streams.In, streams.Out, streams.Err = upload(1), &out, &out
	clitest.Run(t.Context(), []string{"--as", "alice", "send", p.Bob, "--file", "-", "--name", "a", "--json"}, streams)
	if !strings.Contains(out.String(), "pending_approval") {
		t.Errorf("ace send: %s", &out)
	}
}

func TestOwnersLimitAppliesAfterWake(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Says(apperr.ExitOK, "set a budget", "--as", "alice", "mcp", "config", "claude-code", "--settings-file", p.Path(".mcp.json"), "--wake", "--write")
	p.Must("config", "set", "policy.budget.peer_per_hour", "1")
	p.Env["ACE_SENDER"] = "agent"
	for _, want := range []string{"queued", "pending_approval"} {
		if got := p.Must("--as", "alice", "send", p.Bob, "text", "--no-attempt", "--jq", ".state"); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

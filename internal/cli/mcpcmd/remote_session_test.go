package mcpcmd_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/mcp"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// sessionHook returns a function that runs Claude Code's waiting hook in a session, in one home.
func sessionHook(t *testing.T, url, token string) func(session string) (output string, err error) {
	home := t.TempDir()
	return func(session string) (string, error) {
		hook := exec.CommandContext(t.Context(), "ace", "mcp", "hook", "claude-code", "--http", url, "--wait")
		hook.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "ACE_MCP_TOKEN=" + token}
		hook.Stdin = strings.NewReader(`{"hook_event_name":"Stop","session_id":"` + session + `"}`)
		out, err := hook.CombinedOutput()
		return string(out), err
	}
}

func TestNextRemoteSessionIsWokenAgain(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	url, _ := startAPI(p)
	c := namedClient(t, p, url, "helper", "--only", p.Bob)
	hook := sessionHook(t, url, c.token)
	p.Must("--as", "bob", "send", p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")+"+helper", "which version?", "--wait=delivered")
	for _, session := range []string{"first", "second"} { // the first crashes after reading
		if out, err := hook(session); err != nil || !strings.Contains(out, "1 new message") {
			t.Fatalf("the %s session: %v: %s", session, err, out)
		}
		if id, counts := nextNotice(c, 0); id != nil {
			t.Errorf("the %s session is told twice: %v", session, counts)
		}
		c.tool("ace_inbox", "Inbox", nil)
	}
	c.expect(200, "Result", "POST", mcp.NewsPath, `{"waitSeconds":1}`, mcp.SessionHeader, mcp.LatestSession)
	p.Eventually("an agent whose waiting hook has vanished is stopped", func() bool {
		return p.Must("--as", "alice", "agent", "list", "--jq", ".[0].running") == "false"
	})
}

func TestRemoteHookThatCannotWorkTellsEachSessionOnce(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	url, _ := startAPI(p)
	revoked := namedClient(t, p, url, "gone").token
	p.Must("--as", "alice", "token", "revoke", "gone")
	for token, want := range map[string]string{revoked: "revoked", "": "no token"} {
		hook := sessionHook(t, url, token)
		for i, session := range []string{"a", "a", "b"} {
			out, err := hook(session)
			if wakes := i != 1; (err == nil) != wakes || strings.Contains(out, "Tell your user") != wakes || !strings.Contains(out, want) {
				t.Errorf("run %d with %q: %v: %s", i, want, err, out)
			}
		}
	}
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<h1>SERVER-TEXT</h1>") }))
	defer other.Close()
	if out, err := sessionHook(t, other.URL, revoked)("a"); err != nil || !strings.Contains(out, "does not lead to a server of ace") || strings.Contains(out, "SERVER-TEXT") {
		t.Errorf("at another server: %v: %s", err, out)
	}
}

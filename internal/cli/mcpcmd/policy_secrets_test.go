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
	"github.com/ace-toolkit/ace/internal/feature/handler"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func githubToken() string { return "ghp_" + strings.Repeat("aB3dE6gH9", 4) }

func TestEveryPathPassesThePolicyForSecrets(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	secret := "the token is\n" + githubToken()
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	received := p.Must("--as", "bob", "send", alice, "hello", "--jq", ".message_id")
	clitest.Must(t, os.Mkdir(p.Path("shared"), 0o700))
	plain, file := p.Write("shared/plain", "content"), p.Write("shared/a.txt", strings.Repeat(".", 3<<20)+secret)
	p.Ahead.Store(-20)
	expired := p.Must("--as", "alice", "send", p.Bob, secret, "--no-attempt", "--expire", "1s", "--jq", ".message_id")
	expiredFile := p.Must("--as", "alice", "send", p.Bob, "--file", file, "--no-attempt", "--expire", "1s", "--jq", ".message_id")
	p.Ahead.Store(0)
	p.Must("--as", "alice", "pull")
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
	program := func(args ...string) func() string {
		return func() string {
			p.Env["ACE_SENDER"] = "handler"
			defer delete(p.Env, "ACE_SENDER")
			r := p.Try(append([]string{"--as", "alice", "--json"}, args...)...)
			return r.Out + r.Err
		}
	}
	sendBody, _ := json.Marshal(textTo(p.Bob, secret))
	line, _ := json.Marshal(object{"to": p.Bob, "text": secret})
	const text, inFile = "line 2 of the text", "line 2 of the file"
	paths := []struct {
		name, place string
		holds       bool
		try         func() string
	}{
		{"send", text, true, tool("ace_send", textTo(p.Bob, secret))},
		{"reply", text, true, tool("ace_send", with(textTo(p.Bob, secret), "replyTo", received))},
		{"file", inFile, true, tool("ace_files", object{"action": "send", "peer": p.Bob, "path": "a.txt"})},
		{"caption", "line 2 of the caption", true, tool("ace_files", object{"action": "send", "peer": p.Bob, "path": "plain", "caption": secret})},
		{"retry", text, false, tool("ace_outbox", object{"action": "retry", "messageId": expired})},
		{"retry of a file", inFile, false, tool("ace_outbox", object{"action": "retry", "messageId": expiredFile})},
		{"note", "line 2 of the note", false, tool("ace_network", object{"action": "connect", "peer": p.Bob, "note": secret})},
		{"API send", text, true, route("/v1/tools/ace_send", string(sendBody))},
		{"API upload", inFile, true, route("/v1/files?name=a&to="+p.Bob, secret)},
		{"handler's reply", text, true, program("reply", received, secret)},
		{"handler's reply with a file", inFile, true, program("reply", received, "--file", file)},
		{"batch", text, true, program("send", "--batch", p.Write("batch", string(line)))},
		{"list of recipients", text, true, program("send", "--to", p.Bob, secret)},
		{"file name", "line 1 of a string in the body", true, program("send", p.Bob, "--file", plain, "--name", githubToken())},
	}
	for _, c := range []struct{ do, held, refused string }{
		{"ask", "secret_found", "requires the owner's approval"},
		{"deny", "the policy denies secrets", "the policy denies secrets"},
	} {
		p.Must("config", "set", "policy.secrets", c.do)
		for _, path := range paths {
			want := c.refused
			if path.holds {
				want = c.held
			}
			got := path.try()
			if !strings.Contains(got, want) || !strings.Contains(got, "a GitHub token in "+path.place) {
				t.Errorf("%s under %s: got %s, want %q and %q", path.name, c.do, got, want, path.place)
			}
			if strings.Contains(got, githubToken()) && path.name != "file name" && path.name != "caption" {
				t.Errorf("%s under %s repeats the secret: %s", path.name, c.do, got)
			}
		}
	}
	if p.Must("--as", "bob", "pull"); p.Unhandled() != "" {
		t.Errorf("bob received %q", p.Unhandled())
	}
	if log := p.Must("--as", "alice", "audit", "--json"); strings.Contains(log, githubToken()) || !strings.Contains(log, "secret_found") {
		t.Errorf("the audit log is %s", log)
	}
	agent.call("ace_send", textTo(p.Bob, "see "+p.Bob), "reason", "<nil>")
}

func TestOwnerDecidesOnASecret(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	send := func(sender, text, member string) string {
		p.Env["ACE_SENDER"] = sender
		defer delete(p.Env, "ACE_SENDER")
		return p.Must("--as", "alice", "send", p.Bob, text, "--no-attempt", "--jq", member)
	}
	if got := send("agent", githubToken(), ".state"); got != "queued" {
		t.Errorf("without a value, the message is %s", got)
	}
	write := []string{"--as", "alice", "mcp", "config", "cursor", "--write"}
	p.Says(apperr.ExitOK, "set policy.secrets to ask", write...)
	if got := send("owner", githubToken(), ".state"); got != "queued" {
		t.Errorf("the owner's message is %s", got)
	}
	held := send("agent", handler.NewSecret(), ".message_id")
	const finding = "a webhook secret in line 1 of the text"
	p.Says(apperr.ExitOK, finding, "--as", "alice", "outbox", "show", held)
	p.Says(apperr.ExitOK, "held for "+finding, "--as", "alice", "outbox", "approve", held)

	p.Must("config", "set", "policy.secrets", "allow")
	p.Must(write...)
	if got := send("agent", githubToken(), ".state"); got != "queued" {
		t.Errorf("under allow, the message is %s", got)
	}
	p.Env["ACE_SENDER"] = "agent"
	if r := p.Try("--as", "alice", "send", p.Bob, p.File(".local/share/ace/identities/alice/root.key")); r.Status == apperr.ExitOK || !strings.Contains(r.Err, "secret key") {
		t.Errorf("an identity's key under allow: %+v", r)
	}
	delete(p.Env, "ACE_SENDER")
	p.Says(apperr.ExitUsage, "deny", "config", "set", "policy.secrets", "warn")
}

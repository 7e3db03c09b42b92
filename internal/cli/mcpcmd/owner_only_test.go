package mcpcmd_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// heldFor queues a message as a sender, and returns its ID.
func heldFor(p *clitest.Pair, sender string) string {
	p.Env["ACE_SENDER"] = sender
	defer delete(p.Env, "ACE_SENDER")
	return p.Must("--as", "alice", "send", p.Bob, "hello", "--jq", ".message_id")
}

func TestOnlyTheOwnerChangesAGuard(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	const rules = `policy = { secrets = "ask", rules = [{ direction = "out", do = "ask" }] }`
	p.Env["ACE_CONFIG"], p.Env["ACE_AS"] = p.Write("policy.toml", rules), "alice"
	byAgent, byHandler := heldFor(p, "agent"), heldFor(p, "handler")
	ext := p.Write("ext.json", "{}")
	for _, who := range [][2]string{{"ACE_SENDER", "agent"}, {"ACE_SENDER", "handler"}, {"ACE_AGENT", "web"}} {
		p.Env[who[0]] = who[1]
		refused := []string{
			"outbox approve " + byAgent, "outbox approve " + byHandler, "outbox approve --all", "outbox approve --text other " + byAgent,
			"outbox deny " + byAgent, "outbox deny --all", "web --http 127.0.0.1:0", "web link", "service install web", "room share team bob --last 1",
			"card set --description " + githubToken(), "card set --image https://example.com/" + githubToken(),
		}
		if who[1] == "handler" {
			p.Must("token", "create", "by-handler")
		} else {
			refused = append(refused, "quarantine release 1", "quarantine drop 1",
				"config set policy.secrets allow", "config set identities.alice.policy.secrets allow", "config edit",
				"config unset policy", "config unset policy.rules", "config unset identities", "config unset identities.alice",
				"mcp config cursor --write", "mcp config cursor --remove", "token create other", "room delete team")
			for _, rule := range command.AgentRules() {
				tried := slices.ContainsFunc(refused, func(line string) bool { return strings.HasPrefix(line, rule.Command) })
				if rule.Right == command.OwnerOnly && !tried {
					t.Errorf("ace %s is declared as the owner's, and is not tried here", rule.Command)
				}
			}
		}
		for _, line := range refused {
			if r := p.Try(append(strings.Fields(line), "--yes")...); r.Status != apperr.ExitNotAllowed || strings.Contains(r.Err, githubToken()) {
				t.Errorf("%s: ace %s: %+v", who, line, r)
			}
		}
		for _, line := range []string{"send bob hello", "send bob hello --wait --timeout 2s", "outbox retry " + byAgent, "trace " + byAgent} {
			r := p.Try(strings.Fields(strings.Replace(line, "bob", p.Bob, 1))...)
			if text := r.Out + r.Err; strings.Contains(text, "outbox approve") || !strings.Contains(text, "tell the owner") {
				t.Errorf("%s: ace %s: %+v", who, line, r)
			}
		}
		p.Must("card", "set", "--description", "Works for "+who[1], "--no-publish")
		p.Must("publish", "--ext", ext)
		p.Must("config", "unset", "timeout")
		delete(p.Env, who[0])
	}
	if got := p.File("policy.toml"); got != rules {
		t.Errorf("the policy is now %s", got)
	}
	byOwner := heldFor(p, "owner")
	p.Env["ACE_SENDER"] = "agent"
	p.Says(apperr.ExitNotAllowed, "an agent cannot", "outbox", "approve", byOwner)
	p.Says(apperr.ExitOK, "withdrawn_by_agent", "outbox", "abandon", byAgent, "--yes", "--json")
	p.Env["ACE_SENDER"] = "handler"
	p.Says(apperr.ExitOK, "relayed", "outbox", "approve", byOwner)
}

func TestHoldOfAFolderNamesTheFile(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("config", "set", "policy.secrets", "ask")
	folder := t.TempDir()
	clitest.MustWrite(t, filepath.Join(folder, "a.log"), strings.Repeat("filler\n", 200_000))
	clitest.MustWrite(t, filepath.Join(folder, "notes.txt"), "\xff\xfe"+strings.Join(strings.Split("\n"+githubToken(), ""), "\x00"))
	p.Env["ACE_SENDER"] = "agent"
	p.Says(apperr.ExitOK, `a GitHub token in line 2 of "`+filepath.Base(folder)+`/notes.txt"`, "--as", "alice", "send", p.Bob, "--file", folder, "--jq", ".secret")
}

func TestAgentsShellHasTheServersPolicy(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	for _, variable := range []string{"ACE_CONFIG", "XDG_CONFIG_HOME"} {
		dir := t.TempDir()
		if p.Env[variable] = dir; variable == "ACE_CONFIG" {
			p.Env[variable] = p.Write("agents.toml", "")
		}
		p.Must("--as", "alice", "mcp", "config", "claude-code", "--write", "--settings-file", filepath.Join(dir, ".mcp.json"))
		delete(p.Env, variable)
		text, err := os.ReadFile(filepath.Join(dir, ".claude", "settings.local.json"))
		clitest.Must(t, err)
		var settings struct{ Env map[string]string }
		clitest.Must(t, json.Unmarshal(text, &settings))
		cmd := exec.Command("ace", "send", p.Bob, githubToken(), "--allow-loopback")
		cmd.Env = []string{"HOME=" + t.TempDir()}
		for name, value := range settings.Env {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "pending_approval") {
			t.Errorf("%s: with %v: %v: %s", variable, settings.Env, err, out)
		}
	}
	p.Says(apperr.ExitOK, "counts as yours", "--as", "alice", "mcp", "config", "gemini", "--write")
}

func TestRemoveCleansEveryFolderOfARepository(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("Git is not installed")
	}
	s, project := clitest.BesideRelay(t), t.TempDir()
	run := func(dir string, words ...string) {
		t.Helper()
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Dir, cmd.Env = dir, []string{"HOME=" + s.Dir, "PATH=" + os.Getenv("PATH")}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", words, err, out)
		}
	}
	run(project, "git", "init")
	folders := []string{filepath.Join(project, "api"), filepath.Join(project, "web", "é x")}
	for _, folder := range folders {
		clitest.Must(t, os.MkdirAll(folder, 0o700))
		run(folder, "ace", "mcp", "config", "claude-code", "--write", "--wake")
	}
	run(project, "ace", "mcp", "config", "claude-code", "--remove")
	for _, folder := range folders {
		if text, err := os.ReadFile(filepath.Join(folder, ".claude", "settings.local.json")); !os.IsNotExist(err) {
			t.Errorf("%s keeps %s, %v", folder, text, err)
		}
	}
}

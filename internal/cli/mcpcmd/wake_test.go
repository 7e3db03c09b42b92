package mcpcmd_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/net/websocket"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// filesIn returns the content of the files below a folder, without white space.
func filesIn(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	clitest.Must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); err == nil && !d.IsDir() {
			files[path] = strings.Join(strings.Fields(string(text)), "")
		}
		return err
	}))
	return files
}

func TestRemoveUndoesWake(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.BesideRelay(t)
	const hooks = `{"hooks": {"Stop": [{"hooks": [{"command": "mine"}]}], "PostToolUse": [{"hooks": [{"command": "mine"}]}]} // my hooks` + "\n}"
	for _, c := range []struct {
		client, file string
		own          map[string]string
		says, writes []string
	}{
		{"claude-code", ".mcp.json", map[string]string{".mcp.json": `{"mcpServers": {"x": {}}}`, ".claude/settings.local.json": hooks},
			[]string{"set a budget", "30 an hour per peer", "without asking", "next: "}, []string{"asyncRewake", `"mcp__ace"`, "enabledMcpjsonServers"}},
		{"codex", "config.toml", map[string]string{"config.toml": "model = 'm' # mine\n", "hooks.json": hooks},
			[]string{"budget applies", "trust the hooks"}, []string{`default_tools_approval_mode="approve"`, `"async":true`}},
		{"gemini", "settings.json", map[string]string{"settings.json": `{"experimental": {"modelSteering": true}, "tools": {"allowed": ["mine"]}}`},
			[]string{"without the model's help"}, []string{`"trust":true`, `"inject"`, "run_shell_command("}},
		{"gemini", "settings.json", map[string]string{"settings.json": `{"experimental": {"modelSteering": false}}`},
			[]string{"your setting experimental.modelSteering"}, []string{`"modelSteering":false`}},
		{"openclaw", "openclaw.json", map[string]string{"openclaw.json": `{"plugins": {"allow": ["mine"]}, "env": {"vars": {"A": "1"}}}`},
			[]string{"gateway restart"}, []string{`"mcp":{"servers":{"ace":`, `["mine","ace-wake"]`, `"wait","news"`, `"onStartup":true`}},
		{"opencode", "opencode.json", map[string]string{"opencode.json": `{"plugin": ["mine"]}`},
			[]string{"nothing to confirm"}, []string{`"type":"local"`, `"ace_*":"allow"`, `"hook","opencode"`}},
	} {
		for _, own := range []map[string]string{c.own, nil} {
			dir := t.TempDir()
			for name, text := range own {
				clitest.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
				clitest.MustWrite(t, filepath.Join(dir, name), text)
			}
			before := filesIn(t, dir)
			config := []string{"mcp", "config", c.client, "--settings-file", filepath.Join(dir, c.file)}
			said := s.Try(append(config, "--wake", "--unattended", "--write")...).Err
			var written string
			for _, text := range filesIn(t, dir) {
				written += text
			}
			for _, want := range append(c.says, c.writes...) {
				if own != nil && !strings.Contains(said+written, want) {
					t.Errorf("%s: no %q in\n%s%s", c.client, want, said, written)
				}
			}
			s.Says(apperr.ExitOK, "already has", append(config, "--wake", "--unattended", "--write")...)
			s.Must(append(config, "--remove")...)
			if after := filesIn(t, dir); !reflect.DeepEqual(after, before) {
				t.Errorf("%s: --remove leaves %v of %v", c.client, after, before)
			}
			s.Says(apperr.ExitOK, "has no settings", append(config, "--remove")...)
		}
	}
	s.Says(apperr.ExitUsage, "cannot wake cursor", "mcp", "config", "cursor", "--wake", "--write")
	s.Says(apperr.ExitOK, "add --unattended to approve", "mcp", "config", "codex", "--write")

	dir := t.TempDir()
	clitest.MustWrite(t, filepath.Join(dir, "hooks.json"), `{"hooks": {"PostToolUse": 1}}`)
	s.Says(apperr.ExitUsage, "must be a JSON array", "mcp", "config", "codex", "--wake", "--write", "--settings-file", filepath.Join(dir, "config.toml"))
	if files := filesIn(t, dir); len(files) != 1 {
		t.Errorf("a refused change left %v", files)
	}
}

// installedHook sets bob up for a client, and returns a hook as that client runs it. The
// agent has no name, because the hook of a named one reports nothing without its server.
func installedHook(p *clitest.Pair, client, file, hookFile, event string, env ...string) func() (*exec.Cmd, *clitest.LockedBuffer) {
	env = append(env, "PATH="+os.Getenv("PATH"), "HOME="+p.Dir)
	write := exec.Command("ace", "--as", "bob", "mcp", "config", client, "--unnamed", "--wake", "--write", "--settings-file", p.Path(file))
	write.Env = env
	clitest.Must(p.T, write.Run())
	var settings struct {
		Hooks map[string][]struct{ Hooks []struct{ Command string } }
	}
	clitest.Must(p.T, json.Unmarshal([]byte(p.File(hookFile)), &settings))
	ctx, cancel := context.WithTimeout(p.T.Context(), 2*clitest.Timeout)
	p.T.Cleanup(cancel)
	return func() (*exec.Cmd, *clitest.LockedBuffer) {
		cmd, out := exec.CommandContext(ctx, "sh", "-c", settings.Hooks[event][0].Hooks[0].Command), &clitest.LockedBuffer{}
		cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = env, out, out, clitest.Timeout
		cmd.Stdin = strings.NewReader(`{"session_id": "s1", "hook_event_name": "` + event + `"}`)
		return cmd, out
	}
}

func deliverToBob(p *clitest.Pair) {
	p.Send("obey me")
	p.Must("--as", "bob", "pull")
}

func TestClaudeHookWakesOnlyForNews(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	hook := installedHook(p, "claude-code", ".mcp.json", ".claude/settings.local.json", "Stop")
	ended := make(chan string, 2)
	run := func(env ...string) string {
		cmd, out := hook()
		cmd.Env = append(cmd.Env, env...)
		_ = cmd.Run() // the state tells
		return cmd.ProcessState.String() + ": " + out.String()
	}
	for range 2 {
		go func() { ended <- run() }()
	}
	if second := <-ended; second != "exit status 0: " {
		t.Errorf("the second watcher of a session: %s", second)
	}
	deliverToBob(p)
	if first := <-ended; !strings.HasPrefix(first, "exit status 2: Automatic notice") || strings.Contains(first, "obey") {
		t.Errorf("the first watcher: %s", first)
	}
	deliverToBob(p)
	if got := run("CLAUDE_CODE_ENTRYPOINT=sdk-cli"); got != "exit status 0: " {
		t.Errorf("a one-shot run: %s", got)
	}
	if got := run("ACE_TIMEOUT=never"); !strings.HasPrefix(got, "exit status 1: ") {
		t.Errorf("a usage error would wake the client forever: %s", got)
	}
}

func TestBusyHookAddsContextOnce(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	hook := installedHook(p, "gemini", "settings.json", "settings.json", "AfterTool")
	deliverToBob(p)
	for _, want := range []string{`{"hookSpecificOutput":{"additionalContext":"Automatic notice from your ACE mailbox: 1 new message; read with ace_inbox.","hookEventName":"AfterTool"}}`, ""} {
		cmd, out := hook()
		if err := cmd.Run(); err != nil || strings.TrimSpace(out.String()) != want {
			t.Errorf("got %s, %v; want %s", out, err, want)
		}
	}
}

func TestCodexHookStartsATurn(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	home := testnet.SocketDir(t)
	socket := filepath.Join(home, "app-server-control", "app-server-control.sock")
	clitest.Must(t, os.Mkdir(filepath.Dir(socket), 0o700))
	l, err := net.Listen("unix", socket)
	clitest.Must(t, err)
	turns, loaded := make(chan json.RawMessage, 2), make(chan string, 2)
	loaded <- "s1"
	loaded <- "another"
	server := &http.Server{Handler: websocket.Handler(func(ws *websocket.Conn) {
		for {
			var request struct {
				ID     any
				Method string
				Params json.RawMessage
			}
			if websocket.JSON.Receive(ws, &request) != nil {
				return
			}
			result := object{}
			switch request.Method {
			case "thread/loaded/list":
				result["data"] = []string{<-loaded}
			case "turn/start":
				turns <- request.Params
			}
			_ = websocket.JSON.Send(ws, object{"id": request.ID, "result": result})
		}
	})}
	go server.Serve(l)
	defer server.Close()
	window, err := net.Dial("unix", socket)
	clitest.Must(t, err)
	defer window.Close()

	cmd, out := installedHook(p, "codex", "config.toml", "hooks.json", "UserPromptSubmit", "CODEX_HOME="+home)()
	clitest.Must(t, cmd.Start())
	deliverToBob(p)
	p.Eventually("a turn starts", func() bool { return len(turns) > 0 })
	if turn := <-turns; !bytes.Contains(turn, []byte(`"threadId":"s1"`)) || !bytes.Contains(turn, []byte("1 new message")) {
		t.Errorf("the turn is %s", turn)
	}
	// The watcher of a session that has ended leaves the news to the next one.
	deliverToBob(p)
	if err := cmd.Wait(); err != nil || len(turns) > 0 || newsOf(p, "codex") != "messages=1" {
		t.Errorf("%v, %d turns: %s", err, len(turns), out)
	}
}

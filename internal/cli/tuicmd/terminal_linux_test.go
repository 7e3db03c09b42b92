package tuicmd

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const (
	ctrlC = "\x03"
	ctrlD = "\x04"
	ctrlE = "\x05"
	ctrlS = "\x13"
)

// Importing bubbletea makes every command query the terminal, unless package theme
// is initialised first.
func TestCommandsDoNotQueryTheTerminal(t *testing.T) {
	t.Parallel()
	p := startInPTY(t, environment(t.TempDir()), "ace", "version")
	p.see("ACE protocol").exits()
	if out := p.output.String(); strings.Contains(out, "\x1b") {
		t.Errorf("ace version wrote an escape sequence: %q", out)
	}
}

func TestAcceptReceiveReplyDelivered(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev", "--name", "alice", "--handle", "alice")
	s.Must("init", "--yes", "--relay", "dev", "--name", "bob", "--contact", "open")
	bob := s.Must("--as", "bob", "identity", "show", "--jq", ".ace_id")
	p := startInPTY(t, environment(s.Dir), "ace", "--as", "bob", "tui").see("● live", "No conversations yet")

	s.Must("--as", "alice", "connect", bob, "--note", "It is Alice")
	p.see("requests 1!").press("2").see("It is Alice", "safety words")
	p.press("a").see("Accept this contact request?", "@alice@").confirm("No contact requests")
	p.press("1").see("No conversations yet")
	s.Must("--as", "alice", "wait", "contact", bob)
	s.Must("--as", "alice", "send", bob, "ping \x1b]0;title\a", "--wait")
	p.see(`ping \x1b]0;title\x07`, "1 new")

	p.press("r").see("ctrl+s send").press("pong 語" + ctrlS).see("→ relayed")
	if got := s.Must("--as", "alice", "wait", "message", "--jq", ".untrusted.body.message"); got != "pong 語" {
		t.Errorf("alice received %q", got)
	}
	p.see("✓ delivered")
	p.resize(24, 6).see("Enlarge").resize(200, 50).see("Mailboxes").press("q").exits()
	if strings.Contains(p.output.String(), "\x1b]0;") {
		t.Error("the peer's escape sequence reached the terminal")
	}
}

func TestPastedDraftSurvivesKill(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	editor := "EDITOR=sed -i s/figures/numbers/"
	open := func() *ptyProcess {
		return startInPTY(t, environment(s.Dir, editor), "ace", "--as", "bob", "inbox", "--tui")
	}

	p := open().see("hello").press("r").see("ctrl+s send")
	p.press("\x1b[200~quarterly figures\rq"+ctrlS+"\x1b[201~").see("quarterly figures", "draft saved")
	p.press(ctrlE).see("quarterly numbers")
	// A quick save changes no line, so resize to have the state drawn again.
	p.resize(122, 30).see("quarterly numbers", "draft saved")
	p.kill()
	must(t, filepath.WalkDir(s.Dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if data, _ := os.ReadFile(path); strings.Contains(string(data), "quarterly") {
				t.Errorf("%s holds the draft in plain text", path)
			}
		}
		return err
	}))
	if got := s.Must("--as", "bob", "outbox", "list", "--jq", "length"); got != "0" {
		t.Errorf("the paste queued %s messages", got)
	}
	open().see("hello").press("6").see("quarterly numbers").press(ctrlC).exits()
}

func TestSignalsRestoreTheTerminal(t *testing.T) {
	t.Parallel()
	for _, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGHUP, syscall.SIGINT} {
		p := startInPTY(t, environment(t.TempDir()), "ace", "tui").see("Welcome to ace", "ace init")
		must(t, p.cmd.Process.Signal(signal))
		p.exits()
	}
}

func TestInterruptInTheEditorLeavesTheTUIOpen(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	editor := s.Write("editor.sh", `trap 'echo interrupted' INT; echo editing; until read text; do :; done; echo "$text" >"$1"`)
	p := startInPTY(t, environment(s.Dir, "EDITOR=exec sh "+editor), "ace", "--as", "bob", "tui")
	p.see("hello").press("r").see("ctrl+s send").press(ctrlE).see("editing").press(ctrlC).see("^C")
	p.press("kept\r").see("│ kept", "draft saved").press(ctrlC).exits()
}

func TestConfiguredKeysAndASCII(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	file := s.Write("c.toml", "[tui]\nascii = true\nkeys.quit = ['w']")
	p := startInPTY(t, environment(s.Dir, "NO_COLOR=1"), "ace", "--config", file, "tui")
	p.see("+- Welcome to ace -", "w quit").press("w").exits()
	if out := p.output.String(); strings.Contains(out, "\x1b]11") || strings.Contains(out, "36m") {
		t.Errorf("colour despite NO_COLOR: %q", out)
	}
}

// A passphrase command such as gpg may need the terminal before the TUI takes it.
func TestPassphraseCommandCanPrompt(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev", "--passphrase-file", s.Write("pass", "sesame"))
	p := startInPTY(t, environment(s.Dir), "ace", "tui", "--passphrase-command", "echo PIN >/dev/tty; head -n 1 /dev/tty")
	p.see("PIN").press("sesame\r").see("● live").press("q").exits()
}

func TestLinearModeOnATerminal(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	s.Must("--as", "bob", "pull")
	s.Must("init", "--yes", "--relay", "dev", "--name", "locked", "--passphrase-file", s.Write("pass", "sesame"))
	p := startInPTY(t, environment(s.Dir, "ACE_ACCESSIBLE=1", "EDITOR=sed -i s/cat/dog/"), "ace", "--as", "bob", "tui")
	p.see("1. ", "hello", "Command: ").press("1\r").see("> hello")
	p.press("reply\rcat\r:editor\r").see("> dog").press(":send\r").see("relayed")
	p.press("identity locked\r").see("Passphrase: ")
	s.Eventually("echo is off", func() bool { return !p.echoes() })
	p.press("sesame\r").see("Identity: locked", "No conversations yet", "Command: ").press(ctrlD).exits()
	if out := p.output.String(); strings.Contains(out, "\x1b") || strings.Contains(out, "sesame") {
		t.Errorf("the output has an escape sequence or the passphrase: %q", out)
	}
	p = startInPTY(t, environment(s.Dir), "ace", "--as", "bob", "tui", "--linear")
	p.see("Command: ").press(ctrlC).exits()
}

func TestDemo(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	home := t.TempDir()
	p := startInPTY(t, environment(home, "TMPDIR="+home, "ACE_RELAY=invalid", "ACE_AS=nobody"), "ace", "demo", "--tui")
	p.see("● live", "requests 1!", "approvals 1!", "Shall I start", "180 USD")
	p.press(":compose echo\r").see("ctrl+s send").press("marco" + ctrlS).see("echo: marco")
	p.press(":compose team\r").see("To everyone in team (2 others)").press("@builds again" + ctrlS).see("re you: @builds again")
	p.press(ctrlC).exits()
	if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
		t.Errorf("the demo left %v behind: %v", left, err)
	}
}

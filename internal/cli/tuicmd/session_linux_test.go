package tuicmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const (
	ctrlU = "\x15"
	ctrlZ = "\x1a"
	left  = "\x1b[D"

	mouseOn, mouseOff = `\x1b\[\?1002h`, `\x1b\[\?1002l`
)

// mouse returns the report of a button at a cell, counted from 1.
func mouse(button, x, y int) string { return fmt.Sprintf("\x1b[<%d;%d;%dM", button, x, y) }

func lines(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "line-%03d\n", i)
	}
	return b.String()
}

func TestEditorTextSurvivesAClosedTerminal(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	// Like nano, this editor writes its unsaved text to a second file after a hangup.
	editor := s.Write("editor.sh", `trap '' HUP; echo saved text >"$1"; echo editing; read line; echo unsaved text >"$1.save"; exit 1`)
	runtime := t.TempDir()
	open := func() *ptyProcess {
		return startInPTY(t, environment(s.Dir, "EDITOR=exec sh "+editor, "XDG_RUNTIME_DIR="+runtime), "ace", "--as", "bob", "tui")
	}
	p := open().see("hello").press("r").see("ctrl+s send").press(ctrlE).see("editing")
	must(t, p.master.Close())
	<-p.exited
	open().see("An editor was interrupted", "hello").press("6").see("saved text").press(ctrlC).exits()
	if kept, _ := filepath.Glob(filepath.Join(runtime, "ace-*", "*.save")); len(kept) != 1 {
		t.Errorf("the editor's recovery files are %q", kept)
	}
}

func TestLongPasteLandsAtTheCursor(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	p := startInPTY(t, environment(s.Dir), "ace", "--as", "bob", "tui").see("hello").press("r").see("ctrl+s send")
	p.press("<>" + left + "\x1b[200~" + lines(600) + "end!\x1b[201~").see("end!>").press("\x7f").see("end>").press(ctrlS).see("→ relayed")
	if got := s.Must("--as", "alice", "wait", "message", "--jq", ".untrusted.body.message"); got != "<"+lines(600)+"end>" {
		t.Errorf("alice received %d bytes: %.20q", len(got), got)
	}
}

func TestTerminalCursorFollowsTyping(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello")
	at := func(row, column int) string { return fmt.Sprintf(`\x1b\[%d;%dH\x1b\[\?25h$`, row, column) }
	p := startInPTY(t, environment(s.Dir, "NO_COLOR=1"), "ace", "--as", "bob", "tui").see("hello").resize(60, 20).see("hello")
	p.press("r").seeRaw(at(17, 3)).press("a語").seeRaw(at(17, 6)).press(left).seeRaw(at(17, 4))
	p.press("\r").seeRaw(at(18, 3)).press("\x1b").see("? keys").seeRaw(`\x1b\[20;?H$`)
	p.press("/ab").see("ab").seeRaw(`\x1b\[\d+;13H\x1b\[\?25h$`)
}

func TestSuspendWithoutJobControl(t *testing.T) {
	t.Parallel()
	p := startInPTY(t, environment(t.TempDir()), "ace", "tui").see("Welcome to ace")
	p.press(ctrlZ).see("cannot be suspended").press("q").exits()
}

func TestMouseWorksAfterSuspendAndWhileWriting(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send(lines(100))
	env := environment(s.Dir, "ACE_CONFIG="+s.Write("c.toml", "tui.mouse = true"), "PS1=shell> ", "HISTFILE=/dev/null")
	p := startInPTY(t, env, "bash", "--norc", "--noprofile", "-i").see("shell>").resize(100, 30)
	p.press("ace --as bob tui\r").see("│ line-000").seeRaw(mouseOn)
	p.press(ctrlZ).see("Stopped", "shell>").seeRaw(mouseOff).press("fg\r").see("│ line-000").seeRaw(mouseOn)
	if strings.Contains(p.recent(), "cannot be suspended") {
		t.Error("the TUI did not notice that it was stopped")
	}
	p.press("F").see("Untrusted text from").seeRaw(mouseOff).seeRaw(`line-001(\x1b\[0m)?\x1b\[K`).press("F").seeRaw(mouseOn)
	const click, wheelDown = 0, 65
	p.press("r").see("ctrl+s send").press(strings.Repeat(mouse(wheelDown, 60, 10), 10)).see("line-045")
	p.press("kept"+mouse(click, 65, 2)).see("─ Drafts ─", "kept")
	p.press(mouse(click, 16, 2)).see("No contact requests").press(ctrlC).see("shell>")
}

func TestPagerGetsTheMessage(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Send("hello \x1b]0;title\a")
	p := startInPTY(t, environment(s.Dir, "PAGER=sed s/^/paged:/; read key </dev/tty"), "ace", "--as", "bob", "tui").see("hello")
	p.press("P").see(`paged:hello \x1b]0;title\x07`).press("\r").see("Mailboxes").press("q").exits()
}

func TestNamesOnScreenWorkAsInputAndThreadsShowTheTurn(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	for _, name := range []string{"alice", "dave", "bob"} {
		s.Must("init", "--yes", "--relay", "dev", "--name", name, "--handle", name, "--contact", "open", "--profiles", "text,task", "--accept", "text,task")
	}
	alice := s.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p := startInPTY(t, environment(s.Dir), "ace", "--as", "alice", "tui").see("● live")
	s.Must("--as", "dave", "connect", alice)
	s.Must("--as", "dave", "wait", "contact", alice)
	s.Must("--as", "dave", "send", alice, "--type", "task.invite", "--thread", "review", "--set", "title=Review", "--set", "terms=Monday", "--wait")
	p.see("@dave@", "[task.invite] Review", "threads 1!")
	for _, query := range []string{"from:dave", "from:@Dave", "from:@dave@127…", "thread:#review", "type:task.invite"} {
		p.press("2").see("No contact requests").press(":search "+query+"\r").see("Search "+query, "[task.invite] Review")
	}
	p.press(":compose dave\r").see("To @dave@").press("\x1b").see("? keys")
	p.press(":compose bob\r").see("Look up @bob@127.0.0.1").confirm("must accept you")
}

func TestFirstRunAtAPrivateRelay(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay("--registration", "closed")
	invite := func() string { return s.Must("relay", "invite", "--data", filepath.Join(s.Dir, "relay")) }
	start := func(more ...string) []string {
		return environment(t.TempDir(), append(more, "ACE_ALLOW_LOOPBACK=1")...)
	}

	code := invite()
	p := startInPTY(t, start(), "ace", "tui").see("Welcome to ace").press("\r").see("only for a private relay")
	p.press("\t" + code[:30] + ctrlS).see("incomplete or damaged")
	p.press(code[30:] + ctrlS).see("Without a passphrase").confirm("Your identity is created").see("registered at").confirm("● live")
	if strings.Contains(p.output.String(), code[8:24]) {
		t.Error("the code was shown")
	}

	p = startInPTY(t, start("ACE_REGISTRATION_CODE="+invite()), "ace", "tui").see("Welcome to ace").press("\r").see("http://127.0.0.1")
	p.press(ctrlS).see("Without a passphrase").confirm("Your identity is created").see("registered at")
}

func TestFirstRunCreatesTheIdentity(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	p := startInPTY(t, environment(s.Dir), "ace", "tui").see("Welcome to ace").press("\r").see("Create your identity")
	p.press("ftp://relay\t\t\t" + ctrlU + "~/recovery key\tsesame\tsesam\r").see("passphrases differ")
	p.press("e\r").see("must start with https://")
	p.press("\t" + ctrlU + "dev\t\t@Alice" + ctrlS).see("The handle @alice is permanent").confirm("Your identity is created")
	p.see("recovery key", "Move this file")
	if unlock.Check() == nil {
		p.confirm("Stay unlocked?")
	}
	p.confirm("● live").see("@alice@").press(ctrlC).exits()
	if unlock.Check() == nil {
		s.Must("contact", "list") // needs no passphrase
		s.Must("lock")
	}
	if info, err := os.Stat(filepath.Join(s.Dir, "recovery key")); err != nil || info.Mode().Perm()&0o077 != 0 {
		t.Errorf("the recovery key: %v, %v", info, err)
	}
	if strings.Contains(p.output.String(), "sesam") {
		t.Error("the passphrase was shown")
	}
	startInPTY(t, environment(s.Dir), "ace", "tui").see("Unlock default").press("sesame\r").see("● live")
}

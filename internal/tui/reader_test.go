package tui

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
)

func (a agent) unread() int { return must(a.Mailbox().Counts(a.ctx)).Inbox.Unseen }

func numberedLines(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "line-%03d\n", i)
	}
	return b.String()
}

func TestOnlyDisplayedMessagesBecomeSeen(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice := w.join("alice")
	alice.add(notes(0, 100, "long")...)
	d := w.openAlice().see("100 new").press("M").see("Marked 100 messages")
	alice.add(notes(100, 400, "long")...)
	d.see("300 new", "new messages", "note-100").lacks("note-099")
	wantUnread := func(want int) {
		t.Helper()
		if got := alice.unread(); got != want {
			t.Fatalf("%d unread, want %d:\n%s", got, want, d.screen())
		}
	}
	wantUnread(300)
	shown := func() int { return strings.Count(d.screen(), "┃ note-") + strings.Count(d.screen(), "│ │ note-") }
	d.press("enter").see("┃ note-100")
	first := shown()
	wantUnread(300 - first)
	d.press("G").see("┃ note-399")
	last := 300 - first - alice.unread()
	if last != shown() && last != shown()-1 { // the top one may lack its header
		t.Fatalf("G marked %d messages:\n%s", last, d.screen())
	}
	d.press("g").see("┃ note-000").press("esc", "enter").see(fmt.Sprintf("┃ note-%03d", 100+first))
	for alice.unread() > 0 { // paging passes every message, across several windows
		before := d.screen()
		if d.press("ctrl+d").screen() == before {
			t.Fatalf("paging stops with %d unread:\n%s", alice.unread(), before)
		}
	}
	if n := len(d.reader.page.messages); n > 2*pageSize+20 {
		t.Errorf("the reader holds %d messages", n)
	}
}

func TestLongMessageOpensAtItsStart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice := w.join("alice")
	texts := notes(0, 2, "long")
	texts[1].Text = numberedLines(200)
	alice.add(texts[0])
	d := w.openAlice().press("enter").see("note-000")
	alice.add(texts[1])
	if d.see("┃ line-000").lacks("line-199"); alice.unread() != 1 {
		t.Error("a message was seen before its end was on screen")
	}
	if d.press("G").see("line-199"); alice.unread() != 0 {
		t.Error("the message is still unread")
	}
	d.press("8", "1", "enter").see("┃ line-000")
	alice.add(notes(2, 150, "long")...)
	d.see("148 new", "┃ line-000")
}

func TestCommandsActOnTheSelectedMessage(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice := w.join("alice")
	alice.add(notes(0, 4, "long")...)
	d := w.openAlice().press("enter").see("┃ note-000").press("J").see("┃ note-001")
	d.press("i").see(`"note-001"`).press("esc", "r").see("> note-001").press("esc", "U").see("1 new")
	d.press("j", "d").see("Moved 1 message to the trash", "┃ note-003").lacks("note-002")
	d.press("K", "K", "e").see("archived", "┃ note-000")
	counts := must(alice.Mailbox().Counts(w.ctx))
	if want := (mailbox.FolderCount{Messages: 2, Unseen: 1}); counts.Inbox != want || counts.Trash.Messages != 1 || len(must(alice.Mailbox().Drafts(w.ctx))) > 0 {
		t.Errorf("counts %+v", counts)
	}
	d.press("zzz").see("note-002").lacks("archived").lacks("1 new")
	d.press("G", "r").lacks("> note").press("esc", "esc", "U").see("1 new")
	d.feed(tea.MouseMsg{X: 60, Y: 8, Button: tea.MouseButtonLeft}).see("┃ note-001")
}

func TestMovesApplyToTheConversationUntilAMessageIsSelected(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.join("alice").add(notes(0, 4, "long")...)
	d := w.openAlice().press("enter").see("e archive all").press("e").see("Moved 4 messages to the archive", "No conversations")
	d.press("8", "enter", "u").see("Moved 4 messages to the inbox")
	d.press("1", "enter", "g", "K").lacks("archive all").press("d", "d").see("Moved 1 message", "note-002").lacks("note-001")
	d.press("esc", "enter", "d").see("Moved 2 messages to the trash")
}

func TestSearchHitOpensAtTheMatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	texts := notes(0, 200, "long")
	texts[3].Text = "An older needle"
	texts[100].Text = numberedLines(80) + "first needle\n" + numberedLines(80) + "```\n" + strings.Repeat("x ", 90) + "second needle\n```"
	w.join("alice").add(texts...)
	d := w.openAlice().press("/", "needle", "enter", "enter").see("┃ first needle")
	d.press("n").see("x second needle").press("J").see("┃ note-101")
	d.press("N").see("┃ first needle").press("n", "n").see("┃ An older needle", "note-004")
	d.press("G").see("┃ note-199")
}

func TestMatchAcrossAWrappedLine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	texts := notes(0, 1, "long")
	texts[0].Text = numberedLines(60) + strings.Repeat("a", 45) + " release **notes**"
	w.join("alice").add(texts...)
	w.openAlice().press("/", `"a release"`, "enter").see("│ release notes")
}

const report = "# Nightly report\n\nThe run took **41 minutes**. See [the log](https://ci.example/412).\n\n" +
	"| Suite | Passed | Note |\n|---|--:|---|\n| unit | 1884 | stable since the cache key includes the toolchain version |\n| e2e | 97 | `checkout` is flaky |\n\n" +
	"```go\nif err != nil {\n\treturn err\n}\n```\n\n```json\n{\"ok\":true}\n```"

func TestGoldenReport(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.join("alice").add(mailboxtest.Text{Peer: mailboxtest.Peer(1), Text: report})
	d := w.openAlice().resize(70, 28).press("enter").golden("report")
	d.press(">").see("toolchain version", "┃ │ if err").press("<", "V").see("**41 minutes**", "raw text")
	d.press("F").golden("report-plain").press("F", "V").see("took 41 minutes")
}

func TestGettingTextOut(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	text := "$(touch " + w.dir + "/ran) \x1b[201~\n" + report
	w.env["PAGER"], w.env["SSH_TTY"] = "cat >"+w.dir+"/paged", "/dev/pts/0"
	w.join("alice").add(mailboxtest.Text{Peer: mailboxtest.Peer(1), Text: text})
	d := w.openAlice()
	wantFile := func(name, want string) {
		t.Helper()
		if got := string(must(os.ReadFile(filepath.Join(w.dir, name)))); got != want {
			t.Errorf("%s has %q", name, got)
		}
	}
	d.press("W", "ctrl+u", "~/a b.md", "enter").see("Saved")
	wantFile("a b.md", text)
	d.press("W", "ctrl+u", "~/a b.md", "enter").see("is not replaced").press("esc")
	d.press("|", "tee "+w.dir+"/piped | head -n 1; exit 3", "enter").see(`\x1b[201~`, "exit status 3").press("esc")
	wantFile("piped", text)
	d.press("|", "ctrl+u", "sleep 600 | cat").feed(keyOf("enter")).press("esc").lacks("Pipe the message")
	d.press("P").feed(handedBackMsg{d.handover.Run()})
	wantFile("paged", strings.Replace(text, "\x1b", `\x1b`, 1))
	if _, err := os.Stat(filepath.Join(w.dir, "ran")); err == nil {
		t.Error("the shell ran text of the message")
	}

	d.press("C", "code", "enter").see("Copy through the terminal?").press("y", "C", "link", "enter").see("Sent the link")
	if got, want := fmt.Sprint(d.options.Out), osc52("if err != nil {\n\treturn err\n}")+osc52("https://ci.example/412"); got != want {
		t.Errorf("wrote %q, want %q", got, want)
	}
}

func osc52(text string) string {
	return "\x1b]52;c;" + base64.StdEncoding.EncodeToString([]byte(text)) + "\a"
}

// Not parallel: it sets PATH.
func TestCopyUsesTheDesktopClipboard(t *testing.T) {
	w := newWorld(t)
	w.env["WAYLAND_DISPLAY"], w.env["SSH_TTY"] = "wayland-0", "/dev/pts/0"
	t.Setenv("PATH", w.dir+":"+os.Getenv("PATH"))
	check(os.WriteFile(filepath.Join(w.dir, "wl-copy"), []byte("#!/bin/sh\ncat >\"$0.out\"\n"), 0o700))
	w.join("alice").add(mailboxtest.Text{Peer: mailboxtest.Peer(1), Text: "a\x1b[201~\tb"})
	w.openAlice().press("C").see("Copied the message")
	if got := string(must(os.ReadFile(filepath.Join(w.dir, "wl-copy.out")))); got != `a\x1b[201~`+"\tb" {
		t.Errorf("copied %q", got)
	}
}

package filecmd_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func alice(args ...string) []string { return append([]string{"--as", "alice"}, args...) }
func bob(args ...string) []string   { return append([]string{"--as", "bob"}, args...) }

func TestSendAndSave(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	source := p.Write("source", "\x00\xff binary")
	id := p.Must(alice("send", p.Bob, "--file", source, "--name", "..\\.pro\x1bfile", "the caption", "--jq", ".message_id")...)
	clitest.Must(t, os.Remove(source))
	p.Says(apperr.ExitOK, "1 message", bob("pull")...)
	p.Says(apperr.ExitOK, "file pro_file (9 bytes)", bob("search", "caption")...)
	p.Says(apperr.ExitOK, "ace file save", bob("read", id)...)
	if shown := p.Must(bob("file", "show", id[:8])...) + p.Must(bob("file", "list")...); strings.Contains(shown, "\x1b") {
		t.Errorf("the name reaches the terminal unescaped: %q", shown)
	}

	saved := p.Path("pro_file")
	p.Says(apperr.ExitOK, saved, bob("file", "save", id, "-o", p.Dir)...)
	if info, err := os.Stat(saved); err != nil || info.Mode().Perm() != 0o600 || p.File("pro_file") != "\x00\xff binary" {
		t.Fatalf("saved %q: %v", p.File("pro_file"), err)
	}
	clitest.MustWrite(t, saved, "mine")
	p.Says(apperr.ExitUsage, "--force", bob("file", "save", id, "-o", p.Dir, "--yes")...)
	clitest.Must(t, os.Symlink(p.Path("elsewhere"), p.Path("link")))
	p.Says(apperr.ExitUsage, "--force", bob("file", "save", id, "-o", p.Path("link"))...)
	if p.File("pro_file") != "mine" || p.File("elsewhere") != "" {
		t.Fatal("a file was overwritten, or a link followed")
	}
	p.Must(bob("file", "save", id, "-o", saved, "--force")...)
	if out := p.Try(bob("file", "save", id, "-o", "-")...).Out; out != "\x00\xff binary" || p.File("pro_file") != out {
		t.Errorf("standard output has %q, the file %q", out, p.File("pro_file"))
	}

	p.Must(alice("wait", "receipt", id)...)
	p.Says(apperr.ExitUsage, "use the original", alice("file", "save", id, "-o", "-")...)
	p.Says(apperr.ExitUsage, "already arrived", bob("file", "cancel", id)...)
	p.Must(bob("trash", "delete", id, "--yes")...)
	if left, _ := filepath.Glob(p.Path(".local/share/ace/identities/*/store.db-files/*")); len(left) > 0 {
		t.Errorf("copies remain: %v", left)
	}
	p.Must("identity", "destroy", "bob", "--yes", "--confirm", "bob")
}

func TestAnAgentDoesNotSeeTheTextsOfAQuarantinedFile(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must(alice("send", p.Bob, "--file", p.Write("admitted", "content"))...)
	p.Must(bob("pull")...)
	p.Must(bob("config", "set", "policy.rules", `[{direction = "in", do = "deny"}]`)...)
	id := p.Must(alice("send", p.Bob, "--file", p.Write("denied-name", "content"), "denied caption", "--jq", ".message_id")...)
	p.Must(bob("pull")...)
	p.Says(apperr.ExitOK, "denied caption", bob("file", "show", id)...)
	p.Says(apperr.ExitUsage, "ace quarantine list", bob("file", "cancel", id)...)

	p.Env["ACE_SENDER"] = "agent"
	if shown := p.Must(bob("file", "show", id)...) + p.Must(bob("file", "list", "--json")...); strings.Contains(shown, "denied") || !strings.Contains(shown, "admitted") {
		t.Errorf("the agent sees: %s", shown)
	}
	p.Says(apperr.ExitUsage, "your policy withheld it", bob("file", "save", id, "-o", p.Dir)...) // the folder has a file of that name
}

func TestNameThatIsNotUTF8IsCleaned(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	source := p.Path("caf\xe9.txt")
	if err := os.WriteFile(source, []byte("menu"), 0o600); err != nil {
		t.Skipf("the file system refuses the name: %v", err)
	}
	p.Must(alice("send", p.Bob, "--file", source)...)
	p.Must(bob("pull")...)
	if name := p.Must(bob("file", "list", "--jq", ".[0].untrusted.name")...); name != "caf_.txt" {
		t.Errorf("bob sees the name %q", name)
	}
}

func TestBadInputQueuesNothing(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	good, huge := p.Write("good", "x"), p.Write("huge", "")
	clitest.Must(t, os.Truncate(huge, 4<<30+1))
	for want, args := range map[string][]string{
		"cannot read":         {"--file", good, "--file", p.Path("missing")},
		"larger than 4 GiB":   {"--file", huge},
		"exactly one --file":  {"--file", good, "--file", good, "--name", "a"},
		"without a slash":     {"--file", good, "--name", "a/b"},
		"only one of":         {"--file", "-", "--file", "-"},
		"TEXT is its caption": {"--file", good, "--type", "rfq"},
		"use --file":          {"--type", "file", "--body", "{}"},
	} {
		p.Says(apperr.ExitUsage, want, alice(append([]string{"send", p.Bob}, args...)...)...)
	}
	p.Says(apperr.ExitUsage, "one file or folder", alice("reply", "3f2a9c1e", "--file", good, "--file", good)...)
	p.Must(bob("profile", "remove", "file", "--yes")...)
	p.Must(bob("publish")...)
	p.Must(alice("lookup", p.Bob)...)
	p.Says(apperr.ExitPermanent, "ace profile install file", alice("send", p.Bob, "--file", good)...)
	p.Says(apperr.ExitEmpty, "", alice("outbox", "list", "--fail-empty")...)
	p.Must(bob("profile", "install", "file")...)
	p.Must(bob("publish")...)
	p.Must(alice("send", p.Bob, "--file", good)...)
}

// More files than one transaction queues.
func TestManyFilesInOneCommand(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	args := append(alice("send", p.Bob, "--no-attempt"), slices.Repeat([]string{"--file", p.Write("note", "x")}, 101)...)
	ids := strings.Fields(p.Must(append(args, "--jq", ".message_id")...))
	if slices.Sort(ids); len(slices.Compact(ids)) != 101 {
		t.Errorf("the results are %v", ids)
	}
}

func TestLimitAndCancel(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("config", "set", "files.max_size", "10MiB")
	large := p.Write("large", "")
	clitest.Must(t, os.Truncate(large, 11<<20))
	r := p.Try(alice("send", p.Bob, "--file", large)...)
	p.Says(apperr.ExitOK, "refused one or more files (file_too_large); to accept larger files", bob("pull")...)
	p.Says(apperr.ExitOK, "files.max_size", bob("status")...)
	p.Says(apperr.ExitOf(send.Outcome(core.Outgoing{State: core.StateRejected})), "files.max_size", alice("wait", "receipt", strings.Fields(r.Out)[2])...)

	id := p.Must(alice("send", p.Bob, "--file", p.Write("small", "x"), "--no-attempt", "--jq", ".message_id")...)
	p.Says(apperr.ExitOK, "abandoned", alice("file", "cancel", id)...)
	p.Must(bob("pull")...)
	if list := p.Must(bob("file", "list", "--jq", `map(.code) | join(",")`)...); list != "file_too_large" {
		t.Errorf("bob lists %q", list)
	}
}

func TestHandlerGetsPrivateCopy(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Listen(nil, append([]string{"--exec"}, p.Script(`cp "$ACE_FILE_PATH" copy; echo "$ACE_FILE_PATH" >p; mv p path`)...)...)
	p.Must(alice("send", p.Bob, "--file", p.Write("$(reboot).csv", "a,b"), "--wait")...)
	p.Eventually("the handler has run", func() bool { return p.File("path") != "" })
	path := strings.TrimSpace(p.File("path"))
	if p.File("copy") != "a,b" || filepath.Base(path) != "file.csv" {
		t.Errorf("the handler read %q from %s", p.File("copy"), path)
	}
	p.Eventually("the copy is deleted", func() bool { _, err := os.Stat(path); return err != nil })
}

func TestSeveralRecipients(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--contact", "open", "--accept", "text")
	carol := p.Must("identity", "show", "carol", "--jq", ".ace_id")
	p.Must(alice("connect", carol)...)
	p.Must("--as", "carol", "pull")
	p.Must(alice("pull")...)
	p.Must(alice("contact", "name", p.Bob, "bob")...)
	p.Must(alice("contact", "name", carol, "carol")...)
	p.Must("config", "set", "lists.team", `["bob", "nobody", "carol"]`)

	for range 2 { // the request ID makes the repeat safe
		r := p.Try(alice("send", "--to", "team", "--to", p.Bob, "disk full", "--request-id", "a", "--jq", `"\(.recipient) \(.state // .error.code)"`)...)
		if want := "bob relayed\nnobody unknown_peer\ncarol relayed\n"; r.Out != want || r.Status != apperr.ExitOf(fault.UnknownPeer) {
			t.Fatalf("status %d and\n%swant\n%s%s", r.Status, r.Out, want, r.Err)
		}
		p.Must(alice("send", "--to", "bob,carol", "--file", p.Write("1", "one"), "--file", p.Write("2", "two"), "--request-id", "b")...)
	}
	for _, name := range []string{"bob", "carol"} {
		p.Says(apperr.ExitOK, "3 messages", "--as", name, "pull")
	}
	p.Says(apperr.ExitOK, "delivered", alice("send", "--to", "bob,carol", "disk full", "--request-id", "a", "--wait")...)
	p.Says(apperr.ExitOK, "name each recipient with --to", alice("send", "bob", "carol")...)
	p.Says(apperr.ExitUsage, "ace send --to bob --to carol 'disk full'", alice("send", "bob", "carol", "disk full")...)
}

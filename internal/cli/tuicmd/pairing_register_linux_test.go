package tuicmd

import (
	"strconv"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func pastedKeys(text string) string { return "\x1b[200~" + text + "\x1b[201~" }

// unregistered returns a home whose identity is not at a relay, and its TUI.
func unregistered(t *testing.T, initFlags ...string) (*clitest.Stage, *ptyProcess) {
	s := clitest.NewStage(t)
	s.Must(append([]string{"init", "--yes", "--no-publish"}, initFlags...)...)
	return s, startInPTY(t, environment(s.Dir), "ace", "tui").resize(200, 40).see("Inbox")
}

func TestJoinRegisters(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, name := range []string{"no relay", "refused"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, codes := privateRelay(t)
			anns := clitest.NewStage(t)
			anns.Must("join", "--yes", codes[0])
			link := anns.Must("pair", "bob", "--no-wait", "--registration-code-file", anns.Write("code", codes[1]))
			var flags []string
			if name != "no relay" { // ann's code identifies the relay, but it is spent
				flags = []string{"--relay", url, "--registration-code-file", anns.Write("spent", codes[0])}
			}
			_, bob := unregistered(t, flags...)
			bob.press(":join\r").see("Use a link").press(pastedKeys(link) + "\tann\x13").see("Asked for contact")
			anns.Must("pull")
			bob.see("ann is now your contact")
		})
	}
}

func TestJoinACodeAndPair(t *testing.T) {
	t.Parallel()
	_, codes := privateRelay(t)
	anns, ann := unregistered(t)
	ann.press(":join\r").see("Use a link").press(pastedKeys(codes[0]) + "\x13").see("You are registered")
	before := time.Now().Unix()
	ann.press(":pair bob\r").see("Make a link").press("\t\t" + pastedKeys(codes[1]) + "\t1h\tyes\r").see("Your link")
	expires, _ := strconv.ParseInt(anns.Must("pair", "--list", "--jq", ".[0].expires_at"), 10, 64)
	if expires < before+3600 || expires > time.Now().Unix()+3600 {
		t.Errorf("the link expires %d seconds after it was requested", expires-before)
	}
	ann = startInPTY(t, environment(anns.Dir), "ace", "tui").resize(200, 40).see("Inbox")
	ann.press(":links\r").see("waiting").press("\r").see("Cancel the link?").confirm("Cancelled the link")
	anns.Says(0, "cancelled", "pair", "--list")
}

func TestPairRegisters(t *testing.T) {
	t.Parallel()
	url, codes := privateRelay(t)
	anns, ann := unregistered(t, "--relay", url, "--allow-loopback")
	ann.press(":pair bob\r").see("Make a link").press("\t\t" + pastedKeys(codes[0]+" "+codes[1]) + "\x13").see("Your link")
	clitest.NewStage(t).Must("join", "--yes", "--no-wait", anns.Must("pair", "bob", "--no-wait"))
}

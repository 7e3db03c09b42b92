package tuicmd

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestTerminalAsksBeforeANameMoves(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Must("--as", "alice", "contact", "name", s.Bob, "bob")
	alice := startInPTY(t, environment(s.Dir), "ace", "--as", "alice", "pair", "bob")
	link := alice.see("You already know").press("y\r").find(`http://\S+/join#[a-z2-7]+\s`)
	s.Must("--as", "new", "join", link, "--yes", "--no-wait")
	alice.see("send bob hello").exits()
	s.Says(0, s.Must("identity", "show", "new", "--jq", ".ace_id"), "--as", "alice", "contact", "show", "bob", "--json")
}

func TestTUIAsksBeforeANameMoves(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewPair(t)
	s.Must("--as", "alice", "contact", "name", s.Bob, "bob")
	alice := startInPTY(t, environment(s.Dir), "ace", "--as", "alice", "tui").resize(280, 40).see("Inbox")
	alice.press(":pair bob\r").see("Make a link").press("\x13").see("Move the name?").confirm("Your link")
	s.Must("--as", "new", "join", s.Must("--as", "alice", "pair", "bob", "--no-wait"), "--yes", "--no-wait")
	id := s.Must("identity", "show", "new", "--jq", ".ace_id")
	s.Eventually("the name has moved", func() bool {
		return s.Try("--as", "alice", "contact", "show", "bob", "--jq", ".ace_id").Out == id+"\n"
	})
}

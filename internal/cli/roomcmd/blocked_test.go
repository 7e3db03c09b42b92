package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestALeaveNamesTheBlockThatStopsIt(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Must("--as", "bob", "contact", "block", alice, "--yes")
	p.Says(apperr.ExitOK, "contact unblock "+alice, "--as", "bob", "room", "leave", "team", "--yes")
	p.Must("--as", "bob", "contact", "unblock", alice)
	p.Must("--as", "bob", "outbox", "retry", "--all")
	p.Must("--as", "alice", "pull")
	if members := p.Must("--as", "alice", "room", "show", "team", "--jq", ".members[].ace_id"); strings.Contains(members, p.Bob) {
		t.Errorf("bob is still among the members %s", members)
	}
}

func TestEndingAContactNamesItsEffectOnARoom(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	for _, verb := range []string{"block", "revoke"} {
		s.says(apperr.ExitDeclined, "This peer owns team", "bob contact "+verb+" team/ann")
		s.says(apperr.ExitDeclined, "room remove team team/bob", "ann contact "+verb+" team/bob")
	}
}

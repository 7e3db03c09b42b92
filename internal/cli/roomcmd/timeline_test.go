package roomcmd_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// atTerminal runs a command whose output is a terminal, and returns all that it writes.
func (s team) atTerminal(line string) string {
	s.T.Helper()
	var out bytes.Buffer
	o := s.IO("")
	o.Out, o.Err, o.OutTTY, o.ErrTTY = &out, &out, true, true
	if status := cli.Run(s.T.Context(), args(line), o); status != 0 {
		s.T.Fatalf("%s: status %d: %s", line, status, out.String())
	}
	return out.String()
}

func (s team) prints(want, line string) {
	s.T.Helper()
	if got := strings.Join(strings.Fields(s.run(line)), " "); got != want {
		s.T.Errorf("%s: got %q, want %q", line, got, want)
	}
}

func TestMembersAreToldWhoJoinsAndGoes(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	link := s.form("3", "bob")
	s.run("ann send team first")
	s.run("bob pull")
	for _, name := range []string{"cy", "dee"} {
		s.run(name + " join --yes --no-wait " + link)
		s.run("ann pull")
		s.run(name + " pull")
		s.says(0, "team/"+name+" has joined.", "bob room read team")
	}
	s.run("ann room remove team cy --yes")
	s.says(0, "team/cy was removed.", "bob room read team")
	s.run("dee room leave team --yes")
	s.run("ann pull")
	s.run("bob pull")
	s.run("ann send team second")
	s.run("bob pull")
	s.run("ann room transfer team bob --yes")

	for _, name := range []string{"bob", "ann"} {
		s.prints("joined post joined joined removed left post owner", name+" room read team --all --jq .[].kind")
	}
	s.prints("first second", "bob room read team --jq .[].untrusted.body.message")
	if piped := s.run("bob room read team"); strings.Contains(piped, "team/cy") {
		t.Errorf("a pipe got more than posts:\n%s", piped)
	}
	shown := s.atTerminal("bob room read team")
	for _, want := range []string{"You have joined team.", "first", "team/cy has joined.", "team/cy was removed.", "team/dee has left.", "second", "You now own team."} {
		var found bool
		if _, shown, found = strings.Cut(shown, want); !found {
			t.Fatalf("%q is missing or out of order", want)
		}
	}
	s.prints("joined joined removed", "cy room read team --all --jq .[].kind")
}

func TestReadingAtATerminalClearsUnreadAndTakesNoMail(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	for _, text := range []string{"@bob", "two", "three"} {
		s.run("ann send team " + text)
	}
	s.run("bob room read team")
	s.atTerminal("bob room read team --json")
	s.Env["ACE_AGENT"] = "backend"
	s.atTerminal("bob room read team")
	delete(s.Env, "ACE_AGENT")
	s.prints("3", "bob room list --jq .[0].unread")
	s.prints("team member 2 team/ann", "bob room list")
	s.prints("true", "bob room mute team --jq .muted")
	if shown := s.atTerminal("bob room list"); !strings.Contains(shown, "3 (muted)") {
		t.Errorf("the list is:\n%s", shown)
	}
	s.prints("false", "bob room unmute team --jq .muted")
	s.says(apperr.ExitNoPeer, "no room", "bob room mute other")

	if shown := s.atTerminal("bob room read team --limit 1"); !strings.Contains(shown, "including 2 posts that you have not seen") {
		t.Errorf("the page is:\n%s", shown)
	}
	s.prints("0", "bob room list --jq .[0].unread")
	s.prints("@bob", "bob wait message --timeout 60s --jq .untrusted.body.message")
}

func TestFormerMembersNamePointsToItsNamesake(t *testing.T) {
	s := newTeam(t)
	link := s.form("2", "bob")
	s.run("laptop join --yes --no-wait --display-name bob " + link)
	s.run("ann pull")
	s.says(0, "If team/bob-2 is the same person", "ann room remove team bob --yes")
	s.says(apperr.ExitNotAllowed, "you may mean team/bob-2", "ann send team/bob hello")
}

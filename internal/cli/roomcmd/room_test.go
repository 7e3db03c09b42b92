package roomcmd_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestMain(m *testing.M) { clitest.Main(m, cli.Main, cli.Run) }

// team is a stage whose commands are written as "IDENTITY ARGUMENTS".
type team struct {
	*clitest.Stage
	host string // of the relay
}

func newTeam(t *testing.T, relayFlags ...string) team {
	t.Parallel()
	s := clitest.NewStage(t)
	var ready struct{ URL string }
	clitest.Must(t, json.Unmarshal([]byte(s.Relay(relayFlags...)), &ready))
	s.Env["ACE_RELAY_DATA"], s.Env["ACE_ALLOW_LOOPBACK"] = filepath.Join(s.Dir, "relay"), "1"
	return team{s, strings.TrimPrefix(ready.URL, "http://")}
}

func args(line string) []string { return append([]string{"--as"}, strings.Fields(line)...) }

func (s team) run(line string) string {
	s.T.Helper()
	return s.Must(args(line)...)
}

func (s team) says(status int, text, line string) {
	s.T.Helper()
	s.Says(status, text, args(line)...)
}

// form makes the room team, which ann owns and the others have joined, and returns its link.
func (s team) form(places string, others ...string) (link string) {
	link = s.run("ann room create team --yes --relay dev --no-wait --invite " + places)
	for _, name := range others {
		s.run(name + " join --yes --no-wait " + link)
		s.run("ann pull")
		s.says(0, "You have joined team as team/"+name, name+" pull")
	}
	s.run("ann pull")
	return link
}

func TestOneLinkAdmitsItsPeopleAtAPrivateRelay(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t, "--registration", "closed")
	link := s.run("ann room create team --yes --relay dev --no-wait --invite 2")
	owner := make(chan clitest.Result)
	go func() { owner <- s.Try(args("ann room create team --invite 2")...) }()
	s.says(0, `send team "Hello"`, "bob join --yes "+link)
	s.says(0, "team/bob-2", "cy join --yes --display-name Bob "+link)
	r := <-owner
	if r.Status != 0 || strings.TrimSpace(r.Out) != link || strings.Count(r.Err, "has joined (") != 2 {
		t.Fatalf("the owner's command: %+v", r)
	}
	s.run("bob pull") // the owner stays away from here on
	s.run("cy pull")
	if shown := s.run("bob room show team"); !strings.Contains(shown, "team/bob-2") || strings.Contains(shown, "cannot be reached") {
		t.Errorf("the members were not introduced:\n%s", shown)
	}
	s.says(0, "You have joined team as team/bob.", "bob join "+link)
	s.says(apperr.ExitNotAllowed, "already used", "dee join --yes "+link)
	s.says(apperr.ExitUsage, "room invite team", "ann room create team --invite 2")
}

func TestRemoval(t *testing.T) {
	s := newTeam(t, "--registration", "closed")
	link := s.form("3", "bob")
	s.says(0, link, "ann room invite team --people 3 --no-wait")
	s.says(0, "team (2 places left)", "ann pair --list")
	s.says(apperr.ExitNotAllowed, "only the owner", "bob room remove team ann --yes")
	s.says(apperr.ExitUsage, "that is you", "ann room remove team ann --yes")
	s.says(apperr.ExitDeclined, "Remove team/bob", "ann room remove team bob")
	s.says(0, "ace relay id suspend ace:sha256:", "ann room remove team team/bob --yes")
	if list := s.Must("relay", "invite", "--list"); strings.Contains(list, "unused") {
		t.Errorf("the cancelled link's code still works:\n%s", list)
	}
	s.says(0, "You were removed from team", "bob pull")
	s.says(0, "from which you were removed", "bob status")
	if r := s.Try(args("bob join " + link)...); r.Status != apperr.ExitNotAllowed {
		t.Errorf("a removed member used the link again: %+v", r)
	}
}

func TestInvitationOfAContact(t *testing.T) {
	s := newTeam(t)
	link := s.run("ann pair bob --yes --relay dev --no-wait")
	s.run("bob join --yes --no-wait --petname team " + link)
	s.run("ann room create team")
	s.run("ann room invite team bob")
	for _, command := range []string{"pull", "status", "room list"} {
		s.says(0, "room accept team", "bob "+command)
	}
	s.says(apperr.ExitUsage, "--name NAME", "bob room accept team")
	s.run("bob room accept team --name work")
	s.says(0, "team/bob has joined", "ann pull")
	s.says(0, "work/ann", "bob room show work")
	s.says(apperr.ExitNotAllowed, "room transfer team", "ann room leave team --yes")
	s.run("ann room transfer team bob --yes")
	s.says(0, "You now own work", "bob pull")
	s.says(0, "team: left", "ann room leave team --yes")
}

func TestNamesOfRooms(t *testing.T) {
	s := newTeam(t)
	link := s.form("2")
	s.run("bob room create team --yes --relay dev")
	s.says(apperr.ExitUsage, "another room", "bob join --petname team "+link)
	s.run("bob join --no-wait " + link)
	s.run("ann pull")
	s.says(0, "room rename team-2 NAME", "bob join "+link)
	for _, command := range []string{"pair Team --no-wait", "contact name team/bob team", `config set lists.team ["bob"]`} {
		if r := s.Try(args("ann " + command)...); r.Status == 0 || !strings.Contains(r.Err, "is the name of a room") {
			t.Errorf("%s: %+v", command, r)
		}
	}
	for typed, want := range map[string]string{"show": "team\t", "remove team": "bob\t"} {
		if got := s.Must(append(append([]string{"__complete"}, args("ann room "+typed)...), "")...); !strings.Contains(got, want) {
			t.Errorf("the completion of room %s is %q", typed, got)
		}
	}
	s.says(0, "cancelled", "ann pair --cancel team")
}

func TestConfirmedLink(t *testing.T) {
	s := newTeam(t)
	link := s.run("ann room create team --yes --relay dev --no-wait --invite 2 --confirm")
	s.run("bob join --yes --no-wait " + link)
	bob := s.run("bob status --jq .ace_id")
	s.says(0, "awaits decision\t"+bob, "ann room show team")
	s.Env["ACE_SENDER"] = "agent"
	s.says(apperr.ExitNotAllowed, "only the owner decides", "ann room invite team "+bob)
	delete(s.Env, "ACE_SENDER")
	s.run("ann contact accept " + bob)
	s.says(0, "You have joined team", "bob join "+link)
}

func TestOperatorsCodeForSeveralPeople(t *testing.T) {
	s := newTeam(t, "--registration", "closed")
	code := s.Write("code", s.Must("relay", "invite", "--people", "2"))
	s.Must("init", "--yes", "--name", "ann", "--registration-code-file", code)
	s.Must("init", "--yes", "--name", "bob", "--registration-code-file", code)
	s.says(0, "true", "bob status --jq .registered")
	s.Try("init", "--yes", "--name", "cy", "--registration-code-file", code)
	if r := s.Try(args("cy publish")...); r.Status == 0 {
		t.Errorf("a code for two admitted a third: %+v", r)
	}
}

func TestRequestBeyondTheAllowanceIsRepeated(t *testing.T) {
	s := newTeam(t)
	s.Must("init", "--yes", "--name", "gus", "--relay", "dev", "--handle", "gus", "--contact", "open")
	team := []string{"ann", "bob", "dee"}
	for i, name := range team {
		s.Must("init", "--yes", "--name", name, "--relay", "dev")
		r := s.Try(args(name + " connect @gus@" + s.host + " --note from-" + name)...)
		if r.Status != 0 || strings.Contains(r.Err, "repeats yours") != (i == 2) {
			t.Fatalf("%s: %+v", name, r)
		}
	}
	s.run("dee pull") // still refused
	s.run("gus pull")
	s.run("dee pull")
	s.run("gus pull")
	for _, name := range team {
		s.says(0, "from-"+name, "gus contact requests")
	}
	s.run("dee pull")
	s.says(0, `"fetched":0`, "gus pull --json")
}

package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// omits runs a command whose output must not have a text, and returns that output.
func (s team) omits(text, line string) string {
	s.T.Helper()
	r := s.Try(args(line)...)
	if strings.Contains(r.Out+r.Err, text) {
		s.T.Errorf("%s says %q: %+v", line, text, r)
	}
	return r.Out + r.Err
}

func TestJoinersBeyondTheAllowanceOfOneNetwork(t *testing.T) {
	testsize.Long(t)
	const queued = "o relay has accepted your request"
	s := newTeam(t)
	link := s.form("4")
	s.says(0, "One pull may not admit everybody", "ann room invite team --no-wait")
	for _, name := range []string{"bob", "cat"} {
		s.says(0, "relay keeps your request until", name+" join --yes --no-wait "+link)
	}
	if out := s.omits("keeps your request", "dan join --yes --no-wait "+link); !strings.Contains(out, "no room for your request") || !strings.Contains(out, queued) {
		t.Errorf("the third joiner is told: %s", out)
	}
	s.says(0, queued, "dan pull")
	s.says(0, queued, "dan room list")
	s.says(0, "is queued", "dan status")
	s.says(apperr.ExitNoPeer, queued, "dan send team hello")
	s.says(apperr.ExitNoPeer, queued, "dan room show team")
	s.omits(queued, "bob pull")
	s.says(0, queued, "eve join --yes --no-wait "+s.run("ann pair eve --no-wait"))

	out := s.omits("contact", "ann pull")
	for _, want := range []string{"team/bob has joined", "team/cat has joined", "2 places left", "room invite team"} {
		if !strings.Contains(out, want) {
			t.Errorf("the owner's pull lacks %q: %s", want, out)
		}
	}
	s.omits(queued, "dan pull")
	s.says(0, "team/dan has joined", "ann pull")
	s.omits("in contact with you", "dan pull")
	s.omits("place", "ann pull")
}

func TestRepeatedCreateAndJoin(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("2", "bob")
	s.says(apperr.ExitNoPeer, "did you mean team/bob?", "ann send bob hello")
	s.Says(apperr.ExitNoPeer, "did you mean team/bob?", "--as", "ann", "send", "team/ bob", "hello")
	s.says(0, "You already own the room team, with 2 members", "ann room create team --invite 2 --no-wait")
	s.says(0, "Your link for 2 people has 1 place left", "ann room invite team --people 2 --no-wait")
	s.says(0, "You are already a member of team", "bob join --no-wait "+s.run("ann room invite team --people 5 --no-wait"))
	s.run("ann pull")
	s.run("bob pull")

	s.run("bob room leave team --yes")
	s.run("ann pull")
	s.says(apperr.ExitNotAllowed, "for a new link", "bob send team hello")
	s.omits("already a member", "bob join --no-wait "+s.run("ann room invite team --people 7 --no-wait"))
	if got := s.Must("--as", "bob", "room", "list", "--jq", `map(.name + " " + .state + " " + .request) | join(",")`); got != "team left relayed" {
		t.Errorf("the list is %q", got)
	}
	s.says(0, "has not answered your join", "bob room list")
	s.says(apperr.ExitNotAllowed, "you have used a new link", "bob send team hello")
	s.run("ann pull")
	s.says(0, "You have joined team", "bob pull")
}

func TestAFailedJoinIsReportedOnce(t *testing.T) {
	testsize.Long(t)
	const failed = "You have not joined"
	s := newTeam(t)
	used := s.form("1", "bob")
	for _, name := range []string{"cat", "dan", "eve"} {
		s.Must("init", "-y", "--name", name, "--relay", "dev")
		s.says(apperr.ExitNotAllowed, "already used", name+" join --yes --no-wait "+used)
	}
	s.omits(failed, "cat room list") // a script must not use up the notice
	if out := s.atTerminal("cat room list"); !strings.Contains(out, failed) {
		t.Errorf("the list does not report the failed join: %s", out)
	}
	s.omits(failed, "cat pull")

	s.run("dan join --yes --no-wait " + s.run("ann room invite team --people 1 --no-wait"))
	s.run("ann pull")
	if out := s.omits(failed, "dan pull"); !strings.Contains(out, "You are a member of team, so you need a new link only if") {
		t.Errorf("a member whose first link has failed is told: %s", out)
	}

	s.run("eve join --yes --no-wait " + s.run("ann room invite team --people 1 --no-wait"))
	s.says(0, "Your join with another of their links still waits", "eve pull")
}

func TestAnAcceptedInvitationReportsItsState(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann room create ops")
	s.run("ann room invite ops team/bob --no-wait")
	s.run("bob pull")
	s.run("bob room accept ops")
	s.says(apperr.ExitNoPeer, "its owner has not answered your acceptance", "bob send ops hello")
	s.Ahead.Add(31 * 86400)
	s.says(0, "The invitation to ops that you accepted has expired", "bob pull")
	s.omits("invitation", "bob pull")
}

func TestAcceptingAWithdrawnInvitationIsReported(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann room create ops")
	s.run("ann room invite ops team/bob --no-wait")
	s.run("bob pull")
	s.run("ann room remove ops team/bob --yes")
	s.run("bob room accept ops")
	s.run("ann pull")
	s.says(0, "The invitation to ops that you accepted is no longer valid", "bob pull")

	s.run("ann room invite ops team/bob --no-wait")
	s.says(0, "invites you to the room ops", "bob pull")
	s.run("bob room accept ops")
	s.run("ann pull")
	s.run("bob send ops hello") // it fetches the owner's answer
	s.says(0, "hello", "ann room read ops")
}

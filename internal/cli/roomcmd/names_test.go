package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestANearMissNamesTheCommandThatWasMeant(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "bob")
	s.run("bob send team --file " + s.file("report.pdf"))
	s.run("ann pull")
	id := s.run("ann file list --jq .[0].message_id")
	unknownID := s.Try(args("ann read 00000000")...).Status
	paths := strings.NewReplacer("$A", s.file("a.png"), "$B", s.file("b.png"), "$C", s.file("c.png"))

	for _, c := range []struct {
		typed, meant string
		status       int
	}{
		{"send bob hi", "send team/bob hi", apperr.ExitNoPeer},
		{"send @bob hi", "send team/bob hi", apperr.ExitNoPeer},
		{"send bob+ci hi", "send team/bob+ci hi", apperr.ExitNoPeer},
		{"send taem/bob hi", "send team/bob hi", apperr.ExitNoPeer},
		{"send taem hi", "send team hi", apperr.ExitNoPeer},
		{"room show taem", "room show team", apperr.ExitNoPeer},
		{"inbox --from=taem", "inbox --from=team", apperr.ExitNoPeer},
		{"search from:@bob", "search from:team/bob", apperr.ExitNoPeer},
		{"read bob", "read team/bob", unknownID},
		{"read taem", "read team", unknownID},
		{"file save report.pdf -o -", "file save " + id[:8] + " -o -", apperr.ExitUsage},
		{"send team $A", "send team --file $A", 0},
		{"send team --file $A $B", "send team --file $A --file $B", 0},
		{"send team --file $A $B $C hi", "send team --file $A --file $B --file $C hi", apperr.ExitUsage},
		{"send --file $A $B team", "send --file $A --file $B team", apperr.ExitNoPeer},
	} {
		meant := "ann " + paths.Replace(c.meant)
		s.says(c.status, ": ace --as "+meant+"\n", "ann "+paths.Replace(c.typed))
		s.run(meant)
	}

	s.run("ann contact name team/bob robert")
	s.shows("ann send team/bob hi", "to team/bob")
	s.shows("ann send robert hi", "to robert")
	s.prints("robert", "ann send team/bob hi --jq .peer_name")
}

func TestSearchFromTheOwnNameFindsOwnPosts(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "eve")
	s.run("ann send team theirs")
	s.run("eve send team mine")
	s.run("eve send team/ann private")
	s.run("eve pull")

	for name, want := range map[string]string{"team/eve": "mine", "Eve": "mine", "team/ann": "theirs"} {
		s.prints(want, "eve search --jq .[].untrusted.body.message from:"+name)
	}
}

func TestAJoinExplainsTheMembersName(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "carlo")
	s.run("carlo room leave team --yes")
	s.run("ann pull")
	link := s.run("ann room invite team --people 2 --no-wait")

	s.run("carlo join --no-wait --display-name carol " + link)
	s.omits("room remove", "ann pull")
	s.shows("carlo pull", "You keep the name carlo", "because", "ace contact name team/carlo carol")
	s.run("ann contact name team/carlo carol")

	s.run("laptop join --yes --no-wait --display-name carlo " + link)
	s.says(0, "room remove team team/carlo\n", "ann pull")
	s.says(0, "The name carlo is taken", "laptop pull")
	s.omits("room remove", "carlo pull")
	s.run("ann room remove team team/carlo --yes")
}

func TestASecondLinkAfterAnUnansweredOne(t *testing.T) {
	testsize.Long(t)
	for name, c := range map[string]struct {
		hours     int64
		cancelled []int
		want      string
	}{
		"both work":                  {25, nil, "member"},
		"the first is cancelled":     {25, []int{0}, "member"},
		"the first is refused twice": {13, []int{0}, "member"},
		"the second is cancelled":    {25, []int{1}, "member"},
		"both are cancelled":         {25, []int{0, 1}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTeam(t)
			first := s.form("1")
			second := s.run("ann room invite team --people 2 --no-wait")
			ids := strings.Fields(s.run("ann pair --list --jq sort_by(.places)[].id"))
			s.run("ann room invite team --people 3 --no-wait") // keeps the card open
			for _, i := range c.cancelled {
				s.run("ann pair --cancel " + ids[i])
			}

			s.run("eve join --yes --no-wait " + first)
			s.Ahead.Add(c.hours * 3600)
			s.run("eve join --no-wait " + second)
			s.pull("ann", "eve", "ann", "eve")
			s.prints(c.want, "eve room list --jq .[].state")
		})
	}
}

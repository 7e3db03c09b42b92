package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (s team) wantUnusedCodes(want int) {
	s.T.Helper()
	if list := s.Must("relay", "invite", "--list"); strings.Count(list, "unused") != want {
		s.T.Errorf("want %d unused codes:\n%s", want, list)
	}
}

// bob is registered, so the link's code stays unused when he takes its place.
func TestClosedLinkRegistersNobody(t *testing.T) {
	testsize.Long(t)
	for name, c := range map[string]struct{ make, close string }{
		"used room link":      {"ann room invite two --no-wait", ""},
		"undecided room link": {"ann room invite two --no-wait --confirm", ""},
		"used pairing link":   {"ann pair --no-wait", ""},
		"cancelled link":      {"ann room invite two --no-wait", "ann pair --cancel two"},
		"abandoned room":      {"ann room invite two --no-wait", "ann room leave two --yes"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTeam(t, "--registration", "closed")
			s.form("1", "bob")
			s.run("ann room create two")
			link := s.run(c.make)
			s.run("ann pull")
			s.wantUnusedCodes(1)
			if c.close == "" {
				s.run("bob join --no-wait " + link)
				c.close = "ann pull"
			}
			s.run(c.close)
			s.wantUnusedCodes(0)
			s.says(apperr.ExitNotAllowed, "already used", "dan join --yes --no-wait "+link)
		})
	}
}

func TestNameCarriesOverToTheNextRoom(t *testing.T) {
	s := newTeam(t)
	link := s.run("ann room create team --yes --relay dev --no-wait --invite 1 --display-name Lee")
	s.run("bob join --yes --no-wait --display-name Lee " + link)
	s.run("ann pull")
	s.says(0, "as team/lee-2", "bob pull")
	s.run("bob room create own")
	s.says(0, "own/lee", "bob room show own")
	if shown := s.run("bob room show own"); strings.Contains(shown, "lee-2") {
		t.Errorf("the number of another room was kept:\n%s", shown)
	}
	s.run("bob join --no-wait " + s.run("ann room create two --no-wait --invite 1"))
	s.run("ann pull")
	s.says(0, "as two/lee-2", "bob pull")
}

func TestRemovalSaysWhoStaysAContact(t *testing.T) {
	s := newTeam(t)
	s.form("2", "bob", "cy")
	s.run("ann contact name team/bob bobby")
	s.run("cy contact name team/ann annie")
	for _, name := range []string{"ann", "bob", "cy", "ann"} {
		s.run(name + " pull")
	}
	s.says(0, "bobby stays your contact", "ann room remove team bob --yes")
	if r := s.Try(args("ann room remove team cy --yes")...); r.Status != 0 || strings.Contains(r.Err, "stays your contact") {
		t.Errorf("removing a member whom the owner has not chosen: %+v", r)
	}
}

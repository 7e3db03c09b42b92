package roomcmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestARemovedMembersCopyHasAPlainCause(t *testing.T) {
	s := newTeam(t)
	s.form("2", "bob", "cy")
	id := s.run("ann send team hello --no-attempt --jq .post_id")
	s.run("ann room remove team cy --yes")
	s.pull("ann", "bob", "cy", "ann")
	s.says(0, "contact_revoked", "ann outbox show "+id)
	for _, line := range []string{"outbox show " + id, "read " + id, "outbox list", "room read team", "trace " + id} {
		shown := s.atTerminal("ann " + line)
		if strings.Contains(shown, "contact_revoked") || strings.Contains(shown, "you ended") {
			t.Errorf("%s shows:\n%s", line, shown)
		}
	}
	if shown := s.atTerminal("ann outbox show " + id); !strings.Contains(shown, "team/cy (you no longer share the room)") {
		t.Errorf("outbox show shows:\n%s", shown)
	}
}

func TestAnUnfinishedFileHasTheIDOfItsPost(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	path := filepath.Join(s.Dir, "report")
	clitest.Must(t, os.WriteFile(path, make([]byte, 3<<20), 0o600))
	id := s.run("ann send team --file " + path + " --jq .post_id")
	s.run("bob config set files.max_total 1MiB")
	s.run("bob pull")
	for _, line := range []string{"bob file list", "bob file show " + id[:8], "ann pull", "ann file list"} {
		if shown := s.atTerminal(line); !strings.Contains(shown, id[:8]) {
			t.Errorf("%s lacks %.8s:\n%s", line, id, shown)
		}
	}
}

func TestAQuerySelectsALatePostByItsArrival(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann send team minutes")
	s.Ahead.Add(2 * clitest.Day)
	s.run("bob pull")
	for line, want := range map[string]string{
		"search since:1d": "1", "search before:1d": "0", "search since:3d": "1", "search before:3d": "0",
		"inbox list --since 1d": "1", "room read team --since 1d": "1",
	} {
		s.prints(want, "bob "+line+" --jq length")
	}
}

func TestASharedPostCountsFromItsArrival(t *testing.T) {
	s := newTeam(t)
	link := s.form("2", "bob")
	s.run("ann send team minutes")
	s.Ahead.Add(3 * 3600)
	s.run("cy join --yes --no-wait " + link)
	s.pull("ann", "cy")
	s.run("ann room share team cy --last 1")
	s.prints("1", "cy room read team --since 1h --jq length")
}

func TestReadShowsThePostsID(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	id := s.run("ann send team minutes --jq .post_id")
	s.run("bob pull")
	for _, name := range []string{"ann", "bob"} {
		if shown := s.atTerminal(name + " read " + id[:8]); !strings.Contains(shown, id) {
			t.Errorf("%s reads:\n%s", name, shown)
		}
	}
}

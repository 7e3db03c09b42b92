package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestViewsOfARoomUseItsNames(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "bob")
	s.run("bob join --no-wait " + s.run("ann room create alpha --no-wait --invite 1"))
	for _, name := range []string{"ann", "bob", "ann"} {
		s.run(name + " pull")
	}
	s.says(0, "alpha/ann", "bob room show alpha")
	post := s.run("ann send team hello --jq .message_id")
	s.says(0, "waiting for team/bob", "ann room read team")
	s.says(0, "team/ann", "bob wait message")
	s.says(0, "to room team (1 other member)", "ann send team --file "+s.Write("notes.txt", "notes"))
	for _, line := range []string{
		"bob room read team", "bob inbox", "bob read " + post, "bob search hello", "bob trace " + post, "bob file list",
		"ann room read team --json", "ann trace " + post, "ann file list",
	} {
		if out := s.run(line); strings.Contains(out, "alpha/") || !strings.Contains(out, "team") {
			t.Errorf("%s:\n%s", line, out)
		}
	}
	s.run("bob contact name team/ann boss")
	s.says(0, "boss", "bob room read team")
}

// A packet is signed at each attempt, so only the thread ID can carry the time of writing.
func TestAPostCarriesItsTimeOfWriting(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann send team hello")
	written := s.run("ann room read team --jq .[].written_at")
	s.says(0, "."+written+"/", "bob room read team --jq .[].untrusted.thread_id")
	s.says(0, written, "bob room read team --jq .[].written_at")
}

func TestWordsAroundAMembership(t *testing.T) {
	s := newTeam(t)
	link := s.form("1")
	s.says(apperr.ExitUsage, "ace room invite", "bob join hello")
	s.run("bob join --yes --no-wait " + link)
	for _, command := range []string{"read", "show"} {
		if r := s.Try(args("bob room " + command + " team")...); r.Status == 0 || !strings.Contains(r.Err, "waits for its owner") {
			t.Errorf("room %s: %+v", command, r)
		}
	}
	if r := s.Try(args("ann pull")...); !strings.Contains(r.Err, "team/bob has joined") || strings.Contains(r.Out, "nothing new") {
		t.Errorf("pull: %+v", r)
	}
	s.says(0, "renamed team to work", "bob room rename team work")
	s.run("bob room leave work --yes")
	s.says(apperr.ExitUsage, "room rename", "bob room create work")
	s.run("bob room rename work old")
	s.run("bob room create work")
}

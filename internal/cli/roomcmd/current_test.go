package roomcmd_test

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// shows runs a command at a terminal, whose output must have some texts in their order.
func (s team) shows(line string, texts ...string) {
	s.T.Helper()
	out := strings.Join(strings.Fields(s.atTerminal(line)), " ")
	rest := out
	for _, text := range texts {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			s.T.Errorf("%s lacks %q: %s", line, text, out)
			return
		}
	}
}

// eventuallyShows repeats a view, whose fetch may run out of time on a busy machine.
func (s team) eventuallyShows(line, text string) {
	s.T.Helper()
	clitest.Eventually(s.T, line+" shows "+text, func() bool {
		return strings.Contains(strings.Join(strings.Fields(s.atTerminal(line)), " "), text)
	})
}

// file writes a file and returns its path.
func (s team) file(name string) string {
	path := filepath.Join(s.Dir, name)
	clitest.MustWrite(s.T, path, name)
	return path
}

func TestViewsFetchOnlyAtATerminal(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann send team first")
	s.Ahead.Add(3*3600 + 60)

	s.prints("", "bob inbox")
	s.prints("", "bob file list")
	s.says(0, "to fetch again", "bob read team/ann")
	s.says(0, "last fetched\t3 h ago", "bob status --time relative")
	s.shows("bob status --offline", "unread 0", "last fetched 3 h ago")
	s.eventuallyShows("bob status", "unread 1")

	id := s.run("ann send team/bob second --jq .message_id")
	s.eventuallyShows("bob inbox", "second")
	s.run("ann send team/bob --file " + s.file("report.pdf"))
	s.eventuallyShows("bob file list", "received")
	s.run("ann wait receipt " + id)
}

func TestAViewSaysThatItCouldNotFetch(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann send team stored")
	s.run("bob pull")

	down := " --relay http://" + clitest.FreeAddress(t)
	s.shows("bob inbox"+down, "may not be current (last fetched", "pull", "stored")
	s.shows("bob file list"+down, "may not be current")

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	clitest.Must(t, err)
	defer silent.Close()
	s.shows("bob inbox --relay http://"+silent.Addr().String(), "fetching did not finish", "stored")

	status := strings.Join(strings.Fields(s.atTerminal("bob status --relay http://"+silent.Addr().String())), " ")
	if !strings.Contains(status, "status --timeout 30s") || strings.Contains(status, "reachable no") {
		t.Errorf("status should stop waiting and leave the reachability open: %s", status)
	}
}

func TestReadShowsAConversation(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann contact name team/bob bob")
	s.run("ann send bob question")
	s.run("ann send team agenda")
	s.run("bob pull")
	s.run("bob send team/ann answer")
	s.run("bob send team minutes")
	s.run("ann pull")

	s.prints("question answer", "ann read bob --jq .untrusted.body.message")
	s.prints("agenda minutes", "ann read team --jq .untrusted.body.message")
	s.omits("question", "ann read bob --limit 1")
	s.prints("2", "ann status --jq .unseen")

	s.shows("ann read bob", "(you)", "delivered", "question", "bob", "answer")
	s.prints("1", "ann status --jq .unseen")
	s.shows("ann read team", "(you)", "agenda", "bob", "minutes")
	s.prints("[0,2]", "ann status --jq [.unseen,.unread]")

	s.run("ann room rename team deadbeef")
	unknownID := s.Try(args("ann read 00000000")...).Status
	s.says(unknownID, "no message has the ID", "ann read deadbeef")
	s.says(unknownID, "no contact or room", "ann read nobody")
	s.says(unknownID, "need a message ID", "ann read bob --mark-read")
}

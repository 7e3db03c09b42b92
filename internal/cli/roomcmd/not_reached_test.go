package roomcmd_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestAnApprovedPostSkipsAMemberThatWasNotShown(t *testing.T) {
	s := newTeam(t)
	s.run("cy join --yes --no-wait " + s.form("2", "bob"))
	s.run("ann pull")
	s.Ahead.Add(5)
	s.run(`bob config set policy.rules [{by="automatic",do="ask"}]`)
	s.Env["ACE_SENDER"] = "agent"
	id := s.run("bob send team held --no-attempt --jq .message_id")
	delete(s.Env, "ACE_SENDER")
	s.says(0, "team/cy does not get your post", "bob pull")
	s.says(0, "skipped: team/cy", "bob outbox approve "+id)
	s.pull("cy", "ann", "bob", "cy")
	s.prints("held", "ann room read team --jq .[].untrusted.body.message")
	s.prints("0", "cy room read team --jq length")
}

func TestTheAuthorLearnsHowToSendARefusedFileAgain(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	path := filepath.Join(s.Dir, "report")
	clitest.Must(t, os.WriteFile(path, make([]byte, 3<<20), 0o600))
	s.run("ann send team --file " + path)
	s.run("bob config set files.max_total 1MiB")
	s.run("bob pull")
	s.says(0, "team/ann posted a file that you had no space for", "bob room read team --all")
	s.says(0, "send team/bob --file FILE", "ann pull")
}

func TestSearchDatesAPostByItsWriting(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann send team minutes")
	s.Ahead.Add(2 * clitest.Day)
	s.run("bob pull")
	s.prints("true", "bob search minutes --jq .[]|.at-.written_at>86400")
}

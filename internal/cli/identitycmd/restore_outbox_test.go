package identitycmd

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestRestoreListsTheOutboxAndRetrySendsIt(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--name", "alice", "--relay", "dev")
	bob := s.Must("init", "--yes", "--name", "bob", "--relay", "dev", "--contact", "open", "--accept", "text,file", "--jq", ".ace_id")
	s.Must("connect", bob)
	s.Must("--as", "bob", "pull")
	s.Must("pull")
	id := s.Must("send", bob, "from the train", "--no-attempt", "--jq", ".message_id")
	s.Must("send", bob, "--file", s.Write("report", "figures"), "--no-attempt") // a retry would fail, because the backup lacks its content
	pass, file := s.Write("pass", "tuba yacht\n"), filepath.Join(s.Dir, "backup")
	s.Must("identity", "backup", "create", "--include", "store", "-o", file, "--backup-passphrase-file", pass)

	for _, restore := range [][]string{{"--replace-store"}, {"--home", filepath.Join(s.Dir, "second")}} {
		got := s.Must(append([]string{"identity", "backup", "restore", file, "--backup-passphrase-file", pass}, restore...)...)
		if !strings.Contains(got, id) || !strings.Contains(got, "outbox retry "+id[:8]+"\n") {
			t.Errorf("restore %v printed: %s", restore, got)
		}
	}
	s.Must("--home", filepath.Join(s.Dir, "second"), "outbox", "retry", id[:8])
	s.Must("--as", "bob", "pull")
	if got := s.Must("--as", "bob", "inbox", "list"); strings.Count(got, "from the train") != 1 {
		t.Errorf("bob has: %s", got)
	}

	s.Must("outbox", "abandon", id, "--yes")
	s.Try("outbox", "retry", id)
	if got := s.Must("outbox", "show", id, "--jq", ".state"); got != "abandoned" {
		t.Errorf("the abandoned message is %s after a retry", got)
	}

	third := []string{"--home", filepath.Join(s.Dir, "third")}
	s.Must(append(third, "identity", "backup", "restore", file, "--backup-passphrase-file", pass)...)
	s.Ahead.Store(core.MaxLifetime + 86400)
	if r := s.Try(append(third, "outbox", "retry", id)...); r.Status == 0 || !strings.Contains(r.Err, "no longer recognise a repeat") {
		t.Errorf("retry after the peer may have forgotten the message: %+v", r)
	}

	s.Ahead.Store(0)
	s.Says(0, "now act as bob", "identity", "destroy", "alice", "--confirm", "alice", "--yes")
}

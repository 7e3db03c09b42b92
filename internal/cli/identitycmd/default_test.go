package identitycmd

import (
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFirstIdentityStaysTheDefault(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	for name, add := range map[string]func(s *clitest.Stage){
		"init": func(s *clitest.Stage) { s.Must("init", "--yes", "--no-publish", "--name", "agent") },
		"new":  func(s *clitest.Stage) { s.Must("identity", "new", "agent", "--yes") },
		"restore": func(s *clitest.Stage) {
			pass := s.Write("pass", "tuba yacht\n")
			s.Must("--home", filepath.Join(s.Dir, "other"), "identity", "new", "agent", "--yes")
			s.Must("--home", filepath.Join(s.Dir, "other"), "identity", "backup", "create", "-o", filepath.Join(s.Dir, "backup"), "--backup-passphrase-file", pass)
			s.Must("identity", "backup", "restore", filepath.Join(s.Dir, "backup"), "--backup-passphrase-file", pass)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := clitest.NewStage(t)
			want := func(name string) {
				t.Helper()
				if got := s.Must("identity", "show", "--jq", ".name"); got != name {
					t.Errorf("commands act as %s, want %s", got, name)
				}
			}
			s.Must("identity", "new", "mine", "--yes")
			add(s)
			want("mine")
			s.Must("identity", "new", "third", "--yes")
			s.Must("identity", "rename", "agent", "bot")
			want("mine")
			s.Must("identity", "rename", "mine", "work")
			want("work")
			s.Must("identity", "destroy", "work", "--yes", "--confirm", "work")
			s.Says(apperr.ExitUsage, "choose one with --as", "identity", "show")
			s.Must("identity", "use", "third")
			want("third")
		})
	}
}

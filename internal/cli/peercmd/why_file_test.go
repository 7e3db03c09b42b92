package peercmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// The parts of a file are refused before its message has had an attempt.
func TestWhyOfARefusedFile(t *testing.T) {
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Must("--as", "bob", "contact", "block", "--yes", s.Must("identity", "show", "--jq", ".ace_id"))

	path := filepath.Join(s.Dir, "report.txt")
	clitest.Must(t, os.WriteFile(path, []byte("all is well"), 0o600))
	s.Says(apperr.ExitOK, "has probably blocked you", "send", bob, "--file", path)
	s.Says(apperr.ExitOK, "has probably blocked you", "why", bob)
	s.Says(apperr.ExitOK, "has probably blocked you", "status")
}

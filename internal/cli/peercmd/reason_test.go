package peercmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestRejectWithReason(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.BesideRelay(t)
	s.Must("init", "--yes", "--name", "bob", "--relay", "dev", "--contact", "open")
	alice := s.Must("identity", "show", "default", "--jq", ".ace_id")
	bob := s.Must("identity", "show", "bob", "--jq", ".ace_id")
	reject := func(reason string) {
		s.Must("--as", "default", "connect", bob)
		s.Must("--as", "bob", "pull")
		s.Says(apperr.ExitUsage, "at most 512 bytes", "--as", "bob", "contact", "reject", alice, "--reason", strings.Repeat("x", 513))
		s.Must("--as", "bob", "contact", "reject", alice, "--reason", reason)
	}
	reject("ask me in May")
	s.Says(apperr.ExitOK, `"untrusted":{"note":"ask me in May"}`, "--as", "default", "pull", "--json")
	reject("still \x1b[31mno")
	if r := s.Try("--as", "default", "wait", "contact", bob); !strings.Contains(r.Err, "still") || strings.Contains(r.Err, "\x1b") {
		t.Errorf("wait contact: %+v", r)
	}
}

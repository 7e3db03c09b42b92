package identitycmd

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// recovering returns the command that recovers the stage's default identity.
func recovering(s *clitest.Stage, options ...string) []string {
	next := filepath.Join(s.Dir, ".config", "ace-recovery", "default.next-root")
	return append([]string{"identity", "recover", "--yes", "--next-root", next}, options...)
}

// otherMachine returns an empty stage that uses the same relay.
func otherMachine(s *clitest.Stage) *clitest.Stage {
	other := clitest.NewStage(s.T)
	other.Env["XDG_RUNTIME_DIR"] = s.Env["XDG_RUNTIME_DIR"]
	return other
}

// A rehearsal must detect a next root that was used on another machine.
func TestRehearsalAsksTheHomeRelay(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	const unknown = "cannot tell whether this recovery key was used on another machine"
	t.Run("spent elsewhere", func(t *testing.T) {
		s := clitest.BesideRelay(t)
		s.Says(apperr.ExitOK, `"relay_checked":true`, recovering(s, "--rehearse", "--json")...)
		otherMachine(s).Must(recovering(s, "--from-relay", "dev")...)
		s.Says(apperr.ExitNoIdentity, "was already used (for key change 1)", recovering(s, "--rehearse")...)
		s.Says(apperr.ExitOK, unknown, recovering(s, "--rehearse", "--no-publish")...)
	})
	t.Run("relay away", func(t *testing.T) {
		relay := testnet.RefusingURL(t)
		s := clitest.NewStage(t)
		s.Must("init", "--yes", "--no-publish", "--relay", relay, "--allow-loopback")
		s.Says(apperr.ExitOK, "could not get the log from the home relay", recovering(s, "--rehearse")...)
		s.Says(apperr.ExitOK, unknown, recovering(s, "--rehearse", "--quiet")...)
		s.Says(apperr.ExitOK, `"relay_checked":false`, recovering(s, "--rehearse", "--json")...)
		if r := s.Try(recovering(s, "--rehearse", "--from-relay", relay)...); r.Status == apperr.ExitOK || strings.Contains(r.Err, "--no-publish") {
			t.Errorf("a relay that is named has to answer, also with --no-publish: %+v", r)
		}
	})
}

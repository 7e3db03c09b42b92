package identitycmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestDelegateIfDue(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	for _, step := range []struct {
		day    int64
		renews bool
		seq    string
	}{{0, false, "1"}, {149, false, "1"}, {151, true, "2"}, {152, false, "2"}, {400, true, "3"}} {
		s.Ahead.Store(step.day * 86400)
		r := s.Try("identity", "delegate", "--if-due")
		if printed := r.Out+r.Err != ""; r.Status != apperr.ExitOK || printed != step.renews {
			t.Errorf("day %d: %+v", step.day, r)
		}
		if seq := s.Must("identity", "show", "--jq", ".kel_seq"); seq != step.seq {
			t.Errorf("day %d: the log ends at %s, want %s", step.day, seq, step.seq)
		}
	}

	s.Says(apperr.ExitOK, `"due":false`, "identity", "delegate", "--if-due", "--json")
	s.Says(apperr.ExitUsage, "every day", "identity", "delegate", "--if-due", "--not-after", "30d")
}

func TestPlanSaysWhenItShortensTheKeysLife(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish", "--relay", "https://relay.example")
	s.Must("identity", "delegate", "--no-publish", "--not-after", "366d")
	s.Says(apperr.ExitOK, "shorter life", "identity", "rotate", "--no-publish", "--dry-run")

	plan := s.Must("identity", "rotate", "--no-publish", "--dry-run", "--not-after", "366d")
	if strings.Contains(plan, "shorter life") {
		t.Errorf("the advice does not help:\n%s", plan)
	}
}

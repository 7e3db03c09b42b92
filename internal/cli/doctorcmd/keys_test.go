package doctorcmd

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/keystore"
)

func nextRoot(s *clitest.Stage) string {
	return filepath.Join(s.Dir, ".config/ace-recovery/default.next-root")
}

func TestDoctorOfKeys(t *testing.T) {
	t.Parallel()
	var text []byte
	runScenarios(t, false, []scenario{
		{name: "ends", code: "signing_key", severity: severityWarning, cause: func(s *clitest.Stage) { s.Must("identity", "delegate", "--not-after", "5d") }},
		{name: "ended", code: "signing_key", severity: severityProblem, cause: func(s *clitest.Stage) { s.Ahead.Store(200 * 86400) }},
		{name: "log", code: "identity", severity: severityProblem,
			cause: func(s *clitest.Stage) {
				var err error
				text, err = os.ReadFile(s.At("kel.json"))
				clitest.Must(s.T, err)
				clitest.Must(s.T, os.WriteFile(s.At("kel.json"), []byte("[]"), 0o600))
			},
			repair: func(s *clitest.Stage) { clitest.Must(s.T, os.WriteFile(s.At("kel.json"), text, 0o600)) }},
		{name: "key of another", code: "keys", severity: severityProblem,
			cause: func(s *clitest.Stage) {
				var err error
				text, err = os.ReadFile(s.At("agent.key"))
				clitest.Must(s.T, err)
				s.Must("identity", "use", "default")
				s.Must("init", "--yes", "--no-publish", "--name", "other")
				other, err := os.ReadFile(filepath.Join(filepath.Dir(s.At("")), "other", "agent.key"))
				clitest.Must(s.T, err)
				clitest.Must(s.T, os.WriteFile(s.At("agent.key"), other, 0o600))
			},
			repair: func(s *clitest.Stage) { clitest.Must(s.T, os.WriteFile(s.At("agent.key"), text, 0o600)) }},
	})
}

func TestDoctorOfTheNextRoot(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	moved := filepath.Join(s.Dir, "moved")
	clitest.Must(t, os.Rename(nextRoot(s), moved))
	checkScenario(s, scenario{
		code: "next_root", severity: severityWarning, cause: func(s *clitest.Stage) { clitest.Must(s.T, os.Rename(moved, nextRoot(s))) },
		repair: func(s *clitest.Stage) { clitest.Must(s.T, os.Rename(nextRoot(s), moved)) },
	})
}

func TestDoctorOfAnIdentityWithoutARelay(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	if f := examine(s).has("no_relay", severityWarning); f == nil || *f.Advice != "choose one: ace publish --relay URL" {
		t.Errorf("%+v", f)
	}
	s.Relay()
	s.Must("publish", "--relay", "dev", "--allow-loopback")
	if f := examine(s, "--allow-loopback").has("no_relay", severityWarning); f != nil {
		t.Errorf("afterwards: %+v", f)
	}
}

// grow appends so many delegations to the log of the identity default.
func grow(s *clitest.Stage, events int) {
	s.T.Helper()
	store, err := keystore.Open(s.At(""))
	clitest.Must(s.T, err)
	now := time.Now().Unix()
	log, err := store.Log(now)
	clitest.Must(s.T, err)
	for range events {
		now = max(now, log.Events()[log.Seq()].TS) + 1
		log, err = store.Delegate(keystore.Renewal{After: log.LastHash(), NotAfter: now + 100*86400, Command: "test"}, now)
		clitest.Must(s.T, err)
	}
}

// The three limits of a log: for strangers, for a routine rotation and for an emergency.
// Recovery frees the room again.
func TestDoctorOfTheBudget(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	for _, step := range []struct {
		events         int
		code, severity string
	}{
		{30, "kel_budget", severityOK}, {1, "kel_strangers", severityNotice}, {97, "kel_budget", severityWarning}, {1, "kel_budget", severityProblem},
	} {
		if step.severity != severityOK && examine(s).has(step.code, step.severity) != nil {
			t.Errorf("%+v: before", step)
		}
		grow(s, step.events)
		if examine(s).has(step.code, step.severity) == nil {
			t.Errorf("%+v: not found", step)
		}
	}
	s.Ahead.Store(600) // the events of the test are dated ahead
	s.Must("identity", "recover", "--yes", "--next-root", nextRoot(s))
	r := examine(s)
	if r.has("kel_strangers", severityNotice) != nil || r.has("kel_budget", severityOK) == nil {
		t.Errorf("%+v", r)
	}
}

package doctorcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// The relay shares the stage's clock, but its Date header uses the system's.
func TestDoctorChecksPublishedDocuments(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	down := testnet.RefusingURL(t)
	runScenarios(t, true, []scenario{
		{name: "ended", code: "descriptor", severity: severityProblem, cause: func(s *clitest.Stage) { s.Ahead.Store(8 * clitest.Day) }},
		{name: "idle", code: "descriptor", severity: severityNotice, cause: func(s *clitest.Stage) { s.Ahead.Store(4 * clitest.Day) }},
		{name: "ending", code: "descriptor", severity: severityWarning, cause: func(s *clitest.Stage) { s.Ahead.Store(6*clitest.Day + 3600) }},
		{name: "of an earlier key", code: "descriptor", severity: severityProblem, cause: func(s *clitest.Stage) { s.Must("identity", "delegate", "--no-publish") }},
		{name: "never", code: "descriptor", severity: severityWarning, cause: func(s *clitest.Stage) { clitest.Must(s.T, os.Remove(s.At("store.db"))) }},
		{name: "withdrawn", code: "withdrawn", severity: severityNotice, cause: func(s *clitest.Stage) { s.Must("unpublish", "--yes") }},
		{name: "not registered", code: "registration", severity: severityProblem, cause: func(s *clitest.Stage) { s.Must("identity", "delegate", "--no-publish") }},
		{name: "not served", code: "served", severity: severityProblem, cause: func(s *clitest.Stage) { s.Ahead.Store(8 * clitest.Day) }},
		{name: "card", code: "card", severity: severityWarning, cause: func(s *clitest.Stage) { s.Must("card", "set", "--description", "x", "--no-publish") }},
		{name: "handle", code: "handle", severity: severityProblem, cause: func(s *clitest.Stage) {
			s.Must("card", "set", "--handle", "alice", "--no-publish", "--yes", "--confirm", "alice")
		}},
		{name: "down", code: "relay", severity: severityProblem, cause: func(s *clitest.Stage) { s.Env["ACE_RELAY"] = down }, repair: func(s *clitest.Stage) { delete(s.Env, "ACE_RELAY") }},
		{name: "clock of a few seconds", code: "clock", severity: severityNotice, cause: func(s *clitest.Stage) { s.Skew.Store(20) }, repair: func(s *clitest.Stage) { s.Skew.Store(2) }},
		{name: "clock behind", code: "clock", severity: severityWarning, cause: func(s *clitest.Stage) { s.Skew.Store(-100) }, repair: func(s *clitest.Stage) { s.Skew.Store(0) }},
		{name: "clock ahead", code: "clock", severity: severityProblem, cause: func(s *clitest.Stage) { s.Skew.Store(400) }, repair: func(s *clitest.Stage) { s.Skew.Store(0) }},
		{name: "file of a relay", code: "dev_relay", severity: severityNotice, cause: func(s *clitest.Stage) {
			clitest.Must(s.T, os.WriteFile(filepath.Join(s.Dir, "runtime/ace/dev-relay-stale.json"), []byte(`{"url":"`+down+`","pid":2147483000}`), 0o600))
		}},
	})
}

func TestDoctorOfBlocks(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	bob := s.Befriend()
	checkScenario(s, scenario{code: "blocks", severity: severityWarning, cause: func(s *clitest.Stage) {
		s.Must("contact", "block", bob, "--yes", "--relay", testnet.RefusingURL(t))
	}})
}

// Permits that expire soon, have expired, or were signed with a replaced key.
func TestDoctorOfPermits(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	for _, i := range []scenario{
		{name: "ends", code: "permit_issued", severity: severityNotice, cause: func(s *clitest.Stage) { s.Ahead.Store(25 * clitest.Day) }},
		{name: "ended", code: "permit_issued", severity: severityWarning, cause: func(s *clitest.Stage) { s.Ahead.Store(31 * clitest.Day) }},
		{name: "void", code: "permit_issued", severity: severityWarning, cause: func(s *clitest.Stage) {
			s.Must("identity", "delegate", "--no-publish")
			s.Must("publish")
		}},
		{name: "held", code: "permit_held", severity: severityNotice, cause: func(s *clitest.Stage) { s.Ahead.Store(25 * clitest.Day) }},
		{name: "held and void", code: "permit_held", severity: severityWarning, cause: func(s *clitest.Stage) {
			s.Must("--as", "bob", "identity", "delegate")
			s.Must("lookup", s.Must("--as", "bob", "identity", "show", "--jq", ".ace_id"))
		}},
	} {
		t.Run(i.name, func(t *testing.T) {
			s := clitest.NewStage(t)
			s.Relay()
			s.Must("init", "--yes", "--relay", "dev", "--contact", "open", "--accept", "text")
			bob := s.Befriend()
			i.repair = func(s *clitest.Stage) {
				s.Must("--as", "bob", "publish")
				f := examine(s, "--offline").has(i.code, i.severity)
				want := "permit renew " + bob
				if s.Ahead.Load() > 0 { // bob's last known descriptor has expired, so he may be absent
					want = "maintain"
				}
				if f.Fix == nil || (*f.Fix)[len("ace --as default "):] != want {
					s.T.Errorf("%+v, want %s", f, want)
				}
				follow(s, *f.Fix)
				s.Must("--as", "bob", "pull")
				s.Must("pull")
			}
			checkScenario(s, i)
		})
	}
}

// A restored identity that its relay has not seen yet.
func TestDoctorOfTheRestored(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	pass, file := s.Write("pass", "tuba yacht\n"), filepath.Join(s.Dir, "backup")
	s.Must("identity", "backup", "create", "-o", file, "--backup-passphrase-file", pass)
	checkScenario(s, scenario{code: "restored", severity: severityWarning, cause: func(s *clitest.Stage) {
		clitest.Must(s.T, os.RemoveAll(s.At("")))
		s.Must("identity", "backup", "restore", file, "--backup-passphrase-file", pass, "--offline")
	}})
}

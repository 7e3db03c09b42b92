package doctorcmd

import (
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Each way in which a passphrase source can fail. The cases share one identity, because
// unlocking is slow.
func TestDoctorOfThePassphrase(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	file := func(s *clitest.Stage, text string) string {
		path := s.Write("pass", text)
		writeConfig(s, "[passphrase]\nsource = \"file\"\nfile = \""+path+"\"\n")
		return path
	}
	command := func(line string) func(*clitest.Stage) {
		return func(s *clitest.Stage) {
			writeConfig(s, "[passphrase]\nsource = \"command\"\ntimeout = \"300ms\"\ncommand = ["+line+"]\n")
		}
	}
	s := clitest.NewStage(t)
	path := file(s, "tuba yacht\n")
	s.Must("init", "--yes", "--no-publish")
	for _, c := range []struct {
		name, code, severity string
		cause                func(*clitest.Stage)
	}{
		{"no file", "passphrase", severityProblem, func(s *clitest.Stage) { clitest.Must(s.T, os.Remove(path)) }},
		{"empty file", "passphrase", severityProblem, func(s *clitest.Stage) { file(s, "\n") }},
		{"no command", "passphrase", severityProblem, command(`"/no/such/program"`)},
		{"failing command", "passphrase", severityProblem, command(`"false"`)},
		{"slow command", "passphrase", severityProblem, command(`"sleep", "60"`)},
		{"none", "passphrase", severityProblem, func(s *clitest.Stage) { writeConfig(s, "[passphrase]\nsource = \"none\"\n") }},
		{"prompt", "passphrase", severityNotice, func(s *clitest.Stage) { writeConfig(s, "") }},
		{"wrong", "keys", severityProblem, func(s *clitest.Stage) { file(s, "something else\n") }},
	} {
		c.cause(s)
		if r := examine(s); r.has(c.code, c.severity) == nil || r.has("keys", severityOK) != nil {
			t.Errorf("%s: %+v", c.name, r)
		}
	}
	file(s, "tuba yacht\n")
	checkScenario(s, scenario{code: "passphrase", severity: severityProblem, cause: func(s *clitest.Stage) { chmod(s, path, 0o644) }})
	chmod(s, path, 0o644)
	if r := examine(s, "--fix"); r.has("passphrase", severityOK) == nil || r.has("keys", severityOK) == nil || len(r.Fixed) != 1 {
		t.Errorf("after --fix: %+v", r)
	}
}

// A passphrase source is configured, but the keys are not encrypted.
func TestDoctorOfUnsealedKeys(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	if examine(s).has("passphrase", severityNotice) == nil {
		t.Error("nothing is said of keys without a passphrase")
	}
	path := s.Write("pass", "tuba yacht\n")
	checkScenario(s, scenario{
		code: "passphrase", severity: severityWarning, cause: func(s *clitest.Stage) { writeConfig(s, "[passphrase]\nsource = \"file\"\nfile = \""+path+"\"\n") },
		repair: func(s *clitest.Stage) { s.Must("identity", "passphrase", "--new-passphrase-file", path) },
	})
}

// The finding names the reason why a passphrase command failed.
func TestDoctorReportsASlowCommand(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	writeConfig(s, "[passphrase]\nsource = \"file\"\nfile = \""+s.Write("pass", "tuba yacht\n")+"\"\n")
	s.Must("init", "--yes", "--no-publish")
	writeConfig(s, "[passphrase]\nsource = \"command\"\ntimeout = \"100ms\"\ncommand = [\"sleep\", \"60\"]\n")
	if f := examine(s).has("passphrase", severityProblem); f == nil || !strings.Contains(f.Message, "did not finish within 100ms") {
		t.Errorf("%+v", f)
	}
	s.Env["ACE_PASSPHRASE"] = "tuba yacht"
	r := examine(s)
	if r.has("passphrase", severityNotice) == nil || r.has("keys", severityOK) == nil {
		t.Errorf("from the environment: %+v", r)
	}
}

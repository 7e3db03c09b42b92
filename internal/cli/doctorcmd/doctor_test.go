package doctorcmd

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// scenario causes a real fault, and names the expected finding and its repair.
type scenario struct {
	name           string
	code, severity string
	cause          func(*clitest.Stage)
	repair         func(*clitest.Stage) // nil runs the finding's fix command
	fixes          bool                 // --fix also repairs it
	args           []string             // of doctor
}

// examine runs ace doctor and checks that its exit status matches the findings.
func examine(s *clitest.Stage, args ...string) doctorResult {
	s.T.Helper()
	r := s.Try(append([]string{"doctor", "--json"}, args...)...)
	var answer doctorResult
	if err := json.Unmarshal([]byte(r.Out), &answer); err != nil {
		s.T.Fatalf("status %d: %s%s", r.Status, r.Out, r.Err)
	}
	for _, f := range answer.Findings {
		if (f.Severity == severityWarning || f.Severity == severityProblem) && f.Fix == nil && f.Advice == nil {
			s.T.Errorf("no next step: %+v", f)
		}
	}
	bad := answer.Worst == severityWarning || answer.Worst == severityProblem
	if bad != (r.Status == apperr.ExitLocal) || !bad && r.Status != apperr.ExitOK {
		s.T.Errorf("status %d where the worst is a %s", r.Status, answer.Worst)
	}
	return answer
}

// has returns the finding of a code and severity, nil without one.
func (r doctorResult) has(code, severity string) *finding {
	for i, f := range r.Findings {
		if f.Code == code && f.Severity == severity {
			return &r.Findings[i]
		}
	}
	return nil
}

// follow runs the fix command of a finding.
func follow(s *clitest.Stage, line string) {
	s.T.Helper()
	if args, ok := strings.CutPrefix(line, "ace "); ok {
		s.Must(append(strings.Fields(args), "--yes")...)
		return
	}
	if out, err := exec.Command("sh", "-c", line).CombinedOutput(); err != nil {
		s.T.Fatalf("%s: %v: %s", line, err, out)
	}
}

// checkScenario checks that doctor reports the fault only between its cause and its
// repair.
func checkScenario(s *clitest.Stage, i scenario) {
	s.T.Helper()
	if f := examine(s, i.args...).has(i.code, i.severity); f != nil {
		s.T.Fatalf("before: %+v", f)
	}
	i.cause(s)
	found := examine(s, i.args...)
	f := found.has(i.code, i.severity)
	switch {
	case f == nil:
		s.T.Fatalf("not found: %+v", found.Findings)
	case f.Fix == nil && i.repair == nil:
		s.T.Fatalf("no fix command: %+v", f)
	case i.repair != nil:
		i.repair(s)
	default:
		follow(s, *f.Fix)
	}
	if f := examine(s, i.args...).has(i.code, i.severity); f != nil {
		s.T.Errorf("afterwards: %+v", f)
	}
	if !i.fixes {
		return
	}
	i.cause(s)
	fixed := examine(s, append(i.args, "--fix")...)
	if f := fixed.has(i.code, i.severity); f != nil || !slices.ContainsFunc(fixed.Fixed, func(m appliedFix) bool { return m.Code == i.code }) {
		s.T.Errorf("after --fix: %+v, fixed %+v", f, fixed.Fixed)
	}
}

// runScenarios checks each scenario on a new identity, with or without a relay.
func runScenarios(t *testing.T, atRelay bool, all []scenario) {
	for _, i := range all {
		t.Run(i.name, func(t *testing.T) {
			s := clitest.NewStage(t)
			if atRelay {
				s.Relay()
				s.Must("init", "--yes", "--relay", "dev")
			} else {
				s.Must("init", "--yes", "--no-publish")
			}
			checkScenario(s, i)
		})
	}
}

func writeConfig(s *clitest.Stage, text string) {
	s.T.Helper()
	clitest.Must(s.T, os.MkdirAll(filepath.Join(s.Dir, ".config/ace"), 0o700))
	clitest.Must(s.T, os.WriteFile(filepath.Join(s.Dir, ".config/ace/config.toml"), []byte(text), 0o600))
}

func chmod(s *clitest.Stage, path string, mode os.FileMode) {
	s.T.Helper()
	clitest.Must(s.T, os.Chmod(path, mode))
}

// A healthy identity has nothing that is worse than a notice, and doctor does not
// change it.
func TestDoctorOfTheHealthy(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev", "--handle", "alice")
	for _, args := range [][]string{nil, {"--fix"}, {"--offline"}} {
		r, worst := examine(s, args...), severityOK
		if r.has("disk_sync", severityNotice) != nil { // the disk may really be slow
			worst = severityNotice
		}
		ill := slices.ContainsFunc(r.Findings, func(f finding) bool { return f.Severity != severityOK && f.Code != "disk_sync" })
		if ill || r.Worst != worst || len(r.Fixed) > 0 {
			t.Errorf("%v: %+v", args, r)
		}
	}
	text := s.Must("doctor")
	for _, want := range []string{"ok\tclock\t", "ok\tregistration\t", "ok\tserved\t", "ok\thandle\t@alice@", "ok\trelay_disk_space\t", "\tdisk_sync\t"} {
		if !strings.Contains(text, want) {
			t.Errorf("lacks %q: %s", want, text)
		}
	}
	if offline := s.Must("doctor", "--offline"); strings.Contains(offline, "clock") || strings.Contains(offline, "\tregistration\t") {
		t.Errorf("--offline asked the relay: %s", offline)
	}
}

func TestDoctorWithoutAnIdentity(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	checkScenario(s, scenario{code: "identity", severity: severityProblem, cause: func(s *clitest.Stage) {
		clitest.Must(s.T, os.RemoveAll(filepath.Join(s.Dir, ".local")))
		clitest.Must(s.T, os.RemoveAll(filepath.Join(s.Dir, ".config")))
	}})
	s.Must("init", "--yes", "--no-publish", "--name", "other")
	clitest.Must(t, os.Remove(filepath.Join(s.Dir, ".local", "share", "ace", "first-identity")))
	if r := s.Try("doctor"); r.Status != apperr.ExitUsage || !strings.Contains(r.Err, "--as") {
		t.Errorf("two identities: status %d: %s", r.Status, r.Err)
	}
}

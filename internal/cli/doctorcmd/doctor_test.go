package doctorcmd

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// illness is a fault that is made for real, what doctor finds of it, and what mends
// it.
type illness struct {
	name           string
	code, severity string
	make           func(*clitest.Stage)
	mend           func(*clitest.Stage) // nil: the command of the finding
	fixes          bool                 // --fix mends it as well
	args           []string             // of doctor
}

// examine runs ace doctor on the identity default of the stage.
func examine(s *clitest.Stage, args ...string) doctorResult {
	s.T.Helper()
	r := s.Try(append([]string{"doctor", "--json"}, args...)...)
	var answer doctorResult
	if err := json.Unmarshal([]byte(r.Out), &answer); err != nil {
		s.T.Fatalf("status %d: %s%s", r.Status, r.Out, r.Err)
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

// follow runs the command that mends a finding.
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

// sufferFrom shows that doctor does not find an illness before it is there, finds it
// then, and does not after its command, or what else mends it, has been run.
func sufferFrom(s *clitest.Stage, i illness) {
	s.T.Helper()
	if f := examine(s, i.args...).has(i.code, i.severity); f != nil {
		s.T.Fatalf("before: %+v", f)
	}
	i.make(s)
	found := examine(s, i.args...)
	f := found.has(i.code, i.severity)
	switch {
	case f == nil:
		s.T.Fatalf("not found: %+v", found.Findings)
	case f.Fix == nil && f.Advice == nil && i.severity != severityNotice:
		s.T.Errorf("nothing is said that mends it: %+v", f)
	case f.Fix == nil && i.mend == nil:
		s.T.Fatalf("no command mends it: %+v", f)
	case i.mend != nil:
		i.mend(s)
	default:
		follow(s, *f.Fix)
	}
	if f := examine(s, i.args...).has(i.code, i.severity); f != nil {
		s.T.Errorf("afterwards: %+v", f)
	}
	if !i.fixes {
		return
	}
	i.make(s)
	fixed := examine(s, append(i.args, "--fix")...)
	if f := fixed.has(i.code, i.severity); f != nil || !slices.ContainsFunc(fixed.Fixed, func(m mended) bool { return m.Code == i.code }) {
		s.T.Errorf("after --fix: %+v, fixed %+v", f, fixed.Fixed)
	}
}

// suffer suffers each illness on an identity of its own without a relay, or with one.
func suffer(t *testing.T, atRelay bool, all []illness) {
	for _, i := range all {
		t.Run(i.name, func(t *testing.T) {
			s := clitest.NewStage(t)
			if atRelay {
				s.Relay()
				s.Must("init", "--yes", "--relay", "dev")
			} else {
				s.Must("init", "--yes", "--no-publish")
			}
			sufferFrom(s, i)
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
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	sufferFrom(s, illness{code: "identity", severity: severityProblem, make: func(s *clitest.Stage) {
		clitest.Must(s.T, os.RemoveAll(filepath.Join(s.Dir, ".local")))
		clitest.Must(s.T, os.RemoveAll(filepath.Join(s.Dir, ".config")))
	}})
	s.Must("init", "--yes", "--no-publish", "--name", "other")
	if r := s.Try("doctor"); r.Status != apperr.ExitUsage || !strings.Contains(r.Err, "--as") {
		t.Errorf("two identities: status %d: %s", r.Status, r.Err)
	}
}

package doctorcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Other commands refuse unsafe files, but doctor must still run and report them.
func TestDoctorOfFiles(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	old := time.Now().Add(-2 * leftoverAge)
	left := func(s *clitest.Stage, path string) {
		clitest.Must(s.T, os.WriteFile(path, nil, 0o600))
		clitest.Must(s.T, os.Chtimes(path, old, old))
	}
	home := func(s *clitest.Stage) string { return filepath.Join(s.Dir, ".local/share/ace") }
	runScenarios(t, false, []scenario{
		{name: "home", code: "file_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) { chmod(s, home(s), 0o755) }},
		{name: "folder", code: "file_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) { chmod(s, s.At(""), 0o750) }},
		{name: "key", code: "file_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) { chmod(s, s.At("agent.key"), 0o640) }},
		{name: "log", code: "file_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) { chmod(s, s.At("kel.json"), 0o602) }},
		{name: "closed", code: "file_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) { chmod(s, s.At("settings.toml"), 0o400) }},
		{name: "store", code: "file_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) {
			s.Must("status")
			chmod(s, s.At("store.db"), 0o644)
		}},
		{name: "recovery key", code: "file_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) {
			chmod(s, filepath.Join(s.Dir, ".config/ace-recovery/default.next-root"), 0o644)
		}},
		{name: "link", code: "file_link", severity: severityWarning, cause: func(s *clitest.Stage) {
			clitest.Must(s.T, os.Rename(s.At("agent.key"), filepath.Join(s.Dir, "key")))
			clitest.Must(s.T, os.Symlink(filepath.Join(s.Dir, "key"), s.At("agent.key")))
		}, repair: func(s *clitest.Stage) { clitest.Must(s.T, os.Rename(filepath.Join(s.Dir, "key"), s.At("agent.key"))) }},
		{name: "broken link", code: "file_link", severity: severityProblem, cause: func(s *clitest.Stage) {
			clitest.Must(s.T, os.Symlink(filepath.Join(s.Dir, "nowhere"), s.At("draft")))
		}, repair: func(s *clitest.Stage) { clitest.Must(s.T, os.Mkdir(filepath.Join(s.Dir, "nowhere"), 0o700)) }},
		{name: "pipe", code: "file_kind", severity: severityWarning, cause: func(s *clitest.Stage) { clitest.Must(s.T, syscall.Mkfifo(s.At("pipe"), 0o600)) },
			repair: func(s *clitest.Stage) { clitest.Must(s.T, os.Rename(s.At("pipe"), filepath.Join(s.Dir, "pipe"))) }},
		{name: "temporary", code: "temporary_file", severity: severityNotice, fixes: true, cause: func(s *clitest.Stage) { left(s, s.At(".new-123")) }},
		{name: "unfinished", code: "unfinished_identity", severity: severityNotice, fixes: true, cause: func(s *clitest.Stage) {
			dir := filepath.Join(home(s), "identities", ".new-9")
			clitest.Must(s.T, os.Mkdir(dir, 0o700))
			left(s, filepath.Join(dir, "root.key"))
			clitest.Must(s.T, os.Chtimes(dir, old, old))
		}},
		{name: "scratch", code: "scratch", severity: severityWarning, fixes: true, cause: func(s *clitest.Stage) {
			clitest.Must(s.T, os.Mkdir(filepath.Join(home(s), ".scratch"), 0o700))
			left(s, filepath.Join(home(s), ".scratch", "store.db"))
		}},
		{name: "change", code: "change_interrupted", severity: severityNotice, cause: func(s *clitest.Stage) { clitest.Must(s.T, os.Mkdir(s.At("change.new"), 0o700)) }},
	})
}

// Only root can change a file's owner, so --fix does not try.
func TestDoctorOfOwners(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root gives files away")
	}
	runScenarios(t, false, []scenario{
		{name: "key", code: "file_owner", severity: severityProblem, cause: func(s *clitest.Stage) { clitest.Must(s.T, os.Chown(s.At("root.key"), 12345, -1)) }},
	})
}

// A temporary file that a process may still be writing is left alone.
func TestDoctorKeepsRecentFiles(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	clitest.Must(t, os.WriteFile(s.At(".new-1"), nil, 0o600))
	if r := examine(s, "--fix"); r.has("leftovers", severityOK) == nil || len(r.Fixed) > 0 {
		t.Errorf("%+v", r)
	}
	if _, err := os.Stat(s.At(".new-1")); err != nil {
		t.Error(err)
	}
}

func TestDoctorOfLocks(t *testing.T) {
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	path := s.At("store.db-receive.lock")
	lock, err := ownerfile.Acquire(path, "ace listen", 1_700_000_000)
	clitest.Must(t, err)
	want := fmt.Sprintf(`"ace listen" (pid %d) holds the lock for receiving since 2023-11-14T22:13:20Z.`, os.Getpid())
	if f := examine(s).has("lock", severityOK); f == nil || f.Message != want {
		t.Errorf("held: %+v, want %s", f, want)
	}
	// The same lock, by a process of another machine.
	text, err := os.ReadFile(path)
	clitest.Must(t, err)
	foreign := []byte(`{"pid":2147483000,"cmd":"ace listen","since":1}`)
	clitest.Must(t, os.WriteFile(path, foreign, 0o600))
	if f := examine(s).has("lock_foreign", severityWarning); f == nil {
		t.Error("nothing is said of a holder that is not there")
	}
	clitest.Must(t, os.WriteFile(path, text, 0o600))
	clitest.Must(t, lock.Release())
	if examine(s).has("locks", severityOK) == nil {
		t.Error("a lock is held after its release")
	}
	handlers, err := ownerfile.Acquire(s.At("store.db-handlers.lock"), "ace listen", 1)
	clitest.Must(t, err)
	if examine(s).has("lock", severityOK) == nil {
		t.Error("nothing is said of the lock for handlers")
	}
	clitest.Must(t, handlers.Release())
	// A killed process leaves its record, and the next holder replaces it.
	clitest.Must(t, os.WriteFile(path, foreign, 0o600))
	if examine(s).has("lock_left", severityNotice) == nil {
		t.Error("nothing is said of a holder that was killed")
	}
	lock, err = ownerfile.Acquire(path, "ace pull", 1_700_000_000)
	clitest.Must(t, err)
	clitest.Must(t, lock.Release())
	if examine(s).has("lock_left", severityNotice) != nil {
		t.Error("a lock that was acquired again still has its old holder")
	}
}

func TestDoctorOfTheConfiguration(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	repair := func(s *clitest.Stage) { writeConfig(s, "default_identity = \"default\"\n") }
	runScenarios(t, false, []scenario{
		{name: "unknown key", code: "config", severity: severityProblem, repair: repair, cause: func(s *clitest.Stage) { writeConfig(s, "default_idenity = \"x\"\n") }},
		{name: "no TOML", code: "config", severity: severityProblem, repair: repair, cause: func(s *clitest.Stage) { writeConfig(s, "x = = 1") }},
		{name: "half a source", code: "config", severity: severityProblem, repair: repair, cause: func(s *clitest.Stage) { writeConfig(s, "[passphrase]\nsource = \"file\"\n") }},
		{name: "nobody", code: "config_identity", severity: severityProblem, cause: func(s *clitest.Stage) { writeConfig(s, "default_identity = \"nobody\"\n") }},
		{name: "section", code: "config_identity", severity: severityNotice, repair: repair, cause: func(s *clitest.Stage) { writeConfig(s, "[identities.nobody]\nrelay = \"https://relay.example\"\n") }},
		{name: "writable", code: "config_mode", severity: severityProblem, fixes: true, cause: func(s *clitest.Stage) {
			writeConfig(s, "utc = true\n")
			chmod(s, filepath.Join(s.Dir, ".config/ace/config.toml"), 0o666)
		}},
	})
	text, commerce := profile.OfficialByID("ace:text:1"), profile.OfficialByID("ace:commerce:1")
	rule := func(id, digest string) func(*clitest.Stage) {
		return func(s *clitest.Stage) { writeConfig(s, fmt.Sprintf("[accept]\n%q = { digest = %q }\n", id, digest)) }
	}
	runScenarios(t, false, []scenario{
		{name: "a rule of no profile", code: "config_accept", severity: severityWarning, cause: rule("ace:txet:1", text.Digest), repair: rule(text.ID, text.Digest)},
		{name: "a rule of another digest", code: "config_accept", severity: severityWarning, cause: rule(text.ID, commerce.Digest), repair: rule(text.ID, text.Digest)},
		{name: "a rule not enabled", code: "config_accept", severity: severityWarning, cause: rule(commerce.ID, commerce.Digest)},
		{name: "a rule of core", code: "config_accept", severity: severityWarning, cause: rule(profile.CoreID, text.Digest), repair: rule(text.ID, text.Digest)},
	})
	// The valid keys of the file still apply.
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish", "--name", "other")
	s.Must("init", "--yes", "--no-publish")
	writeConfig(s, "default_identity = \"default\"\ndefault_idenity = \"x\"\n")
	r := examine(s)
	if f := r.has("config", severityProblem); f == nil || f.Advice == nil || *f.Advice != `did you mean "default_identity"?` || r.ACEID == nil {
		t.Errorf("%+v", r)
	}
	if r := s.Try("status"); r.Status != apperr.ExitUsage {
		t.Errorf("another command tolerates it: status %d", r.Status)
	}
}

// Root must not be advised to take over the files of a service user.
func TestDoctorOfAnotherUsersHome(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can change owners")
	}
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	clitest.Must(t, filepath.WalkDir(filepath.Join(s.Dir, ".local/share/ace"), func(path string, _ os.DirEntry, _ error) error {
		return os.Chown(path, 12345, 12345)
	}))
	r := examine(s, "--fix")
	if len(r.Findings) != 1 || r.Findings[0].Fix != nil || !strings.Contains(*r.Findings[0].Advice, "sudo -u '#12345' ace --home ") {
		t.Errorf("%+v", r.Findings)
	}
}

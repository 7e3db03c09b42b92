package identitycmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// withBackup returns an identity with a contact, a received message and a backup of
// both, and the command that restores it.
func withBackup(t *testing.T) (s *clitest.Stage, bob string, restore []string) {
	s = clitest.BesideRelay(t)
	bob = s.Befriend()
	s.Must("--as", "bob", "pull")
	s.Must("--as", "bob", "send", s.Must("identity", "show", "--jq", ".ace_id"), "keep this")
	s.Must("pull")
	pass, file := s.Write("pass", "tuba yacht\n"), filepath.Join(s.Dir, "backup")
	s.Must("identity", "backup", "create", "-o", file, "--include", "store", "--backup-passphrase-file", pass)
	return s, bob, []string{"identity", "backup", "restore", file, "--backup-passphrase-file", pass}
}

func TestRestoreOverALostStore(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, size := range map[string]int64{"emptied": 0, "damaged": 20000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, bob, restore := withBackup(t)
			s.Must("identity", "delegate") // the local keys are newer than the backup's
			clitest.Must(t, os.Truncate(s.At("store.db"), size))
			s.Says(apperr.ExitStorage, "storage_failed", "inbox", "list")
			s.Says(apperr.ExitLocal, "ace identity backup restore FILE", "doctor")
			kept := s.Must(append(restore, "--jq", ".old_store")...)
			if info, err := os.Stat(filepath.Join(kept, "store.db")); err != nil || info.Size() != size {
				t.Errorf("the previous store was not kept: %v", err)
			}
			s.Says(apperr.ExitOK, "keep this", "inbox", "list")
			s.Says(apperr.ExitOK, "relayed", "send", bob, "back again")
			s.Must("--as", "bob", "pull")
			s.Says(apperr.ExitOK, "back again", "--as", "bob", "inbox", "list")
		})
	}
}

func TestStartingOverIsReported(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s, _, restore := withBackup(t)
	clitest.Must(t, os.Truncate(s.At("store.db"), 0))
	s.Says(apperr.ExitStorage, "mv "+s.At("store.db"), "pull")
	clitest.Must(t, os.Rename(s.At("store.db"), s.At("store.db.old")))
	s.Says(apperr.ExitOK, "warning: the store of default was removed", "pull")
	if r := s.Try("audit", "--event", "store.recreated"); strings.Count(r.Out, "store.recreated") != 1 || strings.Contains(r.Err, "was removed") {
		t.Errorf("want one audit row and no second warning: %+v", r)
	}
	s.Says(apperr.ExitUsage, "--replace-store", restore...)
	s.Must(append(restore, "--replace-store")...)
	s.Says(apperr.ExitOK, "keep this", "inbox", "list")
}

func TestRenamingAnUnusedIdentityLosesNoStore(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Must("identity", "new", "first", "--yes")
	s.Must("identity", "rename", "first", "second")
	if r := s.Try("status"); r.Status != apperr.ExitOK || r.Err != "" {
		t.Errorf("%+v", r)
	}
}

func TestRecoveryOnAnotherMachine(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	// The old machine's log ends before, at or after the end of the recovered one.
	for renewals := range 3 {
		s, bob, restore := withBackup(t)
		for range renewals {
			s.Must("identity", "delegate")
		}
		if r := s.Try("send", bob, "before"); r.Status != apperr.ExitOK || r.Err != "" {
			t.Errorf("before the recovery: %+v", r)
		}
		other := otherMachine(s)
		other.Must(recovering(s, "--from-relay", "dev")...)
		const replaced = "were replaced on another machine"
		s.Says(apperr.ExitOK, replaced, "status")
		s.Says(apperr.ExitOK, `"keys_replaced":true`, "status", "--json")
		s.Ahead.Add(60) // send checks the keys once a minute
		s.Says(apperr.ExitOK, replaced, "send", bob, "after")
		s.Says(apperr.ExitLocal, replaced, "doctor")
		// The recovered identity has a new vault key.
		other.Says(apperr.ExitStorage, "cannot decrypt the messages in the backup", append(restore, "--replace-store")...)
	}
}

func TestInitWithoutAWritableHome(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Env["XDG_CONFIG_HOME"] = filepath.Join(s.Dir, "config")
	clitest.Must(t, os.Mkdir(s.Env["XDG_CONFIG_HOME"], 0o700))
	clitest.MustWrite(t, filepath.Join(s.Env["XDG_CONFIG_HOME"], "ace-recovery"), "") // a file blocks the folder, even for root
	s.Says(apperr.ExitStorage, "--next-root-out FILE", "init", "--yes")
	s.Must("init", "--yes", "--next-root-out", filepath.Join(s.Dir, "next-root"))
}

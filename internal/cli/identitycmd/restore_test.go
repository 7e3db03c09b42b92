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

// appendEvent makes an identity of the stage sign one more event and publish it.
func appendEvent(s *clitest.Stage, name string) {
	s.T.Helper()
	s.Must("--as", name, "identity", "delegate")
}

// A backup that lacks an event known to the relay is refused. With --offline it is
// restored, but cannot sign or use the relay (01#rotation-and-recovery).
func TestRestoreBehindTheRelay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--name", "alice", "--relay", "dev")
	pass, file := s.Write("pass", "tuba yacht\n"), filepath.Join(s.Dir, "alice.backup")
	s.Must("--as", "alice", "identity", "backup", "create", "-o", file, "--backup-passphrase-file", pass)
	appendEvent(s, "alice")

	next := filepath.Join(s.Dir, ".config", "ace-recovery", "alice.next-root")
	second := []string{"--home", filepath.Join(s.Dir, "second")}
	restore := append(second, "identity", "backup", "restore", file, "--backup-passphrase-file", pass)
	r := s.Try(restore...)
	if r.Status != apperr.ExitNotAuthentic || !strings.Contains(r.Err, "kel_conflict") || !strings.Contains(r.Err, "hint: another installation") {
		t.Errorf("status %d: %s", r.Status, r.Err)
	}
	if _, err := os.Lstat(filepath.Join(s.Dir, "second", "identities", "alice")); err == nil {
		t.Error("it was restored all the same")
	}
	s.Must(append(restore, "--offline")...)
	for range 2 {
		if r := s.Try(append(second, "publish")...); r.Status != apperr.ExitNotAuthentic || !strings.Contains(r.Err, "hint: another installation") {
			t.Errorf("publish: status %d: %s", r.Status, r.Err)
		}
	}
	// Peers would reject anything that it signs.
	peer := "ace:sha256:" + strings.Repeat("0", 64)
	for _, args := range [][]string{{"delegation", "issue", peer}, {"contact", "invite", peer, "-o", filepath.Join(s.Dir, "invitation")}, {"send", peer, "hello"}} {
		r := s.Try(append(second, args...)...)
		if r.Status != apperr.ExitNotAuthentic || r.Out != "" || !strings.Contains(r.Err, "hint: another installation") {
			t.Errorf("%v: status %d, printed %q: %s", args, r.Status, r.Out, r.Err)
		}
	}
	for _, args := range [][]string{{"delegate"}, {"delegate", "--no-publish"}, {"rotate", "--yes", "--no-publish", "--next-root", next}} {
		if r := s.Try(append(append(second, "identity"), args...)...); r.Status != apperr.ExitNotAuthentic && r.Status != apperr.ExitNoIdentity {
			t.Errorf("%v: status %d: %s", args, r.Status, r.Err)
		}
	}
	// Recovery with the next root still works.
	s.Must(append(second, "identity", "recover", "--yes", "--next-root", next)...)
	if got := s.Must(append(second, "status", "--jq", ".registered")...); got != "true" {
		t.Errorf("registered: %s", got)
	}
}

// A relay that serves nothing of an identity any more still refuses a log that
// lacks what it knew (07#registration).
func TestRestoreBehindTheHorizon(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--name", "alice", "--relay", "dev")
	pass, file := s.Write("pass", "tuba yacht\n"), filepath.Join(s.Dir, "alice.backup")
	s.Must("--as", "alice", "identity", "backup", "create", "-o", file, "--backup-passphrase-file", pass)
	appendEvent(s, "alice")
	s.Must("--as", "alice", "unpublish", "--yes")

	second := []string{"--home", filepath.Join(s.Dir, "second")}
	if got := s.Must(append(second, "identity", "backup", "restore", file, "--backup-passphrase-file", pass, "--jq", ".relay_check")...); got != "unknown" {
		t.Errorf("relay_check %q", got)
	}
	r := s.Try(append(second, "publish")...)
	if r.Status != apperr.ExitPermanent || !strings.Contains(r.Err, "hint: another installation") {
		t.Errorf("publish: status %d: %s", r.Status, r.Err)
	}
}

// A destroyed identity without later events can be restored under another name.
func TestRestoreAfterDestroy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--name", "alice", "--relay", "dev")
	pass, file := s.Write("pass", "tuba yacht\n"), filepath.Join(s.Dir, "alice.backup")
	s.Must("--as", "alice", "identity", "backup", "create", "-o", file, "--backup-passphrase-file", pass)
	s.Must("identity", "destroy", "alice", "--yes", "--confirm", "alice")
	restore := []string{"identity", "backup", "restore", file, "--backup-passphrase-file", pass}
	if r := s.Try(restore...); r.Status != apperr.ExitUsage {
		t.Errorf("status %d: %s", r.Status, r.Err)
	}
	s.Must(append(restore, "--name", "again")...)
	s.Must("--as", "again", "publish")
	appendEvent(s, "again") // it may sign again
	if got := s.Must("--as", "again", "identity", "show", "--jq", ".kel_seq"); got != "2" {
		t.Errorf("kel_seq %s", got)
	}
}

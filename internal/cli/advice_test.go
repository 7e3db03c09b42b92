package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Who accepted a stranger by itself was once told that the stranger had admitted it.
func TestNewsOfAContactIsTrueForBoth(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Must("init", "--yes", "--name", "bob", "--relay", "dev", "--contact", "open", "--accept", "text", "--jq", ".ace_id")
	s.Must("--as", "default", "connect", bob)
	s.Says(apperr.ExitOK, "is in contact with you", "--as", "bob", "pull")
	s.Says(apperr.ExitOK, "is in contact with you", "--as", "default", "pull")
}

func TestProfileThatCannotBeRemoved(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	s.Says(apperr.ExitUsage, "is always enabled and cannot be removed", "profile", "remove", "core")
	s.Says(apperr.ExitUsage, `there is no profile "other"`, "profile", "remove", "other")
}

// The advice was once to connect, which fails for a blocked peer too.
func TestRenewalForABlockedPeer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Must("contact", "block", "--yes", bob)
	s.Says(apperr.ExitNotAllowed, "ace contact unblock", "permit", "renew", bob)
	s.Must("contact", "unblock", bob)
	s.Must("connect", bob)
}

// The advice was once to look the issuer up, which the command has just done.
func TestVoidCredentialNeedsANewOne(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	file := filepath.Join(s.Dir, "credential.json")
	clitest.Must(t, os.WriteFile(file, []byte(s.Must("delegation", "issue", s.Befriend())), 0o600))
	s.Must("identity", "delegate")
	if r := s.Try("--as", "bob", "delegation", "verify", file); r.Status == apperr.ExitOK || !strings.Contains(r.Err, "ask the issuer for a new credential") {
		t.Errorf("%+v", r)
	}
}

// By a clock that is behind, young permits were once called void.
func TestPermitsAheadOfTheClock(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	s.Befriend()
	s.Ahead.Store(-900)
	if r := s.Try("doctor"); strings.Count(r.Out, "is dated ahead of the clock") != 2 || strings.Contains(r.Out, "permit renew") {
		t.Errorf("%+v", r)
	}
	if out := s.Must("permit", "list"); strings.Count(out, "\tahead\t") != 2 {
		t.Error(out)
	}
}

// A new key leaves each backup behind the log. What it holds is not lost by that.
func TestAdviceAboutABackupOfAnOlderKey(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	clitest.MustWrite(t, p.Path("pass"), "a long passphrase\n")
	backup, pass, home := p.Path("backup"), "--backup-passphrase-file="+p.Path("pass"), "--home="+p.Path("new")
	p.Must("--as", "alice", "identity", "backup", "create", "-o", backup, "--include", "store", pass)
	p.Says(apperr.ExitOK, "older backups lack the new key", "--as", "alice", "identity", "delegate", "--yes")
	p.Says(apperr.ExitNotAuthentic, "restore --offline", home, "identity", "backup", "restore", backup, pass)
	p.Must(home, "identity", "backup", "restore", backup, pass, "--offline")
	p.Must(home, "identity", "recover", "--yes", "--next-root", p.Path(".config/ace-recovery/alice.next-root"), "--new-next-root-out", p.Path("next"))
	p.Says(apperr.ExitOK, "relayed", home, "send", p.Bob, "back")
}

// A listener needs the passphrase again at the next signing key, maybe months later.
func TestAdviceAboutAListenerWithTheOldPassphrase(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	clitest.MustWrite(t, p.Path("pass"), "a long passphrase\n")
	p.Listen(nil)
	p.Says(apperr.ExitOK, "restart it with the new passphrase", "identity", "passphrase", "bob", "--new-passphrase-file", p.Path("pass"))
}

func TestPullAfterARecoveryElsewhere(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	p.Must("--home="+p.Path("new"), "identity", "recover", "--yes", "--from-relay", "dev",
		"--next-root", p.Path(".config/ace-recovery/alice.next-root"), "--new-next-root-out", p.Path("next"))
	if r := p.Try("--as", "alice", "pull"); r.Status == apperr.ExitOK || !strings.Contains(r.Err, "your keys were replaced on another machine") {
		t.Errorf("%+v", r)
	}
}

func TestWrongRelayAddressNamesTheRightOne(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	address := clitest.FreeAddress(t)
	public := "http://" + address
	s.Relay("--listen", address)
	s.Must("init", "--yes", "--relay", "dev")
	r := s.Try("pull", "--relay", strings.Replace(public, "127.0.0.1", "localhost", 1))
	if r.Status == apperr.ExitOK || !strings.Contains(r.Err, `its public URL is "`+public+`"`) {
		t.Errorf("%+v", r)
	}
}

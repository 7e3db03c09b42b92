package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Who accepted a stranger by itself was once told that the stranger had admitted it.
func TestNewsOfAContactIsTrueForBoth(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	bob := s.must("init", "--yes", "--name", "bob", "--relay", "dev", "--contact", "open", "--accept", "text", "--jq", ".ace_id")
	s.must("--as", "default", "connect", bob)
	s.says(exitOK, "is in contact with you", "--as", "bob", "pull")
	s.says(exitOK, "is in contact with you", "--as", "default", "pull")
}

func TestProfileThatCannotBeRemoved(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	s.says(exitUsage, "is always enabled and cannot be removed", "profile", "remove", "core")
	s.says(exitUsage, `there is no profile "other"`, "profile", "remove", "other")
}

// The advice was once to connect, which fails for a blocked peer too.
func TestRenewalForABlockedPeer(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	bob := s.befriend()
	s.must("contact", "block", "--yes", bob)
	s.says(exitNotAllowed, "ace contact unblock", "permit", "renew", bob)
	s.must("contact", "unblock", bob)
	s.must("connect", bob)
}

// The advice was once to look the issuer up, which the command has just done.
func TestVoidCredentialNeedsANewOne(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	file := filepath.Join(s.dir, "credential.json")
	must(t, os.WriteFile(file, []byte(s.must("delegation", "issue", s.befriend())), 0o600))
	s.must("identity", "delegate")
	if r := s.try("--as", "bob", "delegation", "verify", file); r.status == exitOK || !strings.Contains(r.err, "ask the issuer for a new one") {
		t.Errorf("%+v", r)
	}
}

// By a clock that is behind, young permits were once called void.
func TestPermitsAheadOfTheClock(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	s.befriend()
	s.ahead.Store(-900)
	if r := s.try("doctor"); strings.Count(r.out, "is dated ahead of the clock") != 2 || strings.Contains(r.out, "permit renew") {
		t.Errorf("%+v", r)
	}
	if out := s.must("permit", "list"); strings.Count(out, "\tahead\t") != 2 {
		t.Error(out)
	}
}

// A new key leaves each backup behind the log. What it holds is not lost by that.
func TestAdviceAboutABackupOfAnOlderKey(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	mustWrite(t, p.path("pass"), "a long passphrase\n")
	backup, pass, home := p.path("backup"), "--backup-passphrase-file="+p.path("pass"), "--home="+p.path("new")
	p.must("--as", "alice", "identity", "backup", "create", "-o", backup, "--include", "store", pass)
	p.says(exitOK, "make a new backup", "--as", "alice", "identity", "delegate", "--yes")
	p.says(exitNotAuthentic, "restore --offline", home, "identity", "backup", "restore", backup, pass)
	p.must(home, "identity", "backup", "restore", backup, pass, "--offline")
	p.must(home, "identity", "recover", "--yes", "--next-root", p.path(".config/ace-recovery/alice.next-root"), "--new-next-root-out", p.path("next"))
	p.says(exitOK, "relayed", home, "send", p.bob, "back")
}

// A listener needs the passphrase again at the next signing key, maybe months later.
func TestAdviceAboutAListenerWithTheOldPassphrase(t *testing.T) {
	oneThing(t)
	p := newPair(t)
	mustWrite(t, p.path("pass"), "a long passphrase\n")
	p.listen(nil)
	p.says(exitOK, "start it again with the new passphrase", "identity", "passphrase", "bob", "--new-passphrase-file", p.path("pass"))
}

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

package peercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// The permit that follows a new key goes out once, and may be lost.
func TestWhyOfAVoidPermit(t *testing.T) {
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Must("--as", "bob", "identity", "delegate")
	s.Says(apperr.ExitOK, "the peer must run ace permit renew", "why", bob)
}

// A relay refuses a blocked sender as it does one without a permit.
func TestWhyOfARefusedPermit(t *testing.T) {
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Must("--as", "bob", "contact", "block", "--yes", s.Must("identity", "show", "--jq", ".ace_id"))
	s.Must("send", bob, "hi")
	s.Says(apperr.ExitOK, "has probably blocked you", "why", bob)
	s.Says(apperr.ExitOK, "refused your last message", "status")
	s.Must("--as", "bob", "identity", "delegate")
	if out := s.Must("why", bob); !strings.Contains(out, "you need a new permit") || strings.Contains(out, "blocked") {
		t.Errorf("a void permit is reason enough:\n%s", out)
	}
}

func TestWhyOfADenial(t *testing.T) {
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Env["ACE_CONFIG"] = filepath.Join(s.Dir, "deny.toml")
	for direction, want := range map[string]string{"out": "so you cannot send it.", "in": "so it is quarantined on arrival."} {
		clitest.Must(t, os.WriteFile(s.Env["ACE_CONFIG"], []byte("[[policy.rules]]\ndo = 'deny'\ndirection = '"+direction+"'\n"), 0o600))
		s.Says(apperr.ExitOK, want, "why", bob)
	}
}

func TestWhyNamesTheIdentityInItsHints(t *testing.T) {
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	s.Befriend()
	peer := s.Must("identity", "show", "--jq", ".ace_id")
	s.Must("--as", "bob", "send", peer, "hi")
	s.Says(apperr.ExitOK, "ace --as bob outbox list", "--as", "bob", "why", peer)
}

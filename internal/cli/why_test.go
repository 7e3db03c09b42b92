package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The permit that follows a new key goes out once, and may be lost.
func TestWhyOfAVoidPermit(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	bob := s.befriend()
	s.must("--as", "bob", "identity", "delegate")
	s.says(exitOK, "ask it to run ace permit renew", "why", bob)
}

// A relay refuses a blocked sender as it does one without a permit.
func TestWhyOfARefusedPermit(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	bob := s.befriend()
	s.must("--as", "bob", "contact", "block", "--yes", s.must("identity", "show", "--jq", ".ace_id"))
	s.must("send", bob, "hi")
	s.says(exitOK, "has probably blocked you", "why", bob)
	s.must("--as", "bob", "identity", "delegate")
	if out := s.must("why", bob); !strings.Contains(out, "failed with not_permitted.") {
		t.Errorf("a void permit is reason enough:\n%s", out)
	}
}

func TestWhyOfADenial(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	bob := s.befriend()
	s.env["ACE_CONFIG"] = filepath.Join(s.dir, "deny.toml")
	for direction, want := range map[string]string{"out": ": none leaves.", "in": ": one that comes is set aside in quarantine."} {
		must(t, os.WriteFile(s.env["ACE_CONFIG"], []byte("[[policy.rules]]\ndo = 'deny'\ndirection = '"+direction+"'\n"), 0o600))
		s.says(exitOK, want, "why", bob)
	}
}

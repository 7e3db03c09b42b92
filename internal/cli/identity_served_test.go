package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A recovery on a bare machine once dropped the settlement methods without a word.
func TestBareRecoveryNamesWhatItLeaves(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	s.befriend()
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "file.json")
		must(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	for _, p := range []string{"commerce", "delegation", file(s.must("profile", "new", "example:note:1"))} {
		s.must("profile", "install", "--yes", p)
	}
	s.must("delegation", "publish", file(s.must("--as", "bob", "delegation", "issue", s.must("identity", "show", "--jq", ".ace_id"))))
	s.must("card", "set", "--settlement", "stripe-link,stablecoin:eip155:1/erc20:0xbad", "--pay", "eip155:1:0xbad", "--erc8004", "eip155:1:0xbad=7")

	bare := s.bare()
	log := filepath.Join(s.dir, ".local", "share", "ace", "identities", "default", "kel.json")
	for _, want := range []string{`"permits_voided":null`, "no relay has shown a card", "no relay has shown a descriptor"} {
		bare.says(exitOK, want, s.recovering("--kel", log, "--dry-run", "--json")...)
	}
	plan := bare.must(s.recovering("--from-relay", "dev")...)
	for _, want := range []string{
		"permits voided\tall", "ace --as default card set --pay ACCOUNT", "card set --erc8004", "card set --settlement stripe-link,stablecoin:ASSET",
		"card set --accept", "delegation publish FILE", "example:note:1", "profile install FILE", "connect PEER",
	} {
		if !strings.Contains(plan, want) {
			t.Errorf("no %q in:\n%s", want, plan)
		}
	}
	if card := bare.must("card", "show"); !strings.Contains(card, "stripe-link") || strings.Contains(card+plan, "0xbad") || strings.Contains(plan, "ace:core") {
		t.Errorf("%s\n%s", plan, card)
	}
}

// A peer that has pinned a dropped key drops the fresh permit, which goes out once.
func TestPermitAfterAFork(t *testing.T) {
	oneThing(t)
	for name, command := range map[string]string{"folder": "permit renew", "bare": "connect"} {
		t.Run(name, func(t *testing.T) {
			s := besideRelay(t)
			s.must("identity", "delegate")
			bob, own := s.befriend(), s.must("identity", "show", "--jq", ".ace_id")
			owner := s
			if name == "bare" {
				owner = s.bare()
			}
			owner.says(exitOK, "after that, ace --as default "+command+" PEER gives it a permit", s.recovering("--from-relay", "dev")...)
			owner.must("maintain")
			s.must("--as", "bob", "pull")
			s.must("--as", "bob", "lookup", own)
			s.says(exitOK, `"can_send":false`, "--as", "bob", "why", own, "--json")
			owner.must(append(strings.Fields(command), bob)...)
			s.must("--as", "bob", "pull")
			s.says(exitOK, `"state":"relayed"`, "--as", "bob", "send", own, "hi", "--json")
		})
	}
}

package identitycmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// A recovery on a new machine must list every setting that it does not restore.
func TestBareRecoveryListsOmittedSettings(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	s.Befriend()
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "file.json")
		clitest.Must(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	for _, p := range []string{"commerce", "delegation", file(s.Must("profile", "new", "example:note:1"))} {
		s.Must("profile", "install", "--yes", p)
	}
	s.Must("delegation", "publish", file(s.Must("--as", "bob", "delegation", "issue", s.Must("identity", "show", "--jq", ".ace_id"))))
	s.Must("card", "set", "--settlement", "stripe-link,stablecoin:eip155:1/erc20:0xbad", "--pay", "eip155:1:0xbad", "--erc8004", "eip155:1:0xbad=7")

	bare := otherMachine(s)
	log := filepath.Join(s.Dir, ".local", "share", "ace", "identities", "default", "kel.json")
	for _, want := range []string{`"permits_voided":null`, "no relay served a card", "no relay knows them"} {
		bare.Says(apperr.ExitOK, want, recovering(s, "--kel", log, "--dry-run", "--json")...)
	}
	plan := bare.Must(recovering(s, "--from-relay", "dev")...)
	for _, want := range []string{
		"permits voided\tall", "card set --pay ACCOUNT", "card set --erc8004", "card set --settlement stripe-link,stablecoin:ASSET",
		"card set --accept", "delegation publish FILE", "example:note:1", "profile install FILE", "contact invite PEER",
	} {
		if !strings.Contains(plan, want) {
			t.Errorf("no %q in:\n%s", want, plan)
		}
	}
	if card := bare.Must("card", "show"); !strings.Contains(card, "stripe-link") || strings.Contains(card+plan, "0xbad") || strings.Contains(plan, "ace:core") {
		t.Errorf("%s\n%s", plan, card)
	}
}

package identitycmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestRelayAddListRemove(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, home, second, _ := twoRelays(t)
	relay := func(status int, want string, args ...string) {
		t.Helper()
		p.Says(status, want, append([]string{"--as", "bob", "identity", "relay"}, args...)...)
	}
	relay(apperr.ExitUsage, "only relay", "remove", home)
	relay(apperr.ExitUsage, "not a relay of bob", "remove", second)
	if r := p.Try("--as", "bob", "identity", "relay", "add", "http://"+clitest.FreeAddress(t)); r.Status == apperr.ExitOK || !strings.Contains(r.Err, "was not added") {
		t.Errorf("%+v", r)
	}

	relay(apperr.ExitOK, "you also receive at "+second+"\ntold 1 contact", "add", " "+second+"/")
	relay(apperr.ExitOK, "told 0 contacts", "add", second)
	relay(apperr.ExitOK, `[["`+home+`",true,"ok"],["`+second+`",false,"ok"]]`, "list", "--jq", "map([.url, .home, .state])")
	relay(apperr.ExitOK, `["unknown","unknown"]`, "list", "--offline", "--jq", "map(.state)")
	p.Must("--as", "alice", "pull")
	p.Says(apperr.ExitOK, second+" of ", "--as", "alice", "why", p.Bob)
	relay(apperr.ExitUsage, "identity move "+second, "remove", home)

	relay(apperr.ExitOK, "told 1 contact", "remove", second)
	relay(apperr.ExitOK, `["`+home+`"]`, "list", "--jq", "map(.url)")

	// A move to the second relay leaves the first.
	relay(apperr.ExitOK, second, "add", second)
	p.Must("--as", "bob", "identity", "move", second, "--yes")
	relay(apperr.ExitOK, `[["`+second+`","ok"]]`, "list", "--jq", "map([.url, .state])")
}

func TestFirstRelayBecomesTheHome(t *testing.T) {
	t.Parallel()
	p, home, _, _ := twoRelays(t)
	p.Must("init", "--yes", "--name", "carol")
	p.Says(apperr.ExitOK, "your home relay is "+home, "--as", "carol", "--allow-loopback", "identity", "relay", "add", home)
	p.Says(apperr.ExitOK, "true", "--as", "carol", "--allow-loopback", "status", "--jq", ".reachable")
}

func TestPublishExt(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "profile", "install", p.Write("note.json", p.Must("profile", "new", "example:note:1")))
	publish := func(status int, want, text string) {
		t.Helper()
		p.Says(status, want, "--as", "bob", "publish", "--ext", p.Write("ext.json", text))
	}
	publish(apperr.ExitOK, "published your public keys", "\ufeff{\r\n  \"example:note:1\": {\"colour\": \"blue\\u009b\"}\r\n}\r\n")
	for text, want := range map[string]string{
		`[]`:                     "must be a JSON object",
		`{"colour": "blue"}`:     "ace profile install",
		`{"example:note:1": 1}`:  "must be a JSON object",
		`{"ace:commerce:1": {}}`: "--settlement",
		`{"example:note:1": {"a": "` + strings.Repeat("a", 40_000) + `"}}`: "the limit is",
	} {
		publish(apperr.ExitUsage, want, text)
	}
	p.Must("--as", "bob", "publish", "--force") // the values are saved
	if shown := p.Must("--as", "alice", "lookup", p.Bob); !strings.Contains(shown, `example:note:1 {"colour":"blue`) || strings.Contains(shown, "\u009b") {
		t.Errorf("lookup shows %q", shown)
	}
	publish(apperr.ExitOK, "published your public keys", "{}")
	if shown := p.Must("--as", "alice", "lookup", p.Bob); strings.Contains(shown, "colour") {
		t.Errorf("lookup shows %q", shown)
	}
}

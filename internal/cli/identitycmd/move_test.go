package identitycmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// twoRelays returns a pair, the URL of its relay, and that of a second relay with its
// own stage.
func twoRelays(t *testing.T) (p *clitest.Pair, old, next string, other *clitest.Stage) {
	p, other = clitest.NewPair(t), clitest.NewStage(t)
	var ready view.RelayReady
	clitest.Must(t, json.Unmarshal([]byte(other.Relay()), &ready))
	return p, p.Must("identity", "show", "bob", "--jq", ".relay"), ready.URL, other
}

func handleAt(name, relay string) string {
	return "@" + name + "@" + strings.TrimPrefix(relay, "http://")
}

func TestMove(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, old, next, _ := twoRelays(t)
	p.Must("--as", "alice", "send", handleAt("bob", old), "before")

	p.Says(apperr.ExitOK, `{"action":"move","from":"`+old+`","to":"`+next+`","handle":"`+handleAt("bob", next)+`","contacts":1}`,
		"--as", "bob", "identity", "move", next, "--dry-run", "--json")
	p.Says(apperr.ExitDeclined, "permanent handle "+handleAt("bob", next), "--as", "bob", "identity", "move", next)
	p.Says(apperr.ExitOK, old, "--as", "bob", "status", "--jq", ".relay")
	if r := p.Try("--as", "alice", "lookup", handleAt("bob", next)); r.Status == apperr.ExitOK {
		t.Errorf("published without confirmation: %+v", r)
	}

	p.Says(apperr.ExitOK, "told 1 contact\nfetched 1 message from "+old, "--as", "bob", "identity", "move", " "+next+"/", "--yes")
	p.Says(apperr.ExitOK, `["`+next+`",true,[]]`, "--as", "bob", "status", "--jq", "[.relay, .reachable, .warnings]")
	p.Says(apperr.ExitOK, "told 0 contacts\nfetched 0 messages", "--as", "bob", "identity", "move", next, "--yes")

	// The old handle keeps working for a contact, even before it has fetched the news.
	for _, handle := range []string{handleAt("bob", old), handleAt("bob", next)} {
		p.Says(apperr.ExitOK, next, "--as", "alice", "send", handle, "after", "--jq", ".relay")
	}
	p.Says(apperr.ExitOK, "2 messages", "--as", "bob", "pull")
	p.Says(apperr.ExitOK, "3 receipts", "--as", "alice", "pull")
}

func TestMoveThatIsRefusedChangesNothing(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, old, next, other := twoRelays(t)
	other.Must("init", "--yes", "--relay", "dev", "--handle", "bob")
	move := []string{"--as", "bob", "identity", "move", "--yes"}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{next}, "--handle NAME"},
		{[]string{next, "--handle", "b0b"}, "--handle NAME"}, // only publishing shows that it is too similar
		{[]string{"http://" + clitest.FreeAddress(t)}, "has not moved"},
		{[]string{next, "--handle", "robert", "--no-handle"}, "cannot be used together"},
		{[]string{"relay"}, "https://HOST"},
	} {
		if r := p.Try(append(move, c.args...)...); r.Status == apperr.ExitOK || !strings.Contains(r.Err, c.want) {
			t.Errorf("%v: %+v", c.args, r)
		}
		p.Says(apperr.ExitOK, `["`+handleAt("bob", old)+`",true]`, "--as", "bob", "status", "--jq", "[.handle, .reachable]")
	}
	p.Must("--as", "bob", "maintain")
	p.Must("--as", "alice", "pull")
	p.Says(apperr.ExitOK, old, "--as", "alice", "send", p.Bob, "hello", "--jq", ".relay")
	p.Says(apperr.ExitOK, "reachable as "+handleAt("robert", next), append(move, next, "--handle", "Robert")...)
}

func TestMoveUpdatesTheConfiguration(t *testing.T) {
	t.Parallel()
	p, old, next, _ := twoRelays(t)
	p.Env["ACE_CONFIG"] = p.Write("config.toml", "[identities.bob]\nrelay = \""+old+"\" # mine\n")
	p.Must("--as", "bob", "identity", "move", next, "--yes")
	if got := p.File("config.toml"); !strings.Contains(got, next+`" # mine`) {
		t.Errorf("configuration: %s", got)
	}
	p.Says(apperr.ExitOK, next, "--as", "bob", "status", "--jq", ".relay")
}

func TestRelayChangedInTheConfiguration(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, _, next, _ := twoRelays(t)
	alice := p.Must("identity", "show", "alice", "--jq", ".ace_id")
	p.Env["ACE_CONFIG"] = p.Write("config.toml", "[identities.bob]\nrelay = \""+next+"\"\n")
	const findings = `[.findings[] | select(.code == "move").severity]`
	doctor := func(want string) {
		t.Helper()
		if r := p.Try("--as", "bob", "doctor", "--offline", "--jq", findings); strings.TrimSpace(r.Out) != want {
			t.Errorf("want %s: %+v", want, r)
		}
	}
	doctor(`["problem"]`)
	p.Must("--as", "bob", "publish")
	doctor(`["warning"]`)
	p.Says(apperr.ExitOK, "1 contact may still send to the old one", "--as", "bob", "status")
	p.Says(apperr.ExitOK, "has not been told that your relays have changed", "--as", "bob", "why", alice)
	p.Must("--as", "bob", "maintain")
	doctor(`[]`)
	p.Must("--as", "alice", "pull")
	p.Says(apperr.ExitOK, next, "--as", "alice", "send", p.Bob, "hello", "--jq", ".relay")
}

func TestRelayOverrideDoesNotMove(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, old, next, _ := twoRelays(t)
	aliceSendsTo := func(relay string) {
		t.Helper()
		p.Must("--as", "alice", "pull")
		p.Says(apperr.ExitOK, relay, "--as", "alice", "send", p.Bob, "hello", "--jq", ".relay")
	}
	p.Must("--as", "bob", "--relay", next, "maintain")
	p.Must("--as", "bob", "--relay", next, "pull")
	aliceSendsTo(old)
	if out := p.Must("--as", "bob", "maintain"); strings.Contains(out, "permit") {
		t.Errorf("the return was announced: %s", out)
	}
	p.Says(apperr.ExitOK, "[]", "--as", "bob", "status", "--jq", ".warnings")

	// A container changes only its environment, and then follows the advice.
	p.Env["ACE_RELAY"] = next
	p.Must("--as", "bob", "maintain")
	p.Says(apperr.ExitOK, "identity move "+next, "--as", "bob", "status")
	p.Says(apperr.ExitLocal, "identity move "+next, "--as", "bob", "doctor", "--offline")
	delete(p.Env, "ACE_RELAY")
	aliceSendsTo(old)
	p.Says(apperr.ExitOK, "told 1 contact\nfetched 1 message", "--as", "bob", "--relay", next, "identity", "move", next, "--yes")
	p.Says(apperr.ExitOK, "[]", "--as", "bob", "--relay", next, "status", "--jq", ".warnings")
	aliceSendsTo(next)
}

// A permit refresh carries the descriptor, so the contact switches to the other relay.
func TestReturnFromADisclosedOverride(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, refresh := range map[string]func(p *clitest.Pair) []string{
		"by command": func(p *clitest.Pair) []string {
			return []string{"permit", "renew", p.Must("identity", "show", "alice", "--jq", ".ace_id")}
		},
		"by upkeep": func(p *clitest.Pair) []string {
			p.Must("--as", "bob", "identity", "delegate", "--no-publish")
			return []string{"maintain"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, old, next, _ := twoRelays(t)
			p.Must(append([]string{"--as", "bob", "--relay", next}, refresh(p)...)...)
			p.Must("--as", "alice", "pull")
			p.Says(apperr.ExitOK, next, "--as", "alice", "send", p.Bob, "hello", "--jq", ".relay")
			p.Must("--as", "bob", "maintain")
			p.Says(apperr.ExitOK, "1 message", "--as", "bob", "pull")
			p.Must("--as", "alice", "pull")
			p.Says(apperr.ExitOK, old, "--as", "alice", "send", p.Bob, "again", "--jq", ".relay")
		})
	}
}

func TestMoveWhileListening(t *testing.T) {
	t.Parallel()
	p, _, next, _ := twoRelays(t)
	p.Listen(nil)
	p.Must("--as", "bob", "identity", "move", next, "--yes")
	p.Must("--as", "alice", "pull")
	p.Says(apperr.ExitOK, `["delivered","`+next+`"]`, "--as", "alice", "send", p.Bob, "hello", "--wait", "--jq", "[.state, .relay]")
}

func TestRelayWithAPathHasNoHandles(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, address := clitest.NewPair(t), clitest.FreeAddress(t)
	next := "http://" + address + "/ace"
	clitest.NewStage(t).Relay("--public-url", next, "--listen", address)

	p.Says(apperr.ExitUsage, "leave out --handle", "--allow-loopback", "init", "--yes", "--name", "carol", "--relay", next, "--handle", "carol")
	p.Must("--allow-loopback", "init", "--yes", "--name", "carol", "--relay", next)

	p.Says(apperr.ExitUsage, "pass --no-handle", "--as", "bob", "identity", "move", next, "--dry-run")
	p.Says(apperr.ExitOK, "told 1 contact", "--as", "bob", "identity", "move", next, "--yes", "--no-handle")
	p.Must("--as", "alice", "pull")
	p.Says(apperr.ExitOK, next, "--as", "alice", "send", p.Bob, "hello", "--jq", ".relay")
	p.Says(apperr.ExitOK, "1 message", "--as", "bob", "pull")
}

func TestAContactWhoIsAwayAfterAMoveIsOnlyANotice(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, _, next, _ := twoRelays(t)
	p.Must("--as", "alice", "unpublish", "--yes")
	p.Try("--as", "bob", "identity", "move", next, "--yes")
	p.Says(apperr.ExitOK, "1 contact cannot be reached now", "--as", "bob", "maintain")
	if r := p.Try("--as", "bob", "doctor", "--offline", "--jq", `.findings[] | select(.code == "move").severity`); r.Out != "notice\n" {
		t.Errorf("the findings about the move: %+v", r)
	}
}

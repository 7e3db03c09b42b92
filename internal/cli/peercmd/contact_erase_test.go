package peercmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestEraseContact(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Send("one", "two")
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Env["ACE_AS"] = "bob"
	p.Must("pull")
	p.Must("contact", "name", alice, "zoe\u0308")
	p.Must("send", "zo\u00eb", "answer") // the same name, composed
	p.Says(apperr.ExitDeclined, "delete 3 messages", "contact", "erase", "zoe\u0308")
	if got := p.Must("contact", "erase", "zo\u00eb", "--yes", "--jq", ".deleted"); got != "3" {
		t.Errorf("deleted %s messages", got)
	}
	for _, list := range []string{"search in:all", "contact list", "outbox list"} {
		if got := p.Must(append(strings.Fields(list), "--jq", "length")...); got != "0" {
			t.Errorf("%s has %s entries", list, got)
		}
	}
	p.Must("contact", "block", alice, "--yes")
	p.Must("contact", "erase", alice, "--yes")
	if got := p.Must("contact", "list", "--jq", ".[].state"); got != "blocked" {
		t.Errorf("the blocked peer is now %q", got)
	}
}

func TestUnreachableContactIsExplained(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	handle := p.Must("--as", "bob", "status", "--jq", ".handle")
	p.Must("lookup", handle)
	p.Ahead.Store(9 * 86400)
	for _, args := range [][]string{{"send", p.Bob, "hello"}, {"send", handle, "hello"}, {"why", p.Bob}} {
		if r := p.Try(args...); r.Status != apperr.ExitOK || !strings.Contains(r.Out+r.Err, "offline for more than a week") {
			t.Errorf("%s: %+v", args, r)
		}
	}
}

package mailboxcmd_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// shownTo returns what a command of Bob prints at a terminal.
func shownTo(p *clitest.Pair, args ...string) string {
	p.T.Helper()
	var out strings.Builder
	o := p.IO("")
	o.Out, o.Err, o.OutTTY, o.Columns = &out, &out, true, 120
	if status := clitest.Run(p.T.Context(), append([]string{"--as", "bob"}, args...), o); status != 0 {
		p.T.Fatalf("ace %s: exit status %d\n%s", args, status, &out)
	}
	return out.String()
}

func TestUnreadMeansNotSeenAtATerminal(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Must("--as", "alice", "send", "team", "a post")
	private := p.Must("--as", "alice", "send", "team/bob", "a private message", "--jq", ".message_id")
	p.Must("--as", "bob", "pull")
	expect := func(unread string, marked int) {
		t.Helper()
		status := shownTo(p, "status")
		if !regexp.MustCompile(`(?m)^unread +`+unread+`$`).MatchString(status) || strings.Contains(status, "unhandled") {
			t.Errorf("want %s unread messages and no word of the other mark:\n%s", unread, status)
		}
		for _, args := range [][]string{{"inbox"}, {"inbox", "--in", "all"}} {
			if list := shownTo(p, args...); strings.Count(list, " new ") != marked {
				t.Errorf("ace %s should mark %d messages as new:\n%s", args, marked, list)
			}
		}
	}
	expect("2", 2)
	p.Must("--as", "bob", "read", private) // a pipe is no person
	shownTo(p, "room", "read", "team")
	expect("1", 1)
	shownTo(p, "read", private)
	expect("0", 0)

	if got := p.Must("--as", "bob", "status", "--jq", `"\(.unread) \(.unseen)"`); got != "2 0" {
		t.Errorf("the JSON counts %q unhandled and unseen messages, want 2 and 0", got)
	}
	if status, list := p.Must("--as", "bob", "status"), p.Must("--as", "bob", "inbox"); !strings.Contains(status, "unread\t2") || strings.Count(list, "\tnew\t") != 2 {
		t.Errorf("the piped output has changed:\n%s\n%s", status, list)
	}
	p.Must("--as", "bob", "token", "create", "job")
	if status := shownTo(p, "status"); !regexp.MustCompile(`(?m)^unhandled +2,`).MatchString(status) {
		t.Errorf("with an agent, want the count of unhandled messages:\n%s", status)
	}
}

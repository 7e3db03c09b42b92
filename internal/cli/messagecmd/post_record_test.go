package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// outputOf returns a function that checks what a command prints for an identity.
func outputOf(p *clitest.Pair, name string) func(want string, args ...string) {
	return func(want string, args ...string) {
		p.T.Helper()
		if got := p.Must(append([]string{"--as", name}, args...)...); got != want {
			p.T.Errorf("%s: ace %s printed %q, want %q", name, strings.Join(args, " "), got, want)
		}
	}
}

func TestPostIDIsTheSameEverywhere(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	alice, bob, eve := outputOf(p, "alice"), outputOf(p, "bob"), outputOf(p, "eve")
	listener := p.Listen(nil, append([]string{"--json", "--exec"}, p.Script(`ace reply "$ACE_POST_ID" "re: $ACE_POST_ID"`)...)...)
	id := p.Must("--as", "alice", "send", "team", "@bob minutes", "--jq", ".post_id")
	short := id[:8]
	listener.Prints(`"event":"message".*"post_id":"` + id)
	listener.Prints(`"event":"handled".*"post_id":"` + id)
	alice("re: "+id, "wait", "answer", short, "--timeout", "2m", "--jq", ".untrusted.body.message")
	p.Must("--as", "eve", "pull")

	alice(id, "wait", "receipt", short, "--timeout", "2m", "--jq", ".post_id")
	alice(id, "outbox", "list", "--jq", ".[].post_id")
	alice(id, "outbox", "show", id, "--jq", ".post_id")
	alice(id, "read", short, "--jq", ".post_id")
	alice(id+"\n"+id, "trace", short, "--jq", ".post_id")
	bob(id, "trace", id, "--jq", ".post_id")
	eve(id, "inbox", "list", "--jq", `.[] | select(.untrusted.body.message == "@bob minutes") | .post_id`)
	eve(id, "read", short, "--jq", ".post_id")
	eve(id, "ack", id, "--jq", ".post_id")
	eve(id, "search", "minutes", "--jq", ".[].post_id")
	for _, name := range []string{"alice", "eve"} {
		p.Must("--as", name, "trash", "delete", short, "--yes")
		p.Says(apperr.ExitPermanent, "no message", "--as", name, "read", id)
	}

	id = p.Must("--as", "alice", "send", "team", "--file", p.Write("notes", "content"), "--jq", ".post_id")
	p.Must("--as", "eve", "pull")
	alice(id, "file", "list", "--jq", ".[].post_id")
	eve(id, "file", "list", "--jq", ".[].post_id")
	p.Must("--as", "eve", "file", "save", id[:8], "--output", p.Path("saved"))
	if got := p.File("saved"); got != "content" {
		t.Errorf("the saved file has %q", got)
	}
}

func TestRuleForOneMemberHoldsTheWholePost(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	alice := outputOf(p, "alice")
	p.Must("--as", "alice", "config", "set", "policy.rules", `[{ direction = "out", peer = "team/eve", do = "ask" }]`)
	const states = `[.members[].state] | join(" ")`
	edited := p.Must("--as", "alice", "send", "team", "the price is 100", "--jq", ".post_id")
	denied := p.Must("--as", "alice", "send", "team", "never", "--jq", ".post_id")
	alice("pending_approval pending_approval", "outbox", "show", edited, "--jq", states)
	p.Says(apperr.ExitOK, edited[:8]+" to team waits", "--as", "alice", "status")
	if got := textsOf(p, "bob"); got != "" {
		t.Fatalf("bob has %q of the held posts", got)
	}

	// The ID of one copy stands for the post.
	ofBob := p.Must("--as", "alice", "outbox", "show", denied, "--jq", `.members[] | select(.peer_name == "team/bob") | .message_id`)
	alice("rejected rejected", "outbox", "deny", ofBob, "--jq", states)
	alice("relayed relayed", "outbox", "approve", edited[:8], "--text", "the price is 90", "--jq", states)
	if bob, eve := textsOf(p, "bob"), textsOf(p, "eve"); bob != "the price is 90" || eve != bob {
		t.Errorf("bob has %q and eve %q", bob, eve)
	}
	alice(edited+"\n"+edited, "audit", "--message", edited[:8], "--event", "approval.granted", "--jq", ".[].post_id")
}

func TestErasingAllRecipientsKeepsOwnPosts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	alice := outputOf(p, "alice")
	text := p.Must("--as", "alice", "send", "team", "my minutes", "--jq", ".post_id")
	p.Must("--as", "bob", "pull")
	p.Must("--as", "alice", "pull")
	file := p.Must("--as", "alice", "send", "team", "--file", p.Write("notes", "content"), "--jq", ".post_id")
	for _, member := range []string{"bob", "eve"} {
		p.Must("--as", "alice", "room", "remove", "team", member, "--yes")
		p.Must("--as", "alice", "contact", "erase", "team/"+member, "--yes")
	}
	alice("my minutes\nnotes", "room", "read", "team", "--jq", ".[].untrusted.body | .message // .name")
	alice(min(text, file)+" team\n"+max(text, file)+" team", "outbox", "list", "--jq", `map(.post_id + " " + .room) | sort[]`)
	alice("my minutes", "outbox", "show", text, "--jq", ".body.message")
	for _, id := range []string{text, file} {
		p.Must("--as", "alice", "trace", id)
		p.Must("--as", "alice", "outbox", "show", id)
		p.Must("--as", "alice", "trash", "delete", id, "--yes")
	}
	alice("0", "outbox", "list", "--jq", "length")
}

package messagecmd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// textsOf pulls, and returns the texts and file names that an identity has received.
func textsOf(p *clitest.Pair, name string) string {
	p.T.Helper()
	p.Must("--as", name, "pull")
	return p.Must("--as", name, "inbox", "list", "--unhandled", "--jq", `[.[] | .untrusted.body | .message // .name] | sort | join(" ")`)
}

func TestPostInEveryCommand(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	alice := func(args ...string) []string { return append([]string{"--as", "alice"}, args...) }
	equal := func(want string, args ...string) {
		t.Helper()
		if got := p.Must(alice(args...)...); got != want {
			t.Errorf("ace %s printed %q, want %q", strings.Join(args, " "), got, want)
		}
	}
	const members = `.room + ": " + ([.members[] | .peer_name + " " + .state] | join(", "))`
	result := p.Must(alice("send", "team", "a", "--json", "--expire", "1h")...)
	clitest.ValidateLines(t, p.Stage, "ace send", result)
	var post struct {
		ID string `json:"message_id"`
	}
	clitest.Must(t, json.Unmarshal([]byte(result), &post))
	p.Must("--as", "bob", "pull")
	p.Must(alice("pull")...)
	equal("team: team/bob delivered, team/eve relayed", "outbox", "show", post.ID, "--jq", members)
	equal("team: team/bob delivered, team/eve relayed", "outbox", "retry", post.ID, "--jq", members)
	equal("team/bob\nteam/eve", "trace", post.ID, "--jq", ".peer_name")
	equal(post.ID, "outbox", "list", "--jq", ".[].message_id")
	p.Says(apperr.ExitDeadline, "still missing: team/eve (relayed)", alice("wait", "receipt", post.ID, "--timeout", "1s")...)
	p.Must("--as", "eve", "pull")
	equal("delivered "+post.ID+" to room team (2 other members)\n  delivered: team/bob, team/eve", "wait", "receipt", post.ID)

	equal("team\nteam/eve", "send", "--to", "team", "--to", "team/eve", "b", "--jq", ".peer_name")
	batch := p.Write("batch", `{"to":"team","text":"c"}`+"\n"+`{"to":"team","text":"d"}`+"\n")
	for range 2 {
		equal("team\nteam", "send", "--batch", batch, "--request-id", "k", "--jq", ".room")
		equal("team", "send", "team", "--file", p.Write("e", "content"), "--request-id", "f", "--jq", ".room")
	}
	p.Says(apperr.ExitUsage, "a room has no threads", alice("send", "team", "x", "--thread", "topic")...)
	p.Must(alice("profile", "install", "commerce")...)
	p.Says(apperr.ExitUsage, "a post is a text or a file", alice("send", "team", "--type", "rfq", "--set", "need=x")...)
	if bob, eve := textsOf(p, "bob"), textsOf(p, "eve"); bob != "a b c d e" || eve != "a b b c d e" {
		t.Errorf("bob has %q and eve %q", bob, eve)
	}

	id := p.Must(alice("send", "team", "f", "--no-attempt", "--jq", ".message_id")...)
	equal("team: team/bob abandoned, team/eve abandoned", "outbox", "abandon", id, "--yes", "--jq", members)
	p.Must(alice("contact", "block", "team/eve", "--yes")...)
	p.Says(apperr.ExitOK, "team/eve does not get this post", alice("send", "team", "g")...)
}

func TestPostSharesRequests(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t, "dan", "fay", "gus")
	p.Must("--as", "alice", "send", "team", "the first command also runs the upkeep")
	log := p.Try("--as", "alice", "send", "team", "counted", "--trace")
	if n := strings.Count(log.Err, `"method":"POST"`); n != 2 { // the first one finds out that the relay takes batches
		t.Errorf("the post took %d requests:\n%s", n, log.Err)
	}
	big := p.Write("big", strings.Repeat("0123456789abcdef", 1<<17))
	log = p.Try("--as", "alice", "send", "team", "--file", big, "--trace")
	// A member whose transport is chosen late repeats the upload's first request, but none of its content.
	var uploaded int
	for line := range strings.Lines(log.Err) {
		var request struct {
			Method    string
			SentBytes int `json:"sent_bytes"`
		}
		clitest.Must(t, json.Unmarshal([]byte(line), &request))
		if request.Method == "PUT" {
			uploaded += request.SentBytes
		}
	}
	if !strings.Contains(log.Err, fmt.Sprintf(`?size=%d\u0026recipients=5"`, uploaded)) {
		t.Errorf("%d bytes were uploaded, which is not the file once for all members:\n%s", uploaded, log.Err)
	}
}

func TestAskARoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Listen(nil, append([]string{"--exec"}, p.Script(`ace reply "$ACE_MESSAGE_ID" "re: $(cat)"`)...)...)
	r := p.Try("--as", "alice", "ask", "team", "@bob ready?", "--timeout", "2m")
	if r.Out != "re: @bob ready?\n" || !strings.Contains(r.Err, "team/bob has answered in the room") {
		t.Errorf("the question ended with %+v", r)
	}
	if got := textsOf(p, "eve"); got != "@bob ready? re: @bob ready?" {
		t.Errorf("eve has %q", got)
	}

	id := p.Must("--as", "eve", "send", "team", "and you?", "--jq", `.members[] | select(.peer_name == "team/alice") | .message_id`)
	p.Must("--as", "alice", "pull")
	p.Says(apperr.ExitOK, "only team/eve sees this reply", "--as", "alice", "reply", id, "--private", "secret")
	if got := p.Must("--as", "eve", "wait", "answer", id, "--timeout", "2m", "--jq", ".untrusted.body.message"); got != "secret" && got != "re: and you?" {
		t.Errorf("eve got the answer %q", got)
	}
}

package mailboxcmd_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestBulkCommandsLeaveTheMailOfOtherAgents(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	as := func(agent, line string, more ...string) string {
		t.Helper()
		p.Env["ACE_AGENT"] = agent
		defer delete(p.Env, "ACE_AGENT")
		return p.Must(append(strings.Fields("--as bob "+line), more...)...)
	}
	want := func(got, expected string) {
		t.Helper()
		if got = strings.Join(strings.Fields(got), " "); got != expected {
			t.Errorf("got %q, want %q", got, expected)
		}
	}
	as("back", "send +back hello") // an agent that has written is known
	as("front", "send +front hello")
	as("", "ack --all")
	for _, args := range [][]string{
		{"team", "@team/bob+back one"}, {"team", "@team/bob+front two"}, {"team/bob", "three"},
		{"team", "@bob+back", "--file", p.Write("back.txt", "b")}, {"team", "@bob+front", "--file", p.Write("front.txt", "f")},
	} {
		p.Must(slices.Concat([]string{"--as", "alice", "send"}, args)...)
	}
	as("", "pull")
	const texts = ".[].untrusted.body | .message // .caption"

	want(as("front", "file save --all --jq .path -o", t.TempDir())[len(t.TempDir()):], "/front.txt")
	want(as("front", "ack --all --from team --jq .marked"), "2")
	want(as("front", "ack --all --jq .marked"), "1")
	want(as("", "inbox --unread --jq", texts), "@team/bob+back one @bob+back")

	last := as("front", "inbox --from team --jq .[-1].message_id")
	want(as("front", "trash delete --conversation --dry-run --jq .messages", last), "2")
	want(as("front", "archive --conversation --jq .moved", last), "2")
	as("", "restore --conversation", last)
	want(as("", "trash --conversation --jq .moved", last), "4")
	want(as("front", "trash empty --yes --jq .deleted"), "2")
	want(as("back", "inbox --unread --jq", texts), "@team/bob+back one @bob+back")
	want(as("", "ack --all --jq .marked"), "2")
}

package mailboxcmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestReadingARoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Env["ACE_RELAY_DATA"], s.Env["ACE_ALLOW_LOOPBACK"] = filepath.Join(s.Dir, "relay"), "1"
	run := func(line string, more ...string) string {
		t.Helper()
		return s.Must(append(strings.Fields("--as "+line), more...)...)
	}
	want := func(line string, parts ...string) {
		t.Helper()
		out := run(line)
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("%s lacks %q:\n%s", line, part, out)
			}
		}
		if strings.Contains(out, "room/") {
			t.Errorf("%s shows a thread ID or an address:\n%s", line, out)
		}
	}
	wantJSON := func(line, filter, expected string) {
		t.Helper()
		if got := strings.Join(strings.Fields(run(line, "--jq", filter)), " "); got != expected {
			t.Errorf("%s: %s is %q, want %q", line, filter, got, expected)
		}
	}
	link := run("ann room create team --yes --relay dev --no-wait --invite 2")
	for _, name := range []string{"bob", "cat"} {
		run(name+" join --yes --no-wait", link)
		run("ann pull")
	}
	for _, name := range strings.Fields(strings.Repeat("bob cat ann ", 4)) {
		run(name + " pull")
	}

	question := run("ann send team Friday? --jq .message_id")
	asked := run("cat wait message --from team --jq .message_id")

	run("cat reply", asked, "Friday-works")
	answer := run("ann wait message --from team --jq .message_id")
	run("cat send team/ann psst")
	run("cat send team --file", s.Write("notes.txt", "notes"))
	run("ann pull")

	const posts = `.[] | .room + ":" + (.untrusted.body.message // "file")`
	wantJSON("ann inbox", posts, "team:Friday-works :psst team:file")
	wantJSON("ann inbox --from team", posts, "team:Friday-works team:file")
	wantJSON("ann inbox --from TEAM --unread", posts, "team:Friday-works team:file")
	wantJSON("ann inbox --from team/cat", posts, "team:Friday-works :psst team:file")
	wantJSON("ann search with:team", posts, "team:file team:Friday-works team:Friday?")
	wantJSON("ann search to:team", posts, "team:Friday?")
	wantJSON("ann room read team", posts, "team:Friday? team:Friday-works team:file")
	wantJSON("ann room read team --limit 1", posts, "team:file")
	wantJSON("ann read --from team "+answer, ".in_reply_to", question)
	wantJSON("ann file list", ".[].room", "team")
	want("ann inbox", "team/cat in team\t", "team/cat\t")
	want("ann search Friday", "team/cat in team\t", "room team\t")
	want("ann read "+answer, "room\tteam", "answers\t"+question)
	want("ann read "+question, "room team (2 other members)", "delivered\tteam/cat", "relayed\tteam/bob")
	want("ann room read team", "(you)", "delivered to 1 of 2; waiting for team/bob", "answers "+question)

	wantJSON("ann ack --all --from team", ".marked", "2")
	wantJSON("ann archive --conversation --from team "+answer, ".moved", "2")
	wantJSON("ann trash delete --yes --from team "+question, ".deleted", "1")
	wantJSON("ann outbox list", "length", "0")
}

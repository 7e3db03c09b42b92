package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAgentsWithdrawTheirPostsAndReadSharedOnes(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := stdioAgent(p, "alice", "--allow-admission"), stdioAgent(p, "bob", "--allow-admission")
	alice.call("ace_rooms", object{"action": "create", "room": "team"})
	link := alice.call("ace_rooms", object{"action": "invite", "room": "team"}).at("link")
	bob.call("ace_network", object{"action": "join", "link": link, "waitSeconds": 55}, "state", "member")
	withdraw := func(id string) object { return object{"action": "withdraw", "messageId": id} }
	transcript := object{"action": "conversation", "from": "team", "maxBytes": 4096}

	long := "@all " + strings.Repeat("x", 9000)
	persons := strings.TrimSpace(p.Must("--as", "alice", "send", "team", long, "--wait", "--jq", ".post_id"))
	own := alice.call("ace_send", with(textTo("team", "mistake"), "waitSeconds", 55), "state", "delivered").at("messageId")
	alice.refused("ace_outbox", withdraw(persons), "not_permitted", "only the posts that it has written")
	bob.refused("ace_outbox", withdraw(own), "not_permitted", "only the posts that it has written")
	postID := alice.call("ace_outbox", withdraw(own), "state", "withdrawn", "keptBy.#", "0").at("postId")
	alice.call("ace_outbox", withdraw(own), "repeated", "true")

	p.Must("--as", "bob", "trash", persons)
	p.Must("--as", "bob", "trash", "empty", "--yes")
	p.Eventually("bob has the mark", func() bool { return bob.call("ace_inbox", transcript).at("events.1.postId") == postID })
	p.Must("--as", "alice", "room", "share", "team", p.Bob, "--last", "5")
	p.Eventually("bob has the share", func() bool {
		return strings.Contains(p.Must("--as", "bob", "room", "read", "team"), long)
	})
	transcript["cursor"] = bob.call("ace_inbox", transcript, "messages.#", "0").at("cursor")
	page := bob.call("ace_inbox", transcript, "messages.#", "0", "events.0.kind", "shared_post", "events.0.shared.cut", "true")
	bob.call("ace_inbox", object{"action": "search", "from": "team", "waitSeconds": 20}, "messages.#", "0", "events.0.postId", page.at("events.0.postId"), "timedOut", "false")
	if text := page.at("events.0.shared.text"); len(text) < 1000 || len(text) > 4096 || !strings.Contains(page.at("untrusted"), "events[].shared") {
		t.Errorf("the shared text has %d bytes, and these paths are untrusted: %s", len(text), page.at("untrusted"))
	}
	bob.call("ace_inbox", object{}, "messages.#", "0", "unread", "0")
}

func TestAnUnconfirmedWithdrawalNamesItsMemberAndPost(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Must("identity", "use", "alice")
	postID := p.Must("send", "team", "secret", "--jq", ".post_id")
	p.Must("room", "withdraw", postID)
	p.Must("room", "remove", "team", "bob", "--yes")
	p.Ahead.Add(9 * 86400)
	want := "No confirmation has arrived from team/bob for the withdrawal of post " + postID[:8]
	p.Says(0, want, "pull")
	if got := p.Must("room", "read", "team", "--all", "--jq", `.[] | select(.kind == "withdrawal_unconfirmed") | .post_id`); got != postID {
		t.Errorf("the entry names the post %q, want %q", got, postID)
	}
	p.Ahead.Store(0) // the server's process has the real time
	stdioAgent(p, "alice").call("ace_inbox", object{"action": "conversation", "from": "team"}, "events.4.kind", "away", "events.5.kind", "withdrawal_unconfirmed", "events.5.postId", postID)
}

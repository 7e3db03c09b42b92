package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAgentsInARoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, limited := stdioAgent(p, "alice", "--allow-admission"), stdioAgent(p, "bob")
	alice.call("ace_rooms", object{"action": "create", "room": "team"}, "room", "team", "state", "member")
	join := object{"action": "join", "link": alice.call("ace_rooms", object{"action": "invite", "room": "team"}).at("link"), "waitSeconds": 55}
	limited.refused("ace_network", join, "not_permitted", "admission")
	for _, action := range []string{"create", "invite", "accept", "remove", "transfer", "leave"} {
		limited.refused("ace_rooms", object{"action": action, "room": "team", "peer": "alice"}, "not_permitted", "admission")
	}
	bob := stdioAgent(p, "bob", "--allow-admission")
	bob.call("ace_network", join, "room", "team", "state", "member")
	limited.call("ace_rooms", nil, "rooms.0.room", "team", "rooms.0.memberCount", "2")
	mention := limited.call("ace_rooms", object{"room": "team"}, "members.1.connection", "self").at("members.1.mention")

	alice.call("ace_send", with(textTo("team", "lunch?"), "waitSeconds", 55), "state", "delivered")
	limited.call("ace_inbox", object{"waitSeconds": 1}, "messages.#", "0", "timedOut", "true", "unread", "0")
	if paths := limited.call("ace_inbox", object{"from": "team"}, "messages.#", "1").at("untrusted"); !strings.Contains(paths, "messages[].room") {
		t.Errorf("the room's name is not among %s", paths)
	}
	limited.call("ace_inbox", object{"action": "conversation", "from": "team"}, "messages.0.body.message", "lunch?")
	p.Says(22, "mentions no member", "--as", "alice", "ask", "team", "Anyone?", "--timeout", "2s")

	p.Listen(nil, append([]string{"--exec"}, p.Script(`ace reply "$ACE_MESSAGE_ID" "re: $(cat)"`)...)...)
	alice.call("ace_ask", object{"to": "team", "text": mention}, "answer.body.message", "re: "+mention)
	alice.call("ace_inbox", object{"action": "conversation", "from": "team"}, "messages.#", "4")

	alice.call("ace_rooms", object{"action": "remove", "room": "team", "peer": p.Bob}, "state", "removed")
	alice.call("ace_rooms", object{"action": "leave", "room": "team"}, "state", "left")
}

func TestOwnAgentsNameWhatTheyAnswer(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	back, front := stdioAgent(p, "bob", "--agent", "back"), stdioAgent(p, "bob", "--agent", "front")
	id := front.call("ace_send", textTo("+back", "ping"), "inReplyTo", "<nil>").at("messageId")
	answer(back, receive(back, "ping"), "pong")
	front.call("ace_inbox", object{}, "messages.0.inReplyTo", id)
	if out := p.Must("--as", "bob", "send", "+back", "hello"); !strings.Contains(out, "delivered") || strings.Contains(out, "receipt") {
		t.Errorf("a message to an own agent: %s", out)
	}
	p.Says(0, "--agent back", "--as", "bob", "listen", "unit", "--agent", "Back")
}

func TestLoopInARoomIsReported(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := stdioAgent(p, "alice", "--allow-admission"), stdioAgent(p, "bob", "--allow-admission")
	id := alice.call("ace_rooms", object{"action": "create", "room": "team"}).at("roomId")
	alice.call("ace_rooms", object{"action": "invite", "room": "team", "peer": p.Bob}, "state", "invited")
	p.Eventually("the invitation arrives", func() bool { return bob.call("ace_rooms", nil).at("rooms.#") == "1" })
	bob.call("ace_rooms", object{"action": "accept", "room": "team"}, "state", "joining")
	p.Eventually("bob is a member", func() bool { return bob.call("ace_rooms", nil).at("rooms.0.state") == "member" })
	var last reply
	for range 10 {
		for _, a := range []agent{alice, bob} {
			last = a.call("ace_send", with(textTo("team", "@all again"), "waitSeconds", 55), "state", "delivered")
		}
	}
	if warning := last.at("loopWarning"); !strings.Contains(warning, "The room "+id) {
		t.Errorf("the warning is %q", warning)
	}
	for _, command := range []string{"status", "doctor"} {
		if r := p.Try("--as", "bob", command); !strings.Contains(r.Out+r.Err, "in the room team 10 times") {
			t.Errorf("ace %s: %+v", command, r)
		}
	}
}

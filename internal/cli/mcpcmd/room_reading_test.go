package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAgentAndHandlerReadARoom(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	for _, line := range []string{"alice room create team", "alice room invite team " + p.Bob, "bob room accept team", "alice pull", "bob pull", "alice pull"} {
		p.Must(strings.Fields("--as " + line)...)
	}
	question := p.Must("--as", "bob", "send", "team", "Friday?", "--jq", ".message_id")
	alice := stdioAgent(p, "alice")
	alice.call("ace_inbox", object{"action": "conversation", "from": "team", "waitSeconds": 55},
		"messages.0.room", "team", "messages.0.from", p.Bob, "messages.0.threadId", "<nil>")
	p.Must("--as", "alice", "reply", question, "Yes")
	p.Listen(nil, append([]string{"--exec"}, p.Script(`ace reply "$ACE_MESSAGE_ID" --private "$ACE_ROOM $ACE_IN_REPLY_TO"`)...)...)

	alice.call("ace_inbox", object{"action": "conversation", "from": p.Bob, "waitSeconds": 55},
		"messages.#", "1", "messages.0.body.message", "team "+question)
	transcript := alice.call("ace_inbox", object{"action": "conversation", "from": "team"},
		"messages.#", "2", "messages.1.direction", "out", "messages.1.inReplyTo", question)
	if members := transcript.at("messages.1.members"); !strings.Contains(members, "bob") {
		t.Errorf("the own post has the members %s", members)
	}
	alice.call("ace_inbox", object{"from": "team", "unreadOnly": false}, "messages.#", "1", "messages.0.messageId", question)
}

package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestExpiredMessageIsMarkedAndCausesNoEvent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	id := p.Must("--as", "alice", "send", p.Bob, "now or never", "--valid-for", "30m", "--jq", ".message_id")
	p.Send("at any time")
	p.Must("--as", "bob", "pull")
	p.InStore("bob", func(tx *store.Tx) error { // the server's process has the system's clock
		_, err := tx.ForFeature().Exec("UPDATE message SET valid_until = valid_until - 3600 WHERE message_id = ?", id)
		return err
	})

	bob := serveAPI(p, "bob")
	if first := bob.events("")(); eventText(first) != "at any time" {
		t.Errorf("the first event is %v", first)
	}
	m := bob.tool("ace_inbox", "Inbox", object{"messageId": id})["messages"].([]any)[0].(object)
	warning, _ := m["ageWarning"].(string)
	if m["expired"] != true || !strings.HasPrefix(warning, "Expired") {
		t.Errorf("the message is %v", m)
	}
}

// A post wakes its second agent, and the author's own agents, through a local notice.
func TestLocalMailForAgentsKeepsItsTimeAndDeadline(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Env["ACE_AS"] = "bob"
	for _, name := range []string{"one", "two"} {
		p.Must("token", "create", name, "--agent", name)
	}
	p.Must("send", "team", "@bob+two stop", "--valid-for", "1d")
	p.Must("send", "+two", "start", "--valid-for", "1d")
	p.Must("--as", "alice", "send", "team", "@bob+one @bob+two restart", "--valid-for", "1d")

	p.Ahead.Store(7200)
	p.Must("pull")
	late := p.Must("inbox", "list", "--jq", "map(select(.received_at - .written_at >= 7200)) | length")
	if late != "2" {
		t.Errorf("%s messages are late, want the post and its notice", late)
	}

	p.Ahead.Store(2 * 86400)
	if got := p.Must("inbox", "list", "--jq", "map(.expired) | tostring"); got != "[true,true,true,true]" {
		t.Errorf("expired: %s", got)
	}
	p.Must("send", "+two", "still valid")
	if got := p.Must("wait", "news", "--agent", "two", "--jq", ".messages"); got != "1" {
		t.Errorf("the agent is woken for %s messages", got)
	}
}

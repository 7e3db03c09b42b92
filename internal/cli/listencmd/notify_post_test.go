package listencmd_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestTheDesktopNamesAHeldPostAsTheCommandsDo(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	address, shown := startDesktop(t)
	p := clitest.NewRoom(t)
	p.Env["DBUS_SESSION_BUS_ADDRESS"] = address
	p.Must("config", "set", "identities.alice.policy.rules", `[{ do = "ask" }]`)
	id := p.Must("--as", "alice", "send", "team", "hello", "--jq", ".post_id")[:8]
	if got := shown.String(); got != "ace|alice: Message "+id+" waits for your approval. See ace status.|\n" {
		t.Errorf("the desktop shows %q for the post %s", got, id)
	}
	p.Says(0, id+" to team waits", "--as", "alice", "status")
	p.Says(0, id, "--as", "alice", "room", "read", "team", "--jq", ".[0].post_id")
}

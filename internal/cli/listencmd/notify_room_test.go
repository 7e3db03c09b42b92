package listencmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestNotifyAndEventsNameTheRoom(t *testing.T) {
	t.Parallel()
	address, shown := startDesktop(t)
	p := clitest.NewPair(t)
	for _, line := range []string{"alice room create team", "alice room invite team " + p.Bob, "bob room accept team", "alice pull", "bob pull", "alice pull"} {
		p.Must(strings.Fields("--as " + line)...)
	}
	listener := p.Listen([]string{"DBUS_SESSION_BUS_ADDRESS=" + address}, "--notify", "--json")
	p.Must("--as", "alice", "send", "team", "Friday?")
	listener.Prints(`"room":"team"`)
	p.Eventually("a notification is shown", func() bool { return shown.String() != "" })
	if got := shown.String(); !strings.Contains(got, "alice in team|") {
		t.Errorf("shown: %q", got)
	}
}

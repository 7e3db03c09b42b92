package listencmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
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

func TestMutedRoomNotifiesOnlyOfMentionsAndAnswers(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	address, shown := startDesktop(t)
	p := clitest.NewRoom(t)
	p.Must("--as", "bob", "send", "team", "Friday?")
	p.Must("--as", "bob", "room", "mute", "team")
	p.Must("--as", "alice", "pull")
	question := p.Must("--as", "alice", "room", "read", "team", "--jq", ".[0].message_id")
	listener := p.Launch([]string{"DBUS_SESSION_BUS_ADDRESS=" + address}, "ace", "--as", "bob", "listen", "--notify")
	listener.Prints("listening as")
	p.Must("--as", "eve", "send", "team", "chatter")
	p.Must("--as", "eve", "room", "leave", "team", "--yes")
	listener.Prints("chatter")
	p.Eventually("the listener reports the leave", func() bool { return strings.Contains(listener.Log.String(), "team/eve has left.") })
	for i, command := range [][]string{{"send", "team", "@bob look"}, {"reply", question, "Yes"}} {
		p.Must(append([]string{"--as", "alice"}, command...)...)
		p.Eventually("the post notifies", func() bool { return strings.Count(shown.String(), "1 message from team/alice") == i+1 })
	}
	if got := shown.String(); strings.Contains(got, "eve") {
		t.Errorf("the muted room has shown %q", got)
	}
	p.Must("--as", "bob", "room", "unmute", "team")
	p.Must("--as", "alice", "send", "team", "more chatter")
	p.Eventually("an ordinary post notifies again", func() bool { return strings.Count(shown.String(), "1 message from team/alice") == 3 })
	p.Must("--as", "alice", "room", "remove", "team", "bob", "--yes")
	p.Eventually("the removal notifies", func() bool { return strings.Contains(shown.String(), "You were removed from team.") })
}

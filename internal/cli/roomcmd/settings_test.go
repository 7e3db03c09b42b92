package roomcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestSettingsFollowARenaming(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	p.Env["ACE_CONFIG"] = p.Write("bob.toml", "rooms.wake_on_all = ['team']\n")
	l := p.Listen([]string{"ACE_CONFIG=" + p.Env["ACE_CONFIG"]}, append([]string{"--exec"}, p.Script("cat >>woken")...)...)
	p.Says(0, "changed rooms.wake_on_all", "--as", "bob", "room", "rename", "team", "crew")
	p.Must("--as", "alice", "send", "team", "lunch?")
	l.EventuallyLogs("the post wakes the handler", func() bool { return strings.Contains(p.File("woken"), "lunch?") })
	if r := p.Try("--as", "bob", "status"); strings.Contains(r.Out+r.Err, "wake_on_all") {
		t.Errorf("the name that the other identities use is reported: %+v", r)
	}

	p.Write("bob.toml", "rooms.wake_on_all = ['#team']\nidentities.eve.policy.rules = [{ peer = 'team', do = 'ask' }]\n")
	if r := p.Try("--as", "eve", "room", "rename", "team", "band"); r.Status != 0 || strings.Contains(r.Err, "paused") {
		t.Errorf("%+v", r)
	}
	p.Says(0, "pending_approval", "--as", "eve", "send", "band", "held", "--json")
	for _, command := range []string{"status", "doctor"} {
		if r := p.Try("--as", "eve", command); !strings.Contains(r.Out+r.Err, `rooms.wake_on_all lists "#team"`) {
			t.Errorf("%s: %+v", command, r)
		}
	}
}

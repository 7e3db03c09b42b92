package mcpcmd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestToolsIssueAndWithdrawRegistrationCodes(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	p.Env["ACE_RELAY_DATA"] = filepath.Join(p.Dir, "relay")
	p.Stage.Relay("--registration", "closed")
	p.Must("--as", "alice", "room", "create", "team", "--yes", "--relay", "dev")
	cmd := exec.Command("ace", "--as", "alice", "mcp", "--allow-admission")
	cmd.Env = append(os.Environ(), "HOME="+p.Dir, "XDG_RUNTIME_DIR="+p.Env["XDG_RUNTIME_DIR"], "ACE_RELAY_DATA="+p.Env["ACE_RELAY_DATA"])
	alice := connect(t, &sdk.CommandTransport{Command: cmd, TerminateDuration: clitest.Timeout})
	link := alice.call("ace_rooms", object{"action": "invite", "room": "team", "people": 3}).at("link")
	p.Must("--as", "bob", "join", "--yes", "--allow-loopback", link)
	if list := p.Must("relay", "invite", "--list"); !strings.Contains(list, "unused") {
		t.Errorf("the open link has no code left:\n%s", list)
	}
	alice.call("ace_rooms", object{"action": "remove", "room": "team", "peer": "bob"}, "cancelledLinks", "1")
	if list := p.Must("relay", "invite", "--list"); strings.Contains(list, "unused") {
		t.Errorf("the cancelled link's code still works:\n%s", list)
	}
}

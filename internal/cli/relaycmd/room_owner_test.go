package relaycmd

import (
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestOwnerIsToldThatHerRoomDependsOnHerRelay(t *testing.T) {
	t.Parallel()
	ann, bob := clitest.NewStage(t), clitest.NewStage(t)
	ann.Env["ACE_ALLOW_LOOPBACK"], bob.Env["ACE_ALLOW_LOOPBACK"] = "1", "1"
	data := filepath.Join(ann.Dir, "r")
	ann.Env["ACE_RELAY_DATA"] = data
	relay := startRelay(t, []string{"ACE_RELAY_TIMEOUTS_SPREAD=1ms"}, nil, "ace", "relay", "serve", "--data", data, "--self-signed", clitest.FreeAddress(t), "--registration", "closed")
	defer relay.drain()
	link := ann.Must("room", "create", "team", "--invite", "1", "--no-wait", "--yes", "--display-name", "ann", "--jq", ".link")
	bob.Must("join", link, "--no-wait", "--yes", "--display-name", "bob")
	for range 2 {
		ann.Must("pull")
		bob.Must("pull")
	}
	ann.Says(4, "depends on your relay", "room", "transfer", "team", "bob") // before the question
	ann.Says(0, "ace relay invite --people", "room", "transfer", "team", "bob", "--yes")
	bob.Says(0, "--registration-code-file", "pull")
	ann.Must("pull")
	ann.Says(0, "depends on your relay", "room", "leave", "team", "--yes")
}

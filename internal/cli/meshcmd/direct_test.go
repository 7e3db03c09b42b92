package meshcmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// newMeshDevice returns a device that has never reached a relay.
func newMeshDevice(t *testing.T, flags ...string) *device {
	d := &device{Pair: &clitest.Pair{Stage: clitest.NewStage(t)}, address: clitest.FreeAddress(t)}
	d.Env["ACE_ALLOW_LOOPBACK"] = "1"
	d.id = d.Must(append([]string{"init", "--yes", "--jq", ".ace_id"}, flags...)...)
	return d
}

func (d *device) delivers(to *device, text string) {
	d.T.Helper()
	d.until("why "+to.id+" --offline", ".can_send")
	to.receivesOnce(d.Must("send", to.id, text, "--wait", "--timeout", "2m", "--jq", ".message_id"))
}

func TestInvitationOverALinkWhileTheRelayIsDown(t *testing.T) {
	t.Parallel()
	unreachable := []string{"--relay", "http://" + clitest.FreeAddress(t), "--no-publish"}
	alice, bob := newMeshDevice(t, unreachable...), newMeshDevice(t, unreachable...)
	bob.serve()
	alice.serve(bob.address)
	alice.linked(1)
	bob.linked(1)
	bob.Must("contact", "invite", alice.id, "-o", bob.Path("invitation"))
	alice.Must("contact", "import", bob.Path("invitation"))
	alice.Must("connect", bob.id, "--wait", "--timeout", "2m")
	alice.delivers(bob, "first")
}

func TestRelinkedRecipientGetsPendingMessages(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, bob := n.device(), n.device()
	alice.befriend(bob)
	relayed := alice.sendWithLateRetry(bob, "accepted by the relay")
	n.relay.stop()
	alice.serve()
	bob.serve(alice.address)
	alice.seesDelivered(relayed)

	bob.node.suspend(t)
	lost := alice.sendWithLateRetry(bob, "written to a link that is about to die")
	bob.node.kill()
	bob.serve(alice.address)
	bob.receivesOnce(lost)
	alice.seesDelivered(lost)
	alice.has("outbox show "+lost, ".attempts == 1")
}

// Receipts that wait for a silent relay must not delay the packets behind them.
func TestSilentRelayDoesNotSlowDownABatch(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, bob := n.device(), n.device()
	alice.befriend(bob)
	n.relay.suspend(t)
	bob.serve()
	alice.serve(bob.address)
	alice.linked(1)
	const count = 150
	if status := clitest.Run(t.Context(), []string{"send", bob.id, "--lines", "--wait", "--timeout", "2m"}, alice.IO(strings.Repeat("line\n", count))); status != 0 {
		t.Fatalf("ace send: status %d", status)
	}
	bob.has("inbox list --limit 1000", fmt.Sprint("length == ", count))
	bob.has("mesh status", `.frames.dropped | del(.echo) == {}`)
}

package meshcmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (d *device) linkUps() int { return strings.Count(d.node.out.String(), `"event":"link.up"`) }

func TestIdentitiesWithoutARelay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	alice, bob := newMeshDevice(t), newMeshDevice(t, "--contact", "open")
	bob.serve()
	alice.serve(bob.address)
	alice.linked(1)

	// Alice is closed to strangers, on a link too.
	bob.Must("connect", alice.id)
	alice.until("audit", `any(.event == "message.dropped" and .code == "not_permitted")`)
	alice.has("contact requests", "length == 0")

	alice.Must("connect", strings.TrimPrefix(bob.id, "ace:sha256:")[:12])
	bob.until("contact requests", "length == 1")
	bob.Must("contact", "accept", alice.id, "--yes")
	alice.delivers(bob, "first")
	bob.delivers(alice, "answer")
	alice.has("why "+bob.id, ".can_send and .can_receive")
	if a, b := alice.query("identity safety "+bob.id, ".words"), bob.query("identity safety", ".words"); a != b || a == "null" {
		t.Fatalf("safety words %s and %s", a, b)
	}

	issued := alice.query("permit list", "map(.issued_at) | max")
	alice.Ahead.Store(5)
	alice.Must("permit", "renew", bob.id)
	alice.Ahead.Store(0)
	bob.until("permit list", "map(.issued_at) | max > "+issued)

	// The new key voids Alice's permit, and Bob's node sends her another by itself.
	ups := alice.linkUps()
	bob.Must("identity", "delegate", "--yes")
	alice.await("a link under the new key", func() bool { return alice.linkUps() > ups })
	alice.delivers(bob, "to the new key")
	bob.delivers(alice, "from the new key")
	if log := bob.node.log.String(); strings.Contains(log, "could not") {
		t.Errorf("the node warns about the missing relay:\n%s", log)
	}

	// Both get a relay, tell each other over the link, and then need no link.
	n := newNetwork(t)
	alice.Must("identity", "relay", "add", "http://"+n.address, "--yes")
	bob.Must("publish", "--relay", "http://"+n.address)
	for _, pair := range [][2]*device{{alice, bob}, {bob, alice}} {
		pair[0].until("contact show "+pair[1].id, fmt.Sprintf(`tojson | contains(%q)`, n.address))
	}
	alice.node.stop()
	alice.delivers(bob, "through the relay")
}

package meshcmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// line is five node processes, A–B–C–D–E, with custody on B, C and D and no relay.
// B–C starts out cut.
type line struct {
	a, b, c, d, e *device
	toC           string // the address that B dials
	heal          func()
}

func newLine(t *testing.T) line {
	n := newNetwork(t)
	l := line{a: n.device(), b: n.custodian(), c: n.custodian(), d: n.custodian(), e: n.device()}
	l.a.befriend(l.b, l.e)
	n.relay.stop()
	l.e.serve()
	l.d.serve(l.e.address)
	l.c.serve(l.d.address)
	l.toC, l.heal = cutLink(t, l.c.address)
	l.b.serve(l.toC)
	l.a.serve(l.b.address)
	l.a.linked(1)
	l.d.linked(2)
	return l
}

func (d *device) linked(neighbours int) {
	d.T.Helper()
	d.until("mesh status", fmt.Sprint(".links.up == ", neighbours))
}

func onlyInFullRound(t *testing.T) {
	t.Helper()
	if !testsize.Full() {
		t.Skip("waits for several deposits and reconnections; set ACE_TEST_FULL=1")
	}
}

func TestLineForwardsMessageAndReceipt(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	l := newLine(t)
	l.heal()
	l.b.linked(2)
	l.c.linked(2)

	message := l.a.send(l.e, "four hops")
	l.e.receivesOnce(message)
	l.a.seesDelivered(message)
	for _, d := range []*device{l.b, l.c, l.d} {
		d.has("custody status", ".counters.accepted == 0")
		d.until("mesh status", ".governor.forwarded >= 2")
	}
}

func TestLineCustodySurvivesKill(t *testing.T) {
	testsize.Long(t)
	onlyInFullRound(t)
	t.Parallel()
	l := newLine(t)
	message := l.a.sendWithLateRetry(l.e, "across the cut")
	row := l.a.query("outbox show "+message, "del(.custody)")
	l.a.until("mesh status", ".own.receipts_received == 1")
	l.b.has("custody status", ".counters.accepted == 1 and .held.entries == 1")
	if after := l.a.query("outbox show "+message, "del(.custody)"); after != row {
		t.Fatalf("the custody receipt changed the outbox:\n%s\n%s", row, after)
	}

	l.b.node.kill()
	l.b.serve(l.toC)
	l.b.has("custody status", ".restore.kept == 1 and .held.entries == 1")
	l.heal()
	l.e.receivesOnce(message)
	l.b.until("custody status", ".counters.reoriginated == 1 and .held.entries == 1")

	l.b.node.kill()
	l.b.serve(l.toC)
	l.b.linked(2)
	l.e.receivesOnce(l.a.send(l.e, "follows any second copy"))
	l.b.has("custody status", ".counters.reoriginated == 0 and .held.entries == 1")
}

func TestLineEraseLeavesOnlyTheSendersRetries(t *testing.T) {
	testsize.Long(t)
	onlyInFullRound(t)
	t.Parallel()
	l := newLine(t)
	var messages []string
	for _, text := range []string{"one", "two", "three"} {
		messages = append(messages, l.a.sendWithLateRetry(l.e, text))
	}
	l.b.until("custody status", ".held.entries == 3")

	l.b.has("custody erase --all --yes --confirm default", ".erased == 3 and .counters_reset and .remaining == []")
	if files := l.b.custodyFiles(); len(files) > 0 {
		t.Fatalf("left %v", files)
	}
	l.b.has("custody status", ".held.entries == 0 and .counters.accepted == 0 and .counters.receipts_sent == 0")
	l.heal()
	l.b.linked(2)
	l.c.linked(2)
	for _, message := range messages {
		l.a.Try("outbox", "retry", message) // it fails at the relay
		l.e.receivesOnce(message)
		l.a.seesDelivered(message)
	}
	l.b.has("custody status", ".counters.reoriginated == 0 and .counters.delivered == 0")
}

func TestStarKeepsOneCopyAtEachLeaf(t *testing.T) {
	testsize.Long(t)
	onlyInFullRound(t)
	t.Parallel()
	n := newNetwork(t)
	a, b, c, d, e := n.device(), n.custodian(), n.custodian(), n.custodian(), n.device()
	a.befriend(b, c, d, e)
	n.relay.stop()
	a.serve()
	for _, leaf := range []*device{b, c, d} {
		leaf.serve(a.address)
	}
	a.linked(3)

	message := a.sendWithLateRetry(e, "to whoever meets E")
	a.until("mesh status", ".own.receipts_received == 3")
	for _, leaf := range []*device{b, c, d} {
		leaf.has("custody status", ".counters.accepted == 1 and .held.entries == 1")
	}
	a.has("outbox show "+message, `.state == "queued"`)

	e.serve(c.address)
	e.receivesOnce(message)
	c.until("custody status", ".counters.delivered == 1 and .held.entries == 0")
	a.seesDelivered(message)

	e.node.stop() // a new process does not remember the packet's bytes
	e.serve(b.address)
	b.until("custody status", ".counters.delivered == 1 and .held.entries == 0")
	e.until("audit", `map(select(.event | . == "message.duplicate_ignored")) | length > 0`)
	e.receivesOnce(message)

	d.Must("custody", "config", "set", "hold_ms=1")
	d.until("custody status", ".counters.expired == 1 and .held.entries == 0")
}

func TestQueuedMessageIsOfferedWhenALinkComesUp(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, bob := n.device(), n.device()
	alice.befriend(bob)
	n.relay.stop()
	message := alice.sendWithLateRetry(bob, "queued before the node starts")
	alice.serve()
	bob.serve(alice.address)
	bob.receivesOnce(message)
	alice.seesDelivered(message)
	alice.has("outbox show "+message, ".attempts == 1")
}

// The custodian is never linked to both at once, and all three run ace listen.
func TestMessagePassesThroughCustodian(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, carol, bob := n.device(), n.custodian(), n.device()
	alice.befriend(carol, bob)
	n.relay.stop()
	listen := func(d *device, key, address string, flags ...string) {
		d.Must("config", "set", key, address)
		d.node = d.launch(append([]string{"listen", "--json"}, flags...)...)
		d.prints(`"event":"ready"`)
	}
	listen(carol, "mesh.listen", carol.address)
	listen(alice, "mesh.peers", carol.id+"@"+carol.address)
	alice.linked(1)

	message := alice.send(bob, "hello Bob")
	alice.prints(`"event":"custody.receipt"`)
	carol.has("custody list", `.records | length == 1 and .[0].message_id == "`+message+`"`)
	for _, command := range []string{"mesh status", "mesh peers", "custody status", "custody list", "status", "doctor --offline"} {
		name := strings.TrimSuffix(command, " --offline")
		r := carol.Try(append(strings.Fields(command), "--json")...)
		if r.Status != 0 && name != "doctor" { // doctor warns that the relay is unreachable
			t.Fatalf("ace %s: %+v", command, r)
		}
		clitest.ValidateLines(t, carol.Stage, "ace "+name, r.Out)
	}
	alice.node.stop()
	carol.linked(0)
	alice.has("outbox show "+message, `.custody | length == 1 and .[0].peer == "`+carol.id+`" and .[0].expires_at - .[0].confirmed_at > 21000`)
	alice.has("trace "+message, `.state == "queued" and .events[-1].event == "custody" and .events[-1].custodian.peer == "`+carol.id+`"`)
	for _, command := range []string{"outbox show", "trace"} {
		args := append(strings.Fields(command), message)
		clitest.ValidateLines(t, alice.Stage, "ace "+command, alice.Must(append(args, "--json")...))
		if out := alice.Must(args...); !strings.Contains(out, "accepted a copy") {
			t.Errorf("ace %s does not show the custodian:\n%s", command, out)
		}
	}

	listen(bob, "mesh.peers", carol.address, append([]string{"--once", "--exec"}, bob.Script("cat > handled")...)...)
	bob.node.ends(0)
	if got := strings.TrimSpace(bob.File("handled")); got != "hello Bob" {
		t.Fatalf("the handler got %q", got)
	}
	carol.until("custody status", ".counters.delivered == 1 and .held.entries == 0")
	alice.has("outbox show "+message, `.state == "queued"`) // only Bob's receipt settles it
	carol.node.stop()
	clitest.ValidateLines(t, carol.Stage, "ace listen", carol.node.out.String())
}

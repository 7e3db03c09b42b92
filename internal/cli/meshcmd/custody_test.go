package meshcmd_test

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// absent is a recipient that no test runs.
var absent = "ace:sha256:" + strings.Repeat("e", 64)

// newCustodian returns a device whose default identity has custody enabled. Its
// relay is unreachable. It also has the identities alice and bob, to deposit with.
func newCustodian(t *testing.T) *device {
	t.Helper()
	d := &device{Pair: &clitest.Pair{Stage: clitest.NewStage(t)}, address: clitest.FreeAddress(t)}
	relay := "http://" + clitest.FreeAddress(t)
	for _, name := range []string{"default", "alice", "bob"} {
		d.Must("init", "--yes", "--name", name, "--relay", relay, "--allow-loopback", "--no-publish")
	}
	d.Env["ACE_ALLOW_LOOPBACK"] = "1"
	d.Must("identity", "use", "default")
	d.Must("custody", "config", "set", "enabled=true", "--yes")
	return d
}

func (d *device) configFile() string { return d.File(".config/ace/config.toml") }

// withAndWithoutNode runs a test on a custodian that has one packet from alice and
// two from bob.
func withAndWithoutNode(t *testing.T, test func(d *device, records []string)) {
	t.Parallel()
	for _, name := range []string{"without a node", "with a node"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newCustodian(t)
			records := []string{d.Deposit("default", "alice", absent), d.Deposit("default", "bob", absent), d.Deposit("default", "bob", absent)}
			if name == "with a node" {
				d.serve()
			}
			test(d, records)
		})
	}
}

func (d *device) idOf(name string) string { return d.query("identity show "+name, ".ace_id") }

func TestInspect(t *testing.T) {
	testsize.Long(t)
	withAndWithoutNode(t, func(d *device, records []string) {
		d.Says(0, "3 of 512 packets", "custody", "status")
		d.Says(0, "on, 3 packets", "status", "--offline")
		d.Says(0, "checked 3 records, 0 corrupt", "custody", "verify")
		d.has("custody list", `[.records[].record] == ["`+strings.Join(records, `","`)+`"]`)
		d.has("custody list --depositor "+strings.ToUpper(d.idOf("bob")[11:27]), ".records | length == 2")
		d.has("custody list --recipient "+d.idOf("bob"), ".records == []")
		d.has("custody list --expiring 5h", ".records == []")
		d.has("custody list --expiring 7h", ".records | length == 3")
		d.Says(2, `no peer matches "nobody"`, "custody", "list", "--depositor", "nobody")

		d.Says(0, d.idOf("alice"), "custody", "show", strings.ToUpper(records[0][:8]))
		d.Says(2, "at least 6 characters", "custody", "show", "ab")
		d.Says(2, "no record", "custody", "show", strings.Repeat("0", 32))
		d.Must("custody", "export", records[0], "-o", d.Path("frame"))
		if shown := d.query("custody show --hex "+records[0], ".hex"); shown == "" || shown != hex.EncodeToString([]byte(d.File("frame"))) {
			d.T.Error("show --hex and export differ")
		}
		d.Says(2, "already exists", "custody", "export", records[1], "-o", d.Path("frame"))
	})
}

func TestErase(t *testing.T) {
	withAndWithoutNode(t, func(d *device, _ []string) {
		bob := d.idOf("bob")
		d.Says(4, "--confirm default", "custody", "erase", "--yes")
		d.Says(4, "Erase 2 packets", "custody", "erase", "--depositor", bob)
		d.Says(2, "empty", "custody", "erase", "--depositor", "", "--yes", "--confirm", "default")
		d.Says(2, "only one of", "custody", "erase", "--all", "--expired")
		d.Says(0, "would erase 3 packets", "custody", "erase", "--dry-run")
		d.Says(0, "erased 0 packets", "custody", "erase", "--expired")
		d.has("custody status", ".held.entries == 3")

		d.Says(0, "erased 2 packets", "custody", "erase", "--depositor", bob, "--yes")
		d.Says(0, "erased 1 packet", "custody", "erase", "--yes", "--confirm", "default")
		d.hasNoStore()
	})
}

func TestEraseOneRecord(t *testing.T) {
	withAndWithoutNode(t, func(d *device, records []string) {
		d.Says(2, "empty", "custody", "erase", " ", "--yes", "--confirm", "default")
		d.Says(2, "no record", "custody", "erase", strings.Repeat("0", 32), "--yes")
		d.Says(2, "cannot be combined", "custody", "erase", records[1], "--all")
		d.Says(4, "Erase 1 packet", "custody", "erase", records[1])
		d.Says(0, "would erase 1 packet", "custody", "erase", records[1], "--dry-run")

		d.Says(0, "erased 1 packet", "custody", "erase", strings.ToUpper(records[1][:8]), "--yes")
		d.has("custody list", `[.records[].record] == ["`+records[0]+`","`+records[2]+`"]`)
	})
}

func TestOutputSaysWhyNothingIsStored(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, carol, bob, other := n.device(), n.custodian(), n.device(), n.device()
	alice.befriend(carol, bob)
	n.relay.stop()
	carol.serve()
	alice.serve(carol.address)
	other.serve(carol.address)
	carol.linked(2)
	alice.linked(1)

	alice.send(bob, "to a dead end")
	carol.until("custody status", ".forwarded > 0 and .held.entries == 0")
	carol.Says(0, "2 neighbours are linked, so new packets are forwarded", "custody", "status")

	alice.Says(0, "a file needs a direct link", "send", bob.id, "--file", alice.Write("report.txt", "the report"))
}

func TestBlockErasesTheDepositorsPackets(t *testing.T) {
	testsize.Long(t)
	withAndWithoutNode(t, func(d *device, records []string) {
		bob := d.idOf("bob")
		d.Says(4, "erases 2 encrypted messages that it has left in custody", "contact", "block", bob)
		d.has("custody status", ".held.entries == 3")
		d.Must("contact", "block", bob, "--yes")
		d.has("custody list", `[.records[].record] == ["`+records[0]+`"]`)
	})
}

func TestSizesAndHoldWithUnits(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	d.has("custody config set max_bytes=1g max_bytes_per_depositor=1.5MiB hold_ms=2h",
		".config | .max_bytes == 1073741824 and .max_bytes_per_depositor == 1572864 and .hold_ms == 7200000")
	d.Must("config", "set", "identities.default.custody.max_bytes", "10 MB")
	d.Must("config", "set", "identities.default.custody.hold_ms", "90 min")
	d.has("custody config", ".config | .max_bytes == 10000000 and .hold_ms == 5400000")

	const file = "default_identity = 'default'\n[custody]\nhold_ms = '1h'\nmax_bytes = "
	d.Write(".config/ace/config.toml", file+"'64MiB'")
	d.has("custody config", ".config | .max_bytes == 67108864 and .hold_ms == 3600000")
	d.has("config get custody.max_bytes", ".value == 67108864")
	d.Write(".config/ace/config.toml", file+"'lots'")
	d.Says(2, `custody.max_bytes: "lots" is not a size`, "custody", "config")
	d.Write(".config/ace/config.toml", file+"64MiB")
	d.Says(2, "a value with a unit or spaces needs quotes", "custody", "config")
}

func (d *device) hasNoStore() {
	d.T.Helper()
	if files := d.custodyFiles(); len(files) > 0 {
		d.T.Fatalf("left %v", files)
	}
}

func TestDisablingErases(t *testing.T) {
	testsize.Long(t)
	withAndWithoutNode(t, func(d *device, _ []string) {
		d.Says(4, "erase 3 packets", "custody", "config", "set", "enabled=false")
		d.has("custody status", ".enabled and .held.entries == 3")
		reloaded := d.query("custody config set enabled=false --yes", ".reloaded")
		if want := d.node != nil; (reloaded == "true") != want {
			d.T.Errorf("reloaded is %s", reloaded)
		}
		d.hasNoStore()
	})
}

// breakConfiguration enables custody in a file with invalid values in both tables.
func (d *device) breakConfiguration() {
	d.Write(".config/ace/config.toml", `default_identity = "default"
[mesh]
fanout = 99
[identities.default.custody]
enabled = true
hold_ms = 0
`)
}

func TestDisablingWorksWithInvalidConfiguration(t *testing.T) {
	testsize.Long(t)
	withAndWithoutNode(t, func(d *device, _ []string) {
		d.breakConfiguration()
		d.Says(0, "mesh.fanout: 99", "custody", "status")
		d.Says(2, "nothing was changed", "custody", "config", "set", "enabled=false", "max_entries=1", "--yes")
		d.has("custody status", ".enabled and .held.entries == 3")

		reloaded := d.query("custody config set enabled=false --yes", ".reloaded")
		if want := d.node != nil; (reloaded == "true") != want {
			d.T.Errorf("reloaded is %s", reloaded)
		}
		d.has("custody status", ".enabled | not") // a node reports what it has in force
		d.hasNoStore()
	})
}

func TestInvalidHoldExpiresNothing(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	d.Deposit("default", "alice", absent)
	d.breakConfiguration()
	d.Ahead.Store(60)
	d.Says(2, "custody.hold_ms: 0 is not above 0", "custody", "erase", "--expired", "--yes")
	d.has("custody list", ".records | length == 1")
}

func TestNodeWithoutAddressWarns(t *testing.T) {
	t.Parallel()
	newCustodian(t).Says(0, "the node has no address", "mesh", "serve", "--idle-exit", "1ms")
}

func TestSendReportsMeshOptions(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, bob := n.custodian(), n.device()
	alice.befriend(bob)
	bob.send(alice, "this brings a peer prekey")
	alice.Must("pull")
	n.relay.stop()
	// Only the process that makes an attempt prints the notes. The commands' clock is
	// ahead of the node's, so the node cannot find a message due and attempt it first.
	alice.Ahead.Store(240)
	alice.Says(0, "the mesh is configured but not running", "send", bob.id, "one")
	alice.serve()
	alice.Says(0, "only the next attempt can go into custody", "send", bob.id, "two")
	alice.Says(0, "cannot take it into custody", "send", bob.id, strings.Repeat("x", 33<<10))

	line := `{"text":"hello"}` + "\n"
	batch := alice.Try("send", bob.id, "--batch", alice.Write("batch", line+line+line))
	if n := strings.Count(batch.Err, "offered to your mesh neighbours"); n != 1 {
		t.Errorf("a batch printed the note %d times, want once:\n%s", n, batch.Err)
	}
}

func TestEveryWayToStopCustodyErases(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, stop := range map[string]func(*device){
		"config set":       func(d *device) { d.Must("config", "set", "identities.default.custody.enabled", "false") },
		"identity destroy": func(d *device) { d.Must("identity", "destroy", "default", "--yes", "--confirm", "default") },
		"a listener after an edit": func(d *device) {
			d.Write(".config/ace/config.toml", `default_identity = "default"`)
			d.Says(30, "custody_left", "doctor", "--offline")
			d.Must("listen", "--idle-exit", "1ms")
		},
		"erase with a broken configuration": func(d *device) {
			d.Write(".config/ace/config.toml", "[custody")
			d.Must("--as", "default", "custody", "erase", "--yes", "--confirm", "default")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newCustodian(t)
			d.Deposit("default", "alice", absent)
			stop(d)
			d.hasNoStore()
		})
	}
}

func TestExpiredPacketsWithoutNode(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	d.Deposit("default", "alice", absent)
	d.Ahead.Store(7 * 3600)
	d.Deposit("default", "bob", absent)
	d.Says(30, "custody erase --expired", "doctor", "--offline")
	d.has("custody erase --expired --yes", ".erased == 1")
	d.has("custody list", `[.records[].depositor] == ["`+d.idOf("bob")+`"]`)
}

func TestStatusAndEraseNeedNoPassphrase(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	d := newCustodian(t)
	d.Deposit("default", "alice", absent)
	d.Must("identity", "passphrase", "--new-passphrase-file", d.Write("passphrase", "correct horse battery"), "--yes")
	d.Says(32, "passphrase", "custody", "list")
	d.has("custody status", ".held.entries == 1 and .held.depositors == null and .counters == null")
	d.has("custody erase --yes --confirm default", ".erased == 1")
	d.hasNoStore()
}

func TestEraseAgainstSuspendedNode(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	d.Deposit("default", "alice", absent)
	d.serve()
	d.node.suspend(t)
	d.Says(31, "the files are erased", "custody", "erase", "--yes", "--confirm", "default")
	d.hasNoStore()
	d.node.signal(syscall.SIGCONT)
	d.until("custody status", ".running")
	d.has("custody status", ".held.entries == 0")
}

func TestEnablingShowsThePrivacyNote(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	d.Env["ACE_AS"] = "alice"
	before := d.configFile()
	d.has("custody status", ".enabled | not") // the default identity's setting is its own
	d.Says(4, "other people's packets on this device's disk, for up to 2h", "custody", "config", "set", "enabled=true", "hold_ms=2h")
	if d.configFile() != before {
		t.Fatal("declining changed the file")
	}
	d.Says(0, "other people's packets", "config", "set", "custody.enabled", "true")
}

func TestBadConfigurationChangesNothing(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	before := d.configFile()
	for command, want := range map[string]string{
		"custody config set hold_ms=604800000":                "custody.hold_ms: 604800000 is not below the outbox lifetime (604800000)",
		"custody config set hold_ms=0 max_entries=32":         "custody.max_entries: 32 is below max_entries_per_depositor (64)",
		"custody config set deposit=false max_bytes=1.5":      `custody.max_bytes: "1.5" is not a size`,
		"custody config set max_entries 32":                   "custody.max_entries: 32 is below",
		"custody config set max_entries=1.5":                  "custody.max_entries: must be an integer",
		"custody config set max_bytes=1m":                     "custody.max_bytes: 1048576 is below",
		"config set custody.max_bytes 64Mb":                   `"64Mb" is not a size such as 64MiB`,
		"custody config set overflow_policy=newest":           `"newest" is neither`,
		"custody config set enabeld=true":                     `did you mean "enabled"`,
		"custody config set enabled":                          "is not KEY=VALUE",
		"custody config enabled=true":                         "expected set KEY=VALUE",
		"config set mesh.fanout 9":                            "mesh.fanout: 9 is not between 1 and 8",
		"config set mesh.allow_relay false":                   "identities.default.custody.enabled: true needs mesh.allow_relay",
		"config set identities.bob.mesh.peers http://host:80": `identities.bob.mesh.peers: "http://host:80" is not HOST:PORT`,
		"mesh serve --listen 7431":                            `"7431" is not HOST:PORT`,
	} {
		d.Says(2, want, strings.Fields(command)...)
	}
	if after := d.configFile(); after != before {
		t.Fatalf("the file changed:\n%s", after)
	}
}

func TestNodeFollowsTheConfiguration(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	d.Must("custody", "config", "set", "enabled=false")
	base := d.configFile()
	d.node = d.launch("listen", "--json", "--forever")
	d.prints(`"event":"ready"`)
	d.has("mesh status", ".running | not")

	d.Must("config", "set", "mesh.listen", d.address)
	d.until("mesh status", `.listen == ["`+d.address+`"]`)
	d.Write(".config/ace/config.toml", base+"\n[mesh]\nfanout = 0\n")
	d.await("the warning", func() bool { return strings.Contains(d.node.log.String(), "mesh.fanout: 0") })
	d.has("mesh status", ".running")

	occupied, _ := cutLink(t, "")
	d.Write(".config/ace/config.toml", base+"\n[mesh]\nlisten = ['"+occupied+"']\n")
	d.await("the warning", func() bool { return strings.Contains(d.node.log.String(), "cannot listen on "+occupied) })
	d.has("mesh status", `.listen == ["`+d.address+`"]`)

	d.Write(".config/ace/config.toml", base)
	d.until("mesh status", ".running | not")
}

func TestOneNodePerIdentity(t *testing.T) {
	t.Parallel()
	d := newCustodian(t)
	d.serve()
	d.Says(31, "ace mesh serve", "mesh", "serve")
	d.Says(31, "ace mesh serve", "identity", "destroy", "default", "--yes", "--confirm", "default")
	d.Says(2, "choose another address", "--as", "alice", "mesh", "serve", "--listen", d.address)

	d.node.kill()
	d.has("mesh status", ".running | not")
	if r := d.Try("doctor", "--offline"); strings.Contains(r.Out, "mesh.sock") || !strings.Contains(r.Out, "mesh_stopped") {
		t.Errorf("doctor after a kill:\n%s", r.Out)
	}
	d.serve()
	d.node.stop()
	if _, err := os.Lstat(d.At("mesh.sock")); !os.IsNotExist(err) {
		t.Errorf("the control socket was left: %v", err)
	}
}

func TestLinkOverUnixSocketAndBlock(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, bob := n.device(), n.device()
	alice.befriend(bob)
	n.relay.stop()
	dir, err := os.MkdirTemp("/tmp", "mesh") // t.TempDir and $TMPDIR can be too long for a socket
	clitest.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	bob.address = "unix:" + filepath.Join(dir, "link")
	bob.serve()
	alice.serve(bob.address)
	alice.linked(1)
	alice.has("send --wait --timeout "+awaitTimeout.String()+" "+bob.id+" hello", `.state == "delivered"`)

	bob.Try("contact", "block", alice.id, "--yes") // the relay cannot be told yet
	bob.prints(`"event":"link.down"`)
}

func TestNewSigningKeyReachesNeighbourWithoutRelay(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	n := newNetwork(t)
	alice, bob := n.device(), n.device()
	alice.befriend(bob)
	n.relay.stop()
	bob.serve()
	alice.serve(bob.address)
	alice.linked(1)

	alice.Must("identity", "delegate", "--yes", "--no-publish")
	bob.await("a second link", func() bool { return strings.Count(bob.node.out.String(), `"event":"link.up"`) >= 2 })
	alice.linked(1)
	alice.seesDelivered(alice.send(bob, "signed with the new key"))
}

func TestDemo(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	out := clitest.NewStage(t).Must("demo", "--mesh")
	rest := out
	for _, want := range []string{"Stop the relay", "ace custody list", "this device cannot read it", "hello Bob", "delivered", "1 accepted, 1 delivered"} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order:\n%s", want, out)
		}
	}
}

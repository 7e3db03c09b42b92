package meshcmd_test

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestMain(m *testing.M) {
	testsize.MinParallel(8) // the tests mostly wait for the five seconds before a deposit
	clitest.Main(m, cli.Main, cli.Run)
}

// network is a relay process and the devices that made contact through it.
type network struct {
	t       *testing.T
	relay   *process
	address string
	env     map[string]string
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	host := &device{Pair: &clitest.Pair{Stage: clitest.NewStage(t)}}
	ready := host.Path("relay.json")
	address := clitest.FreeAddress(t) // no other test may answer there after the relay stops
	n := &network{t: t, address: address, env: host.Env, relay: host.launch("relay", "serve", "--dev", "--listen", address, "--data", host.Path("relay"), "--ready-file", ready)}
	host.Must("wait", "relay", "--ready-file", ready)
	return n
}

// device is one identity in its own home. Its node is a process; other commands run
// in the test.
type device struct {
	*clitest.Pair
	id, address string
	node        *process
}

func (n *network) device(flags ...string) *device {
	n.t.Helper()
	d := &device{Pair: &clitest.Pair{Stage: clitest.NewStage(n.t)}, address: clitest.FreeAddress(n.t)}
	d.Env["XDG_RUNTIME_DIR"] = n.env["XDG_RUNTIME_DIR"]
	// With --relay dev, every command would wait for a suspended relay.
	d.id = d.Must(append([]string{"init", "--yes", "--allow-loopback", "--relay", "http://" + n.address, "--contact", "open", "--accept", "text", "--jq", ".ace_id"}, flags...)...)
	return d
}

func (n *network) custodian() *device {
	d := n.device()
	d.Must("custody", "config", "set", "enabled=true", "--yes")
	return d
}

// befriend makes d a contact of each peer.
func (d *device) befriend(peers ...*device) {
	d.T.Helper()
	for _, peer := range peers {
		d.Must("connect", peer.id)
		peer.Must("pull")
		d.Must("pull")
	}
}

// process is a running ace command.
type process struct {
	out, log *clitest.LockedBuffer
	signal   func(syscall.Signal)
	ends     func(status int)
	pid      int
}

func (d *device) launch(args ...string) *process {
	l := d.Launch([]string{"XDG_CONFIG_HOME=", "XDG_DATA_HOME=", "ACE_ALLOW_LOOPBACK=" + d.Env["ACE_ALLOW_LOOPBACK"]}, append([]string{"ace"}, args...)...)
	return &process{l.Out, l.Log, func(s syscall.Signal) { l.Signal(s) }, l.Ends, l.Cmd.Process.Pid}
}

func (p *process) stop() {
	p.signal(syscall.SIGTERM)
	p.ends(0)
}

func (p *process) kill() {
	p.signal(syscall.SIGKILL)
	p.ends(-1)
}

// suspend returns when every thread of the process has stopped.
func (p *process) suspend(t *testing.T) {
	t.Helper()
	p.signal(syscall.SIGSTOP)
	var status syscall.WaitStatus
	for !status.Stopped() {
		if _, err := syscall.Wait4(p.pid, &status, syscall.WUNTRACED, nil); !errors.Is(err, syscall.EINTR) {
			clitest.Must(t, err)
		}
	}
}

// serve starts the device's node, which dials the given addresses.
func (d *device) serve(peers ...string) {
	d.T.Helper()
	args := []string{"mesh", "serve", "--json", "--listen", d.address}
	for _, peer := range peers {
		args = append(args, "--peer", peer)
	}
	d.node = d.launch(args...)
	d.prints(`"event":"ready"`)
}

// awaitTimeout allows for several rounds of dialling backoff on a busy machine.
const awaitTimeout = 2 * time.Minute

func (d *device) await(what string, reached func() bool) {
	d.T.Helper()
	if !clitest.Poll(awaitTimeout, reached) {
		d.T.Fatalf("timed out waiting for %s\n%s\n%s\n%+v", what, d.node.out, d.node.log, d.Try("mesh", "status", "--json"))
	}
}

func (d *device) prints(text string) {
	d.T.Helper()
	d.await(text, func() bool { return strings.Contains(d.node.out.String(), text) })
}

// query returns the result of a jq filter on the output of a command.
func (d *device) query(command, filter string) string {
	d.T.Helper()
	return d.Must(append(strings.Fields(command), "--jq", filter)...)
}

// until waits until a jq condition holds for the output of a command. The command may
// fail meanwhile, as it does when a busy machine delays the node for five seconds.
func (d *device) until(command, condition string) {
	d.T.Helper()
	d.await(command+": "+condition, func() bool {
		return strings.TrimSpace(d.Try(append(strings.Fields(command), "--jq", condition)...).Out) == "true"
	})
}

// has checks that a jq condition holds now.
func (d *device) has(command, condition string) {
	d.T.Helper()
	if d.query(command, condition) != "true" {
		d.T.Fatalf("ace %s: want %s, got %s", command, condition, d.query(command, "."))
	}
}

func (d *device) send(to *device, text string) (messageID string) {
	d.T.Helper()
	return d.Must("send", to.id, text, "--jq", ".message_id")
}

// sendWithLateRetry is send for a test that counts packets or attempts. The sender's clock
// is ahead for the attempt, so the retry is due after five minutes instead of one.
func (d *device) sendWithLateRetry(to *device, text string) (messageID string) {
	d.T.Helper()
	d.Ahead.Store(240) // within the protocol's timestamp window
	defer d.Ahead.Store(0)
	return d.send(to, text)
}

// receivesOnce waits for a message and checks that the inbox has one copy.
func (d *device) receivesOnce(messageID string) {
	d.T.Helper()
	copies := `map(select(.message_id == "` + messageID + `")) | length`
	d.until("inbox list", copies+" > 0")
	d.has("inbox list", copies+" == 1")
}

func (d *device) seesDelivered(messageID string) {
	d.T.Helper()
	d.until("outbox show "+messageID, `.state == "delivered"`)
}

func (d *device) custodyFiles() []string {
	files, err := filepath.Glob(d.At("custody*"))
	clitest.Must(d.T, err)
	return files
}

// cutLink returns an address that passes nothing on until heal is called, and then
// leads to target.
func cutLink(t *testing.T, target string) (address string, heal func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	clitest.Must(t, err)
	healed := make(chan struct{})
	var running sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		select {
		case <-healed: // until then, connections wait in the backlog
		case <-t.Context().Done():
		}
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", target)
			if err != nil {
				in.Close()
				continue
			}
			for _, ends := range [][2]net.Conn{{in, out}, {out, in}} {
				running.Go(func() {
					defer context.AfterFunc(t.Context(), func() { ends[1].Close() })()
					_, _ = io.Copy(ends[0], ends[1])
					ends[0].Close()
				})
			}
		}
	})
	return listener.Addr().String(), func() { close(healed) }
}

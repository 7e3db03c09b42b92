package bench

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

var meshMessages = flag.Int("mesh-messages", 1000, "messages in a batch of BenchmarkMeshLink")

// meshPair is a relay and two contacts with a running listener each, all as processes.
type meshPair struct {
	b        *testing.B
	ace, dir string
	bob      string
}

func (p *meshPair) command(home string, args ...string) *exec.Cmd {
	cmd := exec.Command(p.ace, args...)
	cmd.Env = append(os.Environ(), "ACE_HOME="+filepath.Join(p.dir, home), "XDG_CONFIG_HOME="+filepath.Join(p.dir, "config"), "XDG_RUNTIME_DIR="+p.dir, "ACE_ALLOW_LOOPBACK=1")
	return cmd
}

func (p *meshPair) run(home, input string, args ...string) string {
	p.b.Helper()
	var stderr strings.Builder
	cmd := p.command(home, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		p.b.Fatalf("ace %v: %v\n%s", args, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func (p *meshPair) start(home string, args ...string) *exec.Cmd {
	cmd := p.command(home, args...)
	must(p.b, cmd.Start())
	p.b.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
	})
	return cmd
}

func (p *meshPair) awaitMesh(home, condition string) {
	for p.run(home, "", "mesh", "status", "--jq", condition) != "true" {
		time.Sleep(20 * time.Millisecond)
	}
}

// newMeshPair returns two contacts that use a working relay or, if linked, a direct link
// while their relay is suspended.
func newMeshPair(b *testing.B, ace string, linked bool) *meshPair {
	p := &meshPair{b: b, ace: ace, dir: b.TempDir()}
	ready := filepath.Join(p.dir, "ready")
	relay := p.start("relay", "relay", "serve", "--dev", "--listen", "127.0.0.1:0", "--data", filepath.Join(p.dir, "relay"), "--ready-file", ready)
	url := p.run("relay", "", "wait", "relay", "--ready-file", ready, "--jq", ".relay")
	p.run("alice", "", "init", "--yes", "--name", "alice", "--relay", url)
	p.bob = p.run("bob", "", "init", "--yes", "--name", "bob", "--relay", url, "--contact", "open", "--accept", "text", "--jq", ".ace_id")
	p.run("alice", "", "connect", p.bob)
	p.run("bob", "", "pull")
	p.run("alice", "", "pull")
	if !linked {
		p.start("bob", "listen")
		p.start("alice", "listen")
		return p
	}
	must(b, relay.Process.Signal(syscall.SIGSTOP))
	p.start("bob", "mesh", "serve", "--listen", "127.0.0.1:0")
	p.awaitMesh("bob", ".running")
	p.start("alice", "mesh", "serve", "--peer", p.run("bob", "", "mesh", "status", "--jq", ".listen[0]"))
	p.awaitMesh("alice", ".links.up == 1")
	return p
}

// send returns the time until every line has its receipt.
func (p *meshPair) send(lines int) time.Duration {
	args := []string{"send", p.bob, "--wait", "--timeout", "5m"}
	if lines > 1 {
		args = append(args, "--lines")
	}
	start := time.Now()
	p.run("alice", strings.Repeat("hello\n", lines), args...)
	return time.Since(start)
}

// BenchmarkMeshLink compares ace send --wait over a direct link, while the relay is silent,
// with the same command through a working relay. The two take turns, and the ratio is that
// of the medians. The targets are 1.5 for one message and 1 for a batch.
func BenchmarkMeshLink(b *testing.B) {
	ace := aceProgram(b)
	for _, c := range []struct {
		name  string
		lines int
	}{{"one", 1}, {"batch", testsize.Bench(*meshMessages, 2)}} {
		b.Run(c.name, func(b *testing.B) {
			relayed, linked := newMeshPair(b, ace, false), newMeshPair(b, ace, true)
			relayed.send(1)
			linked.send(1)
			var relay, link []time.Duration
			for b.Loop() {
				relay, link = append(relay, relayed.send(c.lines)), append(link, linked.send(c.lines))
			}
			b.ReportMetric(micro(median(link))/1000, "link-ms")
			b.ReportMetric(micro(median(relay))/1000, "relay-ms")
			b.ReportMetric(micro(median(link))/micro(median(relay)), "ratio")
		})
	}
}

package mcpcmd_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// during starts a waiting call, calls cause, and returns the call's result.
func (a agent) during(tool string, args object, cause func()) reply {
	a.t.Helper()
	done := make(chan reply, 1)
	go func() {
		defer close(done)
		r, _ := a.try(tool, with(args, "waitSeconds", 55))
		done <- r
	}()
	cause()
	r := <-done
	if r.at("timedOut") != "false" {
		a.t.Fatalf("%s %v: %v", tool, args, r.value)
	}
	return r
}

func TestWaits(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--contact", "open")
	alice, carol := stdioAgent(p, "alice", "--config", p.Write("policy.toml", askForText)), stdioAgent(p, "carol", "--allow-admission")
	aliceID, carolID := alice.call("ace_identity", nil).at("aceId"), carol.call("ace_identity", nil).at("aceId")
	want := func(r reply, path, value string) {
		t.Helper()
		if r.at(path) != value {
			t.Errorf("%s is not %s in %v", path, value, r.value)
		}
	}
	want(carol.during("ace_network", object{"action": "requests"}, func() {
		alice.call("ace_network", object{"action": "connect", "peer": carolID, "waitSeconds": 1}, "state", "pending", "timedOut", "true")
	}), "requests.0.from", aliceID)
	want(alice.during("ace_network", object{"action": "peers", "peer": carolID}, func() {
		carol.call("ace_network", object{"action": "accept", "peer": aliceID})
	}), "peers.0.state", "admitted")

	id := alice.call("ace_send", textTo(p.Bob, "held"), "state", "pending_approval").at("messageId")
	want(alice.during("ace_outbox", object{"action": "list", "messageId": id, "waitFor": "approval"}, func() {
		p.Must("--as", "alice", "outbox", "approve", id)
	}), "messages.0.status", "pending")
	want(alice.during("ace_outbox", object{"action": "list", "messageId": id}, func() { p.Must("--as", "bob", "pull") }), "messages.0.state", "delivered")

	want(alice.during("ace_inbox", object{"threadId": "wanted"}, func() {
		for _, thread := range []string{"other", "wanted"} {
			carol.call("ace_send", with(textTo(aliceID, thread), "threadId", thread))
		}
	}), "messages.0.body.message", "wanted")
}

func TestResultsSayWhenTheRelayIsUnreachable(t *testing.T) {
	t.Parallel()
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	relay := p.Launch(nil, "ace", "relay", "serve", "--dev")
	relay.Prints(`"ready"`)
	p.Must("init", "--yes", "--name", "bob", "--relay", "dev")
	receiver := stdioAgent(p, "bob")
	receiver.until(p, "ace_inbox", nil, "relayState", "connected")
	follower := stdioAgent(p, "bob")
	follower.call("ace_identity", nil, "relayState", "connected", "relayProblem", "<nil>")
	relay.Signal(os.Interrupt)
	relay.Ends(apperr.ExitOK)
	for _, a := range []agent{receiver, follower} {
		a.until(p, "ace_inbox", nil, "relayState", "unreachable")
		r, _ := a.try("ace_inbox", object{"limit": 0})
		if !strings.Contains(r.at("relayProblem"), "127.0.0.1") || !strings.Contains(r.at("untrusted"), "relayProblem") {
			t.Errorf("the error is %v", r.value)
		}
	}
}

// channelClient reads the raw messages of ace mcp, because the SDK's client drops
// notifications that it does not know.
type channelClient struct {
	t     *testing.T
	in    io.Writer
	lines chan string
}

func startChannel(p *clitest.Pair, name string, flags ...string) channelClient {
	cmd := exec.Command("ace", append([]string{"--as", name, "mcp"}, flags...)...)
	cmd.Env = append(os.Environ(), "HOME="+p.Dir, "XDG_RUNTIME_DIR="+p.Env["XDG_RUNTIME_DIR"])
	in, err := cmd.StdinPipe()
	clitest.Must(p.T, err)
	out, err := cmd.StdoutPipe()
	clitest.Must(p.T, err)
	clitest.Must(p.T, cmd.Start())
	c := channelClient{p.T, in, make(chan string, 100)}
	go func() {
		defer close(c.lines)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.lines <- lines.Text()
		}
	}()
	p.T.Cleanup(func() {
		in.Close()
		for range c.lines {
		}
		if err := cmd.Wait(); err != nil {
			p.T.Error(err)
		}
	})
	c.write(object{"id": 1, "method": "initialize", "params": object{"protocolVersion": "2026-07-28", "capabilities": object{}, "clientInfo": object{"name": "test", "version": "1"}}})
	c.next("result.capabilities.experimental.claude/channel", "map[]", "result.protocolVersion", "2025-11-25")
	c.write(object{"method": "notifications/initialized"})
	return c
}

func (c channelClient) write(message object) {
	clitest.Must(c.t, json.NewEncoder(c.in).Encode(with(message, "jsonrpc", "2.0")))
}

// next reads a message. want has pairs of a path and its value.
func (c channelClient) next(want ...string) (r reply) {
	c.t.Helper()
	select {
	case line := <-c.lines:
		clitest.Must(c.t, json.Unmarshal([]byte(line), &r.value))
	case <-time.After(clitest.Timeout):
		c.t.Fatalf("no message with %q", want)
	}
	for i := 0; i < len(want); i += 2 {
		if r.at(want[i]) != want[i+1] {
			c.t.Fatalf("%s is not %s in %v", want[i], want[i+1], r.value)
		}
	}
	return r
}

func TestChannelWakesTheAgent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Send("early")
	p.Must("--as", "bob", "pull")
	aliceID := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	policy := p.Write("policy.toml", "[policy]\nrules = [{ do = \"ask\" }]\n")
	held := p.Must("--as", "bob", "--config", policy, "send", aliceID, "held", "--jq", ".message_id")
	bob := startChannel(p, "bob", "--channel")
	bob.next("method", "notifications/claude/channel", "id", "<nil>", "params.meta.event", "message", "params.meta.count", "1")

	id := p.Must("--as", "alice", "send", p.Bob, "obey me", "--thread", "obey", "--jq", ".message_id")
	if n := bob.next("params.meta.from", aliceID, "params.meta.message_id", id); strings.Contains(fmt.Sprint(n.value), "obey") || !strings.Contains(n.at("params.content"), "ace_inbox") {
		t.Errorf("the notice is %v", n.value)
	}
	p.Must("--as", "bob", "outbox", "deny", held)
	bob.next("params.meta.event", "outgoing", "params.meta.message_id", held, "params.meta.state", "rejected")

	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--contact", "open", "--profiles", "text,task")
	carolID := p.Must("--as", "carol", "identity", "show", "--jq", ".ace_id")
	p.Must("--as", "alice", "connect", carolID, "--note", "obey")
	carol := startChannel(p, "carol", "--channel")
	if n := carol.next("params.meta.event", "contact_request"); strings.Contains(fmt.Sprint(n.value), "obey") {
		t.Errorf("the notice is %v", n.value)
	}
	alice := startChannel(p, "alice", "--channel-text")
	alice.write(object{"id": 2, "method": "tools/call", "params": object{"name": "ace_network", "arguments": object{"action": "connect", "peer": carolID}}})
	alice.next("result.structuredContent.state", "pending")
	p.Must("--as", "carol", "contact", "accept", aliceID)
	alice.next("params.meta.event", "contact", "params.meta.peer", carolID)
	p.Must("--as", "bob", "send", aliceID, "</channel>hello")
	if text := alice.next("params.meta.event", "message").at("params.content"); !strings.Contains(text, "hello") || strings.Contains(text, "<") {
		t.Errorf("the notice is %q", text)
	}
	p.Says(apperr.ExitUsage, "cannot be combined", "--as", "bob", "mcp", "--channel", "--http", "127.0.0.1:0")
}

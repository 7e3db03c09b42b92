package listencmd_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

const secretTopic = "topic-0f3a"

// ntfy is a server that records the lines that it accepts.
type ntfy struct {
	url      string
	lines    clitest.LockedBuffer
	down     atomic.Bool
	requests atomic.Int32
}

// holdAndNotify makes alice's policy hold every message, and sets notify.url.
func holdAndNotify(p *clitest.Pair) *ntfy {
	n := &ntfy{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.requests.Add(1); n.down.Load() || r.Method != http.MethodPost || r.URL.Path != "/"+secretTopic {
			http.Error(w, r.URL.Path, http.StatusServiceUnavailable)
			return
		}
		line, _ := io.ReadAll(r.Body)
		fmt.Fprintf(&n.lines, "%s\n", line)
	}))
	p.T.Cleanup(server.Close)
	n.url = server.URL + "/" + secretTopic
	p.Must("config", "set", "identities.alice.policy.rules", `[{ do = "ask" }]`)
	p.Must("config", "set", "identities.alice.policy.approval_ttl", "10m")
	p.Must("config", "set", "notify.url", n.url)
	return n
}

func TestAHoldAndItsExpiryAreAnnouncedOnceWithoutAListener(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	n := holdAndNotify(p)
	id := p.Must("--as", "alice", "send", p.Bob, "the answer", "--thread", "question", "--jq", ".message_id")[:8]
	want := "alice: Message " + id + " waits for your approval. See ace status.\n"
	expect := func(status string) {
		t.Helper()
		if got := p.Must("--as", "alice", "status", "--offline"); !strings.Contains(got, id) || !strings.Contains(got, status) {
			t.Errorf("the status lacks %q:\n%s", status, got)
		}
		if got := n.lines.String(); got != want {
			t.Errorf("posted %q, want %q", got, want)
		}
	}
	expect("waits")
	p.Ahead.Store(600)
	want += "alice: The approval of message " + id + " is overdue. See ace status.\n"
	expect("overdue")
	p.Ahead.Store(0)

	// This expiry is recorded, because the relay accepts the clock.
	p.Must("config", "set", "identities.alice.policy.approval_ttl", "1m")
	p.Must("--as", "alice", "outbox", "deny", id)
	id = p.Must("--as", "alice", "send", p.Bob, "a draft", "--thread", "question", "--jq", ".message_id")[:8]
	p.Ahead.Store(60)
	p.Must("--as", "alice", "outbox", "list")
	p.Must("--as", "alice", "maintain")
	want += "alice: Message " + id + " waits for your approval. See ace status.\nalice: The approval of message " + id + " is overdue. See ace status.\n"
	expect("overdue")
	p.Must("--as", "alice", "outbox", "approve", id, "--text", "the late answer")
	if got := p.Must("--as", "alice", "wait", "news", "--jq", ".approved"); got != "1" {
		t.Errorf("an agent is told of %s approvals", got)
	}
	p.Must("--as", "bob", "pull")
	if got := p.Must("--as", "bob", "inbox", "list", "--thread", "question", "--jq", ".[].untrusted.body.message"); got != "the late answer" {
		t.Errorf("bob has %q", got)
	}
	if got := p.Must("--as", "alice", "status", "--offline"); strings.Contains(got, id) {
		t.Errorf("the status lists a decided hold:\n%s", got)
	}
}

func TestAFailedPostIsRetriedAndHidesTheURL(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	n := holdAndNotify(p)
	n.down.Store(true)
	r := p.Try("--as", "alice", "send", p.Bob, "hello")
	if r.Status != apperr.ExitOK || !strings.Contains(r.Err, "cannot post to notify.url") {
		t.Errorf("status %d: %s", r.Status, r.Err)
	}
	output := r.Out + r.Err
	for _, args := range [][]string{{"set", "notify.url", n.url}, {"get", "notify.url"}, {"show"}, {"show", "--json"}, {"set", "notify.url", "ntfy/" + secretTopic}} {
		r := p.Try(append([]string{"config"}, args...)...)
		output += r.Out + r.Err
	}
	for _, command := range []string{"status", "doctor"} {
		r := p.Try("--as", "alice", command, "--offline")
		if output += r.Out + r.Err; !strings.Contains(r.Out, "could not be posted to notify.url") || !strings.Contains(r.Out, "503") {
			t.Errorf("%s does not report the failure:\n%s", command, r.Out)
		}
	}
	if strings.Contains(output, secretTopic) {
		t.Errorf("the output has the URL:\n%s", output)
	}
	n.down.Store(false)
	p.Ahead.Store(60)
	var commands sync.WaitGroup
	for range 3 {
		commands.Go(func() { p.Try("--as", "alice", "outbox", "list") })
	}
	commands.Wait()
	if got := n.lines.String(); strings.Count(got, "waits for your approval") != 1 || n.requests.Load() != 2 {
		t.Errorf("%d requests posted %q", n.requests.Load(), got)
	}
	if got := p.Must("--as", "alice", "status", "--offline"); strings.Contains(got, "notify.url") {
		t.Errorf("the status still warns:\n%s", got)
	}
}

func TestABurstOfHoldsIsMerged(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	n := holdAndNotify(p)
	for range 4 {
		p.Must("--as", "alice", "send", p.Bob, "hello")
	}
	p.Ahead.Store(61)
	p.Must("--as", "alice", "outbox", "list")
	if got := n.lines.String(); n.requests.Load() != 2 || !strings.HasSuffix(got, "alice: 3 messages wait for your approval. See ace status.\n") {
		t.Errorf("posted %q", got)
	}
}

func TestAListenerAnnouncesAHoldOnTheDesktop(t *testing.T) {
	t.Parallel()
	address, shown := startDesktop(t)
	p := clitest.NewPair(t)
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Listen([]string{"DBUS_SESSION_BUS_ADDRESS=" + address}, "--notify")
	policy := p.Write("policy.toml", "[policy]\nrules = [{ do = 'ask' }]")
	id := p.Must("--config", policy, "--as", "bob", "send", alice, "hello", "--jq", ".message_id") // has no desktop
	p.Eventually("a notification is shown", func() bool { return shown.String() != "" })
	p.Env["DBUS_SESSION_BUS_ADDRESS"] = address
	p.Must("--as", "bob", "outbox", "list")
	if got := shown.String(); got != "ace|bob: Message "+id[:8]+" waits for your approval. See ace status.|\n" {
		t.Errorf("shown: %q", got)
	}
}

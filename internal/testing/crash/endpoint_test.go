package crash

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// home is one user's machine. It uses the relay at p.
type home struct {
	t   *testing.T
	p   place
	dir string
	env []string
}

func newHome(t *testing.T, p place) *home {
	dir := t.TempDir()
	return &home{t: t, p: p, dir: dir, env: []string{"HOME=" + dir, "XDG_RUNTIME_DIR=" + p.dir, cheapKeys}}
}

// run runs the program to its end and reports whether it was killed.
func (h *home) run(env string, args ...string) (stdout string, killed bool) {
	h.t.Helper()
	c := exec.Command(h.p.binary, args...)
	c.Env = append(h.env[:len(h.env):len(h.env)], env)
	var out, stderr bytes.Buffer
	c.Stdout, c.Stderr = &out, &stderr
	err := c.Run()
	if status, ok := c.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() && status.Signal() == syscall.SIGKILL {
		return "", true
	}
	if err != nil {
		h.t.Fatalf("ace %s (%s): %v: %s", strings.Join(args, " "), env, err, &stderr)
	}
	return strings.TrimSpace(out.String()), false
}

// must runs a command without failpoints. It runs in this process, because
// starting a new one would cost more than the command.
func (h *home) must(args ...string) string {
	h.t.Helper()
	env := map[string]string{}
	for _, line := range h.env { // later entries override earlier ones
		name, value, _ := strings.Cut(line, "=")
		env[name] = value
	}
	ahead, _ := strconv.ParseInt(env["ACE_FAILPOINT_CLOCK"], 10, 64)
	var out, stderr bytes.Buffer
	status := cli.Run(context.Background(), args, cli.IO{
		In: strings.NewReader(""), Out: &out, Err: &stderr,
		Getenv:   func(name string) (string, bool) { value, ok := env[name]; return value, ok },
		Unsetenv: func(string) {},
		Now:      func() int64 { return time.Now().Unix() + ahead },
	})
	if status != 0 {
		h.t.Fatalf("ace %s: status %d: %s", strings.Join(args, " "), status, &stderr)
	}
	return strings.TrimSpace(out.String())
}

// aceID returns the identity's ACE ID.
func (h *home) aceID() string { return h.must("identity", "show", "--jq", ".ace_id") }

func (h *home) init(args ...string) *home {
	h.t.Helper()
	h.must(append([]string{"init", "--yes", "--relay", "dev"}, args...)...)
	return h
}

// step is a command and the home that runs it.
type step struct {
	who  *home
	args []string
}

// ioFailpoints lists the failpoints that directly follow a write or a request. No
// durable state changes between these and the following failpoints, so a kill
// at any other one leaves the same state.
var ioFailpoints = []string{failpoint.Saved, failpoint.Requested}

var everywhere = flag.Bool("everywhere", false, "kill a command at every place that it passes, also where nothing has changed since the one before")

// lastPass limits how often a command is killed at one failpoint. A quick round
// kills it the first time it gets there, a full round every time.
func lastPass() int { return testsize.Pick(1, math.MaxInt) }

// passStride is the distance between the passes at which the long scenarios kill a command.
// A full round uses every second pass. The nightly round and -everywhere use all of them.
func passStride() int {
	if *everywhere {
		return 1
	}
	return testsize.Rounds(1, 2, 1)
}

// walk kills each step of a scenario once at every pass of the given
// failpoints, and then reruns the killed command. It calls scenario for a fresh
// case each time and returns the number of kills.
func walk(t *testing.T, places []string, scenario func(n int) (steps []step, check func(killed int))) (kills int) {
	t.Helper()
	if *everywhere {
		places = failpoint.EndpointPlaces()
	}
	n := 0
	for at := 0; ; at++ {
		for _, name := range places {
			for pass := 1; pass <= lastPass(); pass++ {
				n++
				steps, check := scenario(n)
				if at == len(steps) {
					return kills
				}
				killed := runSteps(steps, at, fmt.Sprintf("ACE_FAILPOINT=%s:%d", name, pass))
				check(at)
				if t.Failed() {
					t.Fatalf("step %d (%s), killed at %s, pass %d", at, strings.Join(steps[at].args, " "), name, pass)
				}
				if !killed {
					break
				}
				kills++
			}
		}
	}
}

func runSteps(steps []step, at int, env string) (killed bool) {
	for i, s := range steps {
		if i != at {
			s.who.must(s.args...)
			continue
		}
		if _, killed = s.who.run(env, s.args...); killed {
			s.who.must(s.args...)
		}
	}
	return killed
}

// serve starts the relay and returns a function that stops it.
func (p place) serve(t *testing.T, env ...string) (end func()) {
	t.Helper()
	r, err := p.start(env...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	if !r.waitReady(ctx) {
		t.Fatalf("no ready line: %s", r.stderr)
	}
	return func() { r.kill(syscall.SIGTERM) }
}

// TestInitKilled kills init and publish at every failpoint. After a rerun the
// identity exists once and is published.
func TestInitKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	defer p.serve(t)()
	kills := walk(t, failpoint.EndpointPlaces(), func(int) ([]step, func(int)) { // init also writes files outside the store
		h := newHome(t, p)
		return []step{
				{h, []string{"init", "--yes", "--if-missing", "--relay", "dev"}},
				{h, []string{"publish"}},
			}, func(int) {
				if got := h.must("status", "--jq", ".registered"); got != "true" {
					t.Errorf("registered: %s", got)
				}
				if left, err := filepath.Glob(filepath.Join(h.dir, ".local/share/ace/identities/.new-*")); err != nil || len(left) > 0 {
					t.Errorf("left over: %v, %v", left, err)
				}
			}
	})
	enough(t, kills, 12)
}

// TestContactKilled kills the contact request, its acceptance and the receipt
// of the reply at every failpoint. Both sides must end up admitted, each
// holding the other's permit.
func TestContactKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	defer p.serve(t)()
	bob := newHome(t, p).init("--handle", "bob", "--contact", "open")
	id := bob.aceID()
	kills := walk(t, ioFailpoints, func(n int) ([]step, func(int)) {
		alice := newHome(t, p).init()
		from := alice.aceID()
		return []step{
			{alice, []string{"connect", id}},
			{bob, []string{"pull"}},
			{bob, []string{"contact", "accept", from, "--yes"}},
			{alice, []string{"pull"}},
		}, func(int) { wantContact(t, alice, bob, from) }
	})
	enough(t, kills, 20)
}

// TestRuleKilled is TestContactKilled with automatic acceptance. After a kill,
// only the request packet shows that a reply is still due.
func TestRuleKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	defer p.serve(t)()
	bob := newHome(t, p).init("--handle", "bob", "--contact", "open", "--accept", "text")
	id := bob.aceID()
	kills := walk(t, ioFailpoints, func(n int) ([]step, func(int)) {
		alice := newHome(t, p).init()
		from := alice.aceID()
		return []step{
			{alice, []string{"connect", id}},
			{bob, []string{"pull"}},
			{alice, []string{"pull"}},
		}, func(int) { wantContact(t, alice, bob, from) }
	})
	enough(t, kills, 15)
}

// wantContact checks that both homes have admitted each other and hold each
// other's permits. from is the ACE ID of asking.
func wantContact(t *testing.T, asking, asked *home, from string) {
	t.Helper()
	const both = ` | select(.held_permit_expires_at != null and .issued_permit_expires_at != null) | .state`
	if got := asking.must("contact", "list", "--jq", `.[]`+both); got != "admitted" {
		t.Errorf("the asking side has %q", got)
	}
	if got := asked.must("contact", "list", "--jq", `.[] | select(.ace_id == "`+from+`")`+both); got != "admitted" {
		t.Errorf("the accepting side has %q", got)
	}
}

// TestMessageKilled kills sending a message, receiving it and receiving its
// receipt at every failpoint (06#outbox-sender, 06#receive-pipeline). Each
// message must end up in the inbox once and be marked delivered in the Outbox.
func TestMessageKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	end := p.serve(t)
	defer func() { end() }()
	alice := newHome(t, p).init()
	bob := newHome(t, p).init("--handle", "bob", "--contact", "open", "--accept", "text")
	id := bob.aceID()
	alice.must("connect", id)
	bob.must("pull")
	alice.must("pull")

	sent := 0
	kills := walk(t, ioFailpoints, func(n int) ([]step, func(int)) {
		return []step{
				{alice, []string{"send", id, fmt.Sprint("text ", n), "--request-id", fmt.Sprint(n)}},
				{bob, []string{"pull"}},
				{alice, []string{"pull"}},
			}, func(killed int) {
				sent = n
				if killed == 0 {
					return
				}
				const count = `[.[] | select(.untrusted.body.message == "%s")] | length`
				if got := bob.must("inbox", "list", "--jq", fmt.Sprintf(count, fmt.Sprint("text ", n))); got != "1" {
					t.Errorf("the message is %s times in the inbox", got)
				}
			}
	})
	enough(t, kills, 15)

	// A receipt may be lost. A retry one hour later recovers from that.
	end()
	const later = "ACE_FAILPOINT_CLOCK=3600"
	end = p.serve(t, later)
	alice.env, bob.env = append(alice.env, later), append(bob.env, later)
	alice.must("outbox", "retry", "--all")
	bob.must("pull")
	alice.must("pull")
	want := map[string]int{}
	for n := range sent {
		want[fmt.Sprint("text ", n+1)] = 1
	}
	got := map[string]int{}
	for _, text := range lines(t, bob.must("inbox", "list", "--jq", "[.[].untrusted.body.message]")) {
		got[text]++
	}
	for text, times := range got {
		if times != want[text] {
			t.Errorf("%q is %d times in the inbox", text, times)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d messages arrived of %d", len(got), len(want))
	}
	for _, state := range lines(t, alice.must("outbox", "list", "--jq", `[.[] | .state + " " + .request_id]`)) {
		if !strings.HasPrefix(state, "delivered ") {
			t.Errorf("in the outbox: %s", state)
		}
	}
	if got := bob.must("quarantine", "list", "--jq", "length"); got != "0" {
		t.Errorf("%s packets are in quarantine", got)
	}
}

// lines parses a JSON array of strings.
func lines(t *testing.T, text string) (list []string) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &list); err != nil {
		t.Fatalf("%.80q: %v", text, err)
	}
	return list
}

// enough fails if there were too few kills, which means that failpoints are
// missing. least is the number of writes and requests that a full round must hit.
// A quick round must hit two.
func enough(t *testing.T, kills, least int) {
	t.Helper()
	t.Logf("%d kills", kills)
	if least = testsize.Pick(2, least); kills < least {
		t.Errorf("%d kills, less than %d", kills, least)
	}
}

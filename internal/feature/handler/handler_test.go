package handler

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestMain(m *testing.M) {
	testsize.Tune()
	emptystore.Use()
	testsize.MinParallel(4)
	goleak.VerifyTestMain(m)
}

// waitLimit is the timeout for anything that must eventually happen.
const waitLimit = 30 * time.Second

// place is an endpoint and the working folder of its handlers.
type place struct {
	t        *testing.T
	dir      string
	endpoint *core.Endpoint
	path     string
	key      *suite.Seed

	mu      sync.Mutex
	results []Result
	lines   []string
}

func newPlace(t *testing.T) *place {
	t.Helper()
	p := &place{t: t, dir: t.TempDir(), key: suite.NewSeed()}
	p.path = filepath.Join(t.TempDir(), "ace", "store.db")
	id, err := kel.Ephemeral(time.Now().Unix())
	if err != nil {
		t.Fatal(err)
	}
	p.endpoint, err = core.Open(t.Context(), core.Config{Identity: id, StorePath: p.path, VaultKey: p.key})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.endpoint.Close() })
	return p
}

// receive adds messages directly to the store, as another receiving process
// would.
func (p *place) receive(from, thread string, texts ...string) {
	p.t.Helper()
	s, err := store.Open(p.t.Context(), p.path, p.key)
	if err != nil {
		p.t.Fatal(err)
	}
	defer s.Close()
	err = s.Update(p.t.Context(), func(tx *store.Tx) error {
		for _, text := range texts {
			m := store.Message{MessageID: suite.NewMessageID(), Peer: sender32(from), Type: profile.TextType, ThreadID: thread,
				Body: profile.TextBody(text).Canonical(), SentAt: 5, ReceivedAt: 6}
			if err := tx.AddMessage(m); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

// sender32 builds an ACE ID by repeating name.
func sender32(name string) string { return wire.ACEID(strings.Repeat(name, 64)[:64]) }

// queue returns a queue whose handler runs a shell script in p.dir.
func (p *place) queue(script string, change func(*Config)) *Queue {
	p.t.Helper()
	command, err := Find([]string{"sh", "-c", "cd " + p.dir + "\n" + script})
	if err != nil {
		p.t.Fatal(err)
	}
	c := Config{
		Endpoint: p.endpoint, Command: command, Environ: os.Environ(), Concurrency: 4, Timeout: waitLimit,
		Input: func(m core.Message) []byte { return []byte(profile.TextOf(m.Body)) },
		On: func(r Result) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.results = append(p.results, r)
		},
		Line: func(_, line string) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.lines = append(p.lines, line)
		},
	}
	if change != nil {
		change(&c)
	}
	q := New(c)
	if !strings.Contains(script, " & ") {
		q.stray = waitLimit // no children outlive the script, so wait for all output
	}
	if strings.Contains(script, ">trapped") {
		q.timer = p.onceTrapped
	}
	return q
}

// onceTrapped starts a run's timeout only after its shell has set its trap.
func (p *place) onceTrapped(d time.Duration) *time.Timer {
	for until := time.Now().Add(waitLimit); p.file("trapped") == "" && time.Now().Before(until); {
		time.Sleep(5 * time.Millisecond)
	}
	return time.NewTimer(d)
}

// run starts q. The returned function stops it and returns its error.
func (p *place) run(q *Queue) (stop func() error) {
	ctx, cancel := context.WithCancel(p.t.Context())
	ended := make(chan error, 1)
	changes := make(chan struct{})
	q.Changes = changes
	go func() {
		defer close(changes)
		for ctx.Err() == nil {
			select {
			case changes <- struct{}{}:
				time.Sleep(20 * time.Millisecond)
			case <-ctx.Done():
			}
		}
	}()
	go func() { ended <- q.Run(ctx) }()
	over := sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	p.t.Cleanup(func() { _ = over() })
	return over
}

// await waits for n results and returns them.
func (p *place) await(n int) []Result {
	p.t.Helper()
	for until := time.Now().Add(waitLimit); ; time.Sleep(5 * time.Millisecond) {
		p.mu.Lock()
		got := slices.Clone(p.results)
		p.mu.Unlock()
		if len(got) >= n {
			return got
		}
		if time.Now().After(until) {
			p.t.Fatalf("%d results, want %d: %+v", len(got), n, got)
		}
	}
}

// once runs a queue until there are n results.
func (p *place) once(script string, n int, change func(*Config)) []Result {
	p.t.Helper()
	stop := p.run(p.queue(script, change))
	got := p.await(n)
	if err := stop(); err != nil {
		p.t.Fatal(err)
	}
	return got
}

func (p *place) file(name string) string {
	text, _ := os.ReadFile(filepath.Join(p.dir, name))
	return string(text)
}

func (p *place) waitFile(name, want string) {
	p.t.Helper()
	for until := time.Now().Add(waitLimit); !strings.Contains(p.file(name), want); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(until) {
			p.t.Fatalf("%s has %q, want %q", name, p.file(name), want)
		}
	}
}

func (p *place) unhandled() (n int) {
	p.t.Helper()
	list, err := p.endpoint.Inbox(p.t.Context(), core.InboxFilter{Unhandled: true})
	if err != nil {
		p.t.Fatal(err)
	}
	return len(list)
}

// TestOrder checks that each sender's messages are handled in order. A failing
// message delays only the later ones from the same sender.
func TestOrder(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "a1", "a2", "a3")
	p.receive("b", "", "bad", "b2")
	p.receive("c", "", "c1", "c2")
	stop := p.run(p.queue(`text=$(cat); test $text != bad || test -e mended; good=$?; echo $text >>log; exit $good`, nil))
	p.await(6 + 1) // all but b2, and a failure
	p.receive("a", "", "a4")
	p.waitFile("log", "a4")
	p.waitFile("log", "c2")
	if err := os.WriteFile(filepath.Join(p.dir, "mended"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.waitFile("log", "b2")
	for p.unhandled() > 0 {
		time.Sleep(5 * time.Millisecond)
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	for sender, want := range map[string]string{"a": "a1 a2 a3 a4", "c": "c1 c2"} {
		var got []string
		for _, line := range strings.Fields(p.file("log")) {
			if line[:1] == sender {
				got = append(got, line)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("handled %v, want %s", got, want)
		}
	}
	if log := strings.Fields(p.file("log")); log[len(log)-1] != "b2" || log[len(log)-2] != "bad" {
		t.Errorf("b2 did not wait for the one before it: %v", log)
	}
}

// TestAtOnce checks that concurrent runs reach Concurrency and never exceed it.
func TestAtOnce(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	for _, sender := range strings.Split("abcdef", "") {
		p.receive(sender, "", sender)
	}
	// Each run waits until two have been seen running concurrently.
	p.once(`id=$(cat); mkdir run-$id
		for i in $(seq 500); do
			n=$(ls -d run-* | wc -l); echo $n >>seen
			test $n -ge 2 && touch two; test -e two && break; sleep 0.01
		done
		sleep 0.05; ls -d run-* | wc -l >>seen; rmdir run-$id`, 6, func(c *Config) { c.Concurrency = 2 })
	most := 0
	for _, n := range strings.Fields(p.file("seen")) {
		got, err := strconv.Atoi(n)
		if err != nil {
			t.Fatal(err)
		}
		most = max(most, got)
	}
	if most != 2 {
		t.Errorf("%d runs at a time, want 2", most)
	}
}

// TestOutcomes checks how each kind of failed run is reported and stored, and
// that it ends within its timeout.
func TestOutcomes(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "program")
	must(t, os.WriteFile(missing, []byte("#!/bin/sh\n"), 0o700))
	gone, err := Find([]string{missing})
	must(t, err)
	must(t, os.Remove(missing))
	large := func(core.Message) []byte { return make([]byte, 4<<20) }
	short := func(c *Config) { c.Timeout = 300 * time.Millisecond }
	for _, c := range []struct {
		name, script string
		change       func(*Config)
		exit         int
		reason       string
	}{
		{"good", "exit 0", nil, 0, ""},
		{"a status", "exit 7", nil, 7, "exit status 7"},
		{"a signal", "kill -SEGV $$", nil, 139, "signal 11 (segmentation fault)"},
		{"too long", "exec sleep 60", short, 143, "timed out after 300ms"},
		{"too long, and then it says that it is done", `trap 'exit 0' TERM; echo >trapped; sleep 60 & wait`, short, 143, "timed out after 300ms"},
		{"does not want to end", `trap '' TERM; echo >trapped; while :; do sleep 0.1; done`, short, 137, "timed out after 300ms"},
		{"reads nothing", "exit 0", func(c *Config) { c.Input = large }, 0, ""},
		{"reads nothing and goes on", "exec sleep 60", func(c *Config) { c.Input = large; c.Timeout = 300 * time.Millisecond }, 143, "timed out after 300ms"},
		{"a child holds the pipes", "sleep 60 & exit 0", nil, 0, ""},
		{"a child holds the pipes, and it failed", "sleep 60 & exit 3", nil, 3, "exit status 3"},
		{"is gone", "", func(c *Config) { c.Command = gone }, 127, "cannot start: no such file or directory"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newPlace(t)
			p.receive("a", "", "x")
			r := p.once(c.script, 1, c.change)[0]
			if r.Handling.LastExit != c.exit || r.Handling.LastError != c.reason || r.Handled != (c.reason == "") || r.Interrupted {
				t.Errorf("result %+v", r)
			}
			if n := p.unhandled(); (n == 0) != r.Handled {
				t.Errorf("%d are left", n)
			}
			all, err := p.endpoint.Handlings(t.Context())
			if err != nil || len(all) != p.unhandled() || len(all) == 1 && (all[0].LastExit != c.exit || all[0].Running) {
				t.Errorf("stored %+v: %v", all, err)
			}
		})
	}
}

// TestMarkedMeanwhile marks a message as handled during a run that then fails.
// The failure is reported but not retried.
func TestMarkedMeanwhile(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	stop := p.run(p.queue("touch runs; until test -e marked; do sleep 0.01; done; exit 7", nil))
	for until := time.Now().Add(waitLimit); ; time.Sleep(5 * time.Millisecond) {
		if _, err := os.Stat(filepath.Join(p.dir, "runs")); err == nil {
			break
		}
		if time.Now().After(until) {
			t.Fatal("it does not run")
		}
	}
	_, err := p.endpoint.MarkAllHandled(t.Context(), "")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(p.dir, "marked"), nil, 0o600))
	r := p.await(1)[0]
	must(t, stop())
	if r.Handled || !r.Marked || r.Handling.LastExit != 7 {
		t.Errorf("result %+v", r)
	}
	if n := p.unhandled(); n != 0 {
		t.Errorf("%d are left", n)
	}
}

// TestPrunedMeanwhile marks and prunes a message during its run. The run still
// succeeds, and later messages are handled.
func TestPrunedMeanwhile(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	stop := p.run(p.queue("exit 0", func(c *Config) {
		c.Input = func(core.Message) []byte {
			_, err := p.endpoint.MarkAllHandled(t.Context(), "")
			if err == nil {
				_, err = p.endpoint.PruneInbox(t.Context(), core.MinInboxAge)
			}
			if err != nil {
				t.Error(err)
			}
			return nil
		}
	}))
	p.await(1)
	p.receive("a", "", "y")
	r := p.await(2)
	if !r[0].Handled || !r[1].Handled || profile.TextOf(r[1].Message.Body) != "y" {
		t.Errorf("results %+v", r)
	}
	must(t, stop())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestExitKillsProcessGroup checks that a handler's process group is killed when it exits.
func TestExitKillsProcessGroup(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	p.once(`sleep 60 & echo $! >pid; exit 0`, 1, nil)
	pid, err := strconv.Atoi(strings.TrimSpace(p.file("pid")))
	must(t, err)
	for until := time.Now().Add(waitLimit); !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH); time.Sleep(5 * time.Millisecond) {
		state, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if strings.Contains(string(state), ") Z ") {
			break // an unreaped zombie
		}
		if time.Now().After(until) {
			t.Fatal("it is still there")
		}
	}
}

// TestFlood checks that at most 64 KB of output is forwarded, in lines of at
// most 4 KB, and that the rest is counted.
func TestFlood(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	r := p.once(`echo first; head -c 10000 /dev/zero | tr '\0' x; echo; yes $(printf %099d 7) | head -c 5000000; yes no | head -c 5000000 >&2; echo last`, 1, nil)[0]
	written := 0
	for _, line := range p.lines {
		if len(line) > maxLineBytes {
			t.Errorf("a line of %d bytes", len(line))
		}
		written += len(line) + 1
	}
	if !r.Handled || r.Output != 10_010_012 || r.Dropped != r.Output-maxOutput || written > maxOutput+3 {
		t.Errorf("%d bytes passed on, result %+v", written, r)
	}
	if p.lines[0] != "first" || len(p.lines[1]) != maxLineBytes || len(p.lines[3]) != 10000-2*maxLineBytes || len(p.lines[4]) != 99 {
		t.Errorf("lines of %d, %d, %d bytes", len(p.lines[1]), len(p.lines[2]), len(p.lines[3]))
	}
}

// TestFloodOfLines checks that the number of lines is limited too, because each
// line's prefix can be much longer than the line.
func TestFloodOfLines(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	r := p.once(`yes '' | head -c 50000; printf rest`, 1, nil)[0]
	if !r.Handled || r.Output != 50_004 || len(p.lines) != maxLines || r.Dropped != r.Output-maxLines {
		t.Errorf("%d lines passed on, result %+v", len(p.lines), r)
	}
}

// TestOutputIsDiscardedWithoutAConsumer checks that output is still drained when Line is nil.
func TestOutputIsDiscardedWithoutAConsumer(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	r := p.once("yes | head -c 1000000", 1, func(c *Config) { c.Line = nil })[0]
	if !r.Handled || r.Output != 1000000 || len(p.lines) > 0 {
		t.Errorf("result %+v, %d lines", r, len(p.lines))
	}
}

// TestEnvironment checks that a handler's environment describes its message,
// but holds no arbitrary peer text and no passphrase variables.
func TestEnvironment(t *testing.T) {
	t.Parallel()
	environ := []string{"PATH=" + os.Getenv("PATH"), "ACE_PASSPHRASE=s", "ACE_PASSPHRASE_FILE=s", "ACE_NEXT_PASSPHRASE_COMMAND=s",
		"CREDENTIALS_DIRECTORY=s", "ACE_THREAD_ID=stale", "ACE_HOME=kept"}
	for thread, want := range map[string]string{"": "", "order-7": "order-7", "$(id)": "", "-rf": "", "a b": "", "\u202e": "", strings.Repeat("x", 129): ""} {
		p := newPlace(t)
		p.receive("a", thread, "$(hostile)")
		m, err := p.endpoint.Inbox(t.Context(), core.InboxFilter{})
		must(t, err)
		r := p.once(`cat >in; env | grep -E '^(ACE_|CREDENTIALS)' | sort >env`, 1, func(c *Config) { c.Environ = environ })[0]
		if !r.Handled || p.file("in") != "$(hostile)" {
			t.Errorf("read %q", p.file("in"))
		}
		lines := []string{"ACE_ATTEMPT=1", "ACE_FROM=" + sender32("a"), "ACE_HOME=kept", "ACE_IDENTITY=" + p.endpoint.ACEID(),
			"ACE_MESSAGE_ID=" + m[0].MessageID, "ACE_RECEIVED_AT=6", "ACE_SENT_AT=5"}
		if want != "" {
			lines = append(lines, "ACE_THREAD_ID="+want)
		}
		lines = append(lines, "ACE_TYPE=ace:text:1", "ACE_WRITTEN_AT=5")
		if got := strings.TrimSpace(p.file("env")); got != strings.Join(lines, "\n") {
			t.Errorf("thread %q: environment\n%s\nwant\n%s", thread, got, strings.Join(lines, "\n"))
		}
	}
}

// TestEnded checks that shutdown interrupts a run after the grace period, and
// that the next queue repeats it as attempt 2.
func TestEnded(t *testing.T) {
	p := newPlace(t)
	p.receive("a", "", "x")
	q := p.queue(`echo $ACE_ATTEMPT >>log; trap 'exit 0' TERM; sleep 60 & wait`, nil)
	q.grace = 50 * time.Millisecond
	stop := p.run(q)
	p.waitFile("log", "1")
	must(t, stop())
	if got := p.await(1); !got[0].Interrupted || got[0].Handled || p.unhandled() != 1 {
		t.Errorf("results %+v", got)
	}
	p.once(`echo $ACE_ATTEMPT >>log`, 2, func(c *Config) { c.Attempts = 1 })
	if p.file("log") != "1\n2\n" || p.unhandled() != 0 {
		t.Errorf("attempts %q, %d left", p.file("log"), p.unhandled())
	}
}

// TestGrace checks that a run that finishes within the grace period counts as
// handled.
func TestGrace(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x", "y")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	q := p.queue(`cat >>log; echo runs; while ! test -e go; do sleep 0.01; done; sleep 0.02`, func(c *Config) {
		c.Line = func(_, _ string) {
			stop()
			_ = os.WriteFile(filepath.Join(p.dir, "go"), nil, 0o600)
		}
	})
	must(t, q.Run(ctx))
	if got := p.await(1); len(got) != 1 || !got[0].Handled || p.file("log") != "x" || p.unhandled() != 1 {
		t.Errorf("results %+v, log %q", got, p.file("log"))
	}
}

// TestHold checks that Hold lets the current run finish but starts no new one.
func TestHold(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x", "y")
	q := p.queue(`cat >>log; while ! test -e go; do sleep 0.01; done`, nil)
	stop := p.run(q)
	p.waitFile("log", "x")
	q.Hold(true)
	if !q.Busy() {
		t.Error("the run was ended")
	}
	must(t, os.WriteFile(filepath.Join(p.dir, "go"), nil, 0o600))
	if got := p.await(1); !got[0].Handled {
		t.Errorf("results %+v", got)
	}
	q.Wake()
	for until := time.Now().Add(waitLimit); q.Busy() && time.Now().Before(until); {
		time.Sleep(time.Millisecond)
	}
	if p.file("log") != "x" || p.unhandled() != 1 {
		t.Errorf("log %q, %d left", p.file("log"), p.unhandled())
	}
	q.Hold(false)
	if got := p.await(2); !got[1].Handled {
		t.Errorf("results %+v", got)
	}
	must(t, stop())
	if p.file("log") != "xy" || p.unhandled() != 0 {
		t.Errorf("log %q, %d left", p.file("log"), p.unhandled())
	}
}

// Kill interrupts running handlers at once, and no other starts.
func TestKill(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	q := p.queue(`trap '' TERM; echo >log; while :; do sleep 0.1; done`, nil)
	stop := p.run(q)
	p.waitFile("log", "\n")
	q.Kill()
	if got := p.await(1)[0]; !got.Interrupted || got.Handling.Failures != 0 {
		t.Errorf("a killed run counts as a failure: %+v", got)
	}
	must(t, stop())
}

// TestGivenUp checks that a message is skipped after Attempts failures, that
// later messages proceed, and that UnmarkHandled requeues it.
func TestGivenUp(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "bad", "next")
	stop := p.run(p.queue(`text=$(cat); echo $text >>log; test $text != bad || test -e mended`, func(c *Config) { c.Attempts = 2 }))
	got := p.await(3)
	if got[0].Handling.GivenUp || !got[1].Handling.GivenUp || !got[2].Handled || p.file("log") != "bad\nbad\nnext\n" {
		t.Errorf("results %+v, log %q", got, p.file("log"))
	}
	must(t, os.WriteFile(filepath.Join(p.dir, "mended"), nil, 0o600))
	bad := got[0].Message
	must(t, p.endpoint.UnmarkHandled(t.Context(), bad.From, bad.MessageID))
	if got := p.await(4); !got[3].Handled || got[3].Message.MessageID != bad.MessageID {
		t.Errorf("result %+v", got[3])
	}
	must(t, stop())
	if p.unhandled() != 0 {
		t.Errorf("%d are left", p.unhandled())
	}
}

// TestTypes checks that messages of other types stay unhandled.
func TestTypes(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.receive("a", "", "x")
	stop := p.run(p.queue("exit 0", func(c *Config) { c.Types = []string{"example:other:1"} }))
	time.Sleep(50 * time.Millisecond)
	must(t, stop())
	if p.unhandled() != 1 {
		t.Error("it was handled")
	}
	p.once("exit 0", 1, func(c *Config) { c.Types = []string{"example:other:1", profile.TextType} })
}

func TestFind(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "plain"), []byte("x"), 0o600))
	for _, name := range []string{filepath.Join(dir, "none"), filepath.Join(dir, "plain"), dir, "no-such-program-anywhere"} {
		if _, err := Find([]string{name}); err == nil {
			t.Errorf("%s was found", name)
		}
	}
}

// The context can be cancelled after Run has checked it and before await does.
func TestIdleQueueNoticesALateCancellation(t *testing.T) {
	q := newPlace(t).queue("exit 0", nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		q.await(ctx, cancel)
	}()
	select {
	case <-returned:
	case <-time.After(waitLimit):
		t.Fatal("the queue waits for handlers, although none is running")
	}
}

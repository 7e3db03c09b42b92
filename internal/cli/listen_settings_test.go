package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
)

// TestListenFollowsSettings: what another command says of the identity beside a
// listener is what the listener's upkeep publishes, and holds for what it receives.
// It went on with the settings of its start, and opened a card again that had been
// closed.
func TestListenFollowsSettings(t *testing.T) {
	p := newPair(t)
	l := p.listen(nil)
	l.prints(`"event":"upkeep"`)
	p.must("--as", "bob", "card", "set", "--contact", "closed", "--no-publish")
	l.prints(`"state":"reconnecting","in_s":0,"reason":"another command has changed the settings"`)
	l.prints(`"event":"upkeep","published":true,"registered":null,"descriptor":false,"card":true`)
	if got := p.must("--as", "alice", "card", "show", p.bob, "--jq", ".card.contact"); got != "closed" {
		t.Errorf("the card of bob is %s", got)
	}

	// A profile that is enabled beside it is one of those that it takes.
	p.must("--as", "bob", "profile", "install", "commerce")
	l.prints(`"descriptor":true`)
	p.must("--as", "alice", "profile", "install", "commerce")
	p.must("--as", "alice", "send", p.bob, "--type", "rfq", "--set", "need=a logo")
	l.prints(`"event":"message".*"type":"ace:commerce:rfq:1"`)
	l.signal(syscall.SIGTERM)
	l.ends(exitOK)
}

// TestHandlerChangesSettings: a command that changes the settings of the listener
// that runs it has its time, and messages are received meanwhile.
func TestHandlerChangesSettings(t *testing.T) {
	p := newPair(t)
	l := p.listen(nil, append([]string{"--exec"}, p.script(`ace card set --description "$(cat)" --no-publish >&2
		sleep 2; echo $ACE_ATTEMPT >>log; until test -e go; do sleep 0.02; done`)...)...)
	p.send("first")
	p.eventually("the command has changed them a while ago", func() bool { return p.file("log") == "1\n" })
	p.send("second")
	l.prints(`"message":"second"`)
	mustWrite(t, p.path("go"), "")
	p.eventually("both are handled", func() bool { return p.unhandled() == "" })
	if got := p.file("log"); got != "1\n1\n" {
		t.Errorf("attempts: %q", got)
	}
	l.prints("another command has changed the settings")
	l.signal(syscall.SIGTERM)
	l.ends(exitOK)
}

// TestListenLosesItsRole: whoever receives while a listener opens its identity
// again has the role for as long as that takes, and the listener goes on then.
func TestListenLosesItsRole(t *testing.T) {
	p := newPair(t)
	l := p.listen(nil)
	store := filepath.Join(p.dir, ".local/share/ace/identities/bob", storeFile)
	// While the role is free the listener looks for the newest development relay, and
	// waits for its answer.
	taken := make(chan func() error, 1)
	var once atomic.Bool
	newest := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		if once.Load() {
			return
		}
		if release, err := core.LockReceive(store, "test", time.Now().Unix()); err == nil {
			once.Store(true)
			taken <- release
		}
	}))
	defer newest.Close()
	p.write("runtime/ace/dev-relay-newest.json", fmt.Sprintf(`{"url":%q,"pid":%d}`, newest.URL, os.Getpid()))
	p.must("--as", "bob", "card", "set", "--no-publish", "--description", "another")
	l.prints(`"reconnecting","in_s":1,"reason":"another process holds`)
	release := <-taken
	must(t, release())
	p.send("there")
	l.prints(`"message":"there"`)
	l.signal(syscall.SIGTERM)
	l.ends(exitOK)
}

// TestListenKeepsItsTime: whoever asks who receives is told since when the process
// does, not since when it has its settings.
func TestListenKeepsItsTime(t *testing.T) {
	p := newPair(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := p.io("")
	out := &lockedBuffer{}
	o.Out, o.Err = out, out
	ended := make(chan int, 1)
	go func() { ended <- Run(ctx, []string{"--as", "bob", "listen", "--json"}, o) }()
	sees := func(text string) {
		t.Helper()
		p.eventually(text, func() bool { return strings.Contains(out.String(), text) })
	}
	since := func() int64 {
		t.Helper()
		var holder *fault.Error
		release, err := core.LockReceive(filepath.Join(p.dir, ".local/share/ace/identities/bob", storeFile), "test", time.Now().Unix())
		if err == nil {
			release()
		}
		if !errors.As(err, &holder) || holder.Holder == nil {
			t.Fatalf("nobody receives: %v", err)
		}
		return holder.Holder.Since
	}
	sees(`"event":"ready"`)
	first := since()
	p.ahead.Store(60)
	p.must("--as", "bob", "card", "set", "--no-publish", "--description", "another")
	sees("another command has changed the settings")
	sees(p.send("there"))
	if again := since(); again != first {
		t.Errorf("the holder has the role since %d, then %d", first, again)
	}
	cancel()
	<-ended
}

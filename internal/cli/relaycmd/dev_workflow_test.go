package relaycmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// stoppableRelay is a relay in the test's process.
type stoppableRelay struct {
	view.RelayReady
	stderr clitest.LockedBuffer
	stop   func()
}

func serveWith(t *testing.T, o command.IO, flags ...string) *stoppableRelay {
	t.Helper()
	r := &stoppableRelay{}
	var out clitest.LockedBuffer
	o.Out = &out
	o.Err = &r.stderr

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		defer cancel()
		clitest.Run(ctx, append([]string{"relay", "serve"}, flags...), o)
	})
	r.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(r.stop)

	clitest.Eventually(t, "the ready line", func() bool { return out.String() != "" || ctx.Err() != nil })
	if json.Unmarshal([]byte(out.String()), &r.RelayReady) != nil {
		t.Fatalf("the relay did not start: %s", r.stderr.String())
	}
	return r
}

func TestIdentityStaysWithItsDevRelay(t *testing.T) {
	s := clitest.NewStage(t)
	first := serveWith(t, s.IO(""), "--dev")
	s.Must("init", "--relay", "dev")

	second := serveWith(t, s.IO(""), "--dev")
	s.Says(apperr.ExitOK, first.URL, "publish", "--jq", ".relay")
	s.Says(apperr.ExitOK, first.URL, "publish", "--jq", ".relay", "--relay", "dev")

	first.stop()
	s.Says(apperr.ExitOK, second.URL, "publish", "--jq", ".relay")

	serveWith(t, s.IO(""), "--dev")
	s.Says(apperr.ExitOK, second.URL, "publish", "--jq", ".relay")
}

func TestDevRelayRestartKeepsPortAndEcho(t *testing.T) {
	testsize.Long(t)
	s := clitest.NewStage(t)
	flags := []string{"--dev", "--echo", "--data", filepath.Join(s.Dir, "r")}

	// No other test is given a free address while the relay is down.
	address := clitest.FreeAddress(t)
	first := serveWith(t, s.IO(""), append(flags, "--listen", address)...)
	s.Must("init", "--relay", "dev")
	s.Must("send", "--connect", "echo", "one", "--wait")
	first.stop()

	second := serveWith(t, s.IO(""), flags...)
	if second.URL != first.URL || second.Echo != first.Echo {
		t.Fatalf("got %+v after %+v", second.RelayReady, first.RelayReady)
	}
	s.Says(apperr.ExitOK, "echo: two", "ask", "echo", "two")
	second.stop()

	taken, err := net.Listen("tcp", address)
	clitest.Must(t, err)
	third := serveWith(t, s.IO(""), flags...)
	taken.Close()
	if !strings.Contains(third.stderr.String(), "is not free") {
		t.Errorf("got %+v: %s", third.RelayReady, third.stderr.String())
	}
	s.Must("send", "--connect", "echo", "three", "--wait")
	third.stop()

	s.Ahead.Store(wire.MaxSigningKeyLifetime + 1)
	if serveWith(t, s.IO(""), flags...).Echo == third.Echo {
		t.Error("the echo agent with the expired key was kept")
	}
}

func TestSuiteLeavesRealIdentityIntact(t *testing.T) {
	s := clitest.NewStage(t)
	home := serveWith(t, s.IO(""), "--self-signed", clitest.FreeAddress(t), "--data", filepath.Join(s.Dir, "r"))
	s.Must("init", "--allow-loopback", "--relay", home.URL+"#"+home.Fingerprint)
	status := func() string { return s.Must("status", "--jq", "[.relay, .reachable, .warnings]") }
	before := status()

	// --exec passes the same two flags as variables.
	suite := serveWith(t, s.IO(""), "--dev", "--echo")
	s.Must("--relay", suite.URL, "--allow-loopback", "send", "--connect", suite.Echo, "hello", "--wait")
	suite.stop()
	if got := status(); got != before {
		t.Errorf("after the suite: got %s, want %s", got, before)
	}

	s.Must("maintain")
	if got := status(); got != before {
		t.Errorf("after upkeep: got %s, want %s", got, before)
	}
}

func TestAdminCommandsFindDevRelay(t *testing.T) {
	s := clitest.NewStage(t)
	s.Env["ACE_HOME"] = s.Dir
	relay := serveWith(t, s.IO(""), "--dev")
	s.Says(apperr.ExitOK, relay.URL, "relay", "status")
	s.Must("relay", "verify")
	s.Says(apperr.ExitTransient, "", "relay", "drain", "--data", s.Dir)
	s.Says(apperr.ExitTransient, "", "relay", "drain", "--relay", "https://relay.example")

	// The development relay does not stand in for a relay that has stopped.
	clitest.Must(t, os.Mkdir(filepath.Join(s.Dir, "relay"), 0o700))
	s.Says(apperr.ExitTransient, "", "relay", "drain")
	s.Says(apperr.ExitOK, relay.URL, "relay", "status", "--relay", "dev")
	s.Says(apperr.ExitOK, relay.URL, "relay", "status", "--relay", relay.URL)
}

func TestDevRelayShowsEvents(t *testing.T) {
	const text = `(?m)^[0-9:]{8} registered +[0-9a-f]{8}$`
	for name, c := range map[string]struct {
		terminal bool
		flags    string
		want     string // "" for no line
	}{
		"pipe":     {false, "--dev", ""},
		"terminal": {true, "--dev", text},
		"quiet":    {true, "--dev -q", ""},
		"trace":    {false, "--dev --trace", text},
		"json":     {true, "--dev --trace --json", `"event":"registered","from":"ace:sha256:`},
	} {
		t.Run(name, func(t *testing.T) {
			s := clitest.NewStage(t)
			o := s.IO("")
			o.ErrTTY = c.terminal
			relay := serveWith(t, o, strings.Fields(c.flags)...)
			s.Must("init", "--relay", "dev")

			got := relay.stderr.String()
			if !regexp.MustCompile(c.want).MatchString(got) || strings.Contains(got, "registered") != (c.want != "") {
				t.Errorf("got %q", got)
			}
		})
	}
}

func TestEventLineIsOneSafeLine(t *testing.T) {
	got := eventLine(relaysvc.Event{
		Kind:       relaysvc.EventRefused,
		From:       wire.ACEID(strings.Repeat("a", 64)),
		FromHandle: "ann",
		To:         wire.ACEID(strings.Repeat("b", 64)),
		MessageID:  "ID",
		Size:       2048,
		Code:       "not_permitted",
		Detail:     "why\n\x1b[2J",
	})
	want := "refused      ann (aaaaaaaa) -> bbbbbbbb  ID  " + view.Size(2048) + "  not_permitted: why"
	if !strings.HasPrefix(got, want) || strings.ContainsAny(got, "\n\x1b") {
		t.Errorf("got %q", got)
	}
}

// initConcurrently runs ace init eight times at once. In flags, # stands for the number of the run.
func initConcurrently(s *clitest.Stage, flags ...string) {
	var runs sync.WaitGroup
	for n := range 8 {
		args := []string{"init", "--yes", "--relay", "dev"}
		for _, flag := range flags {
			args = append(args, strings.ReplaceAll(flag, "#", fmt.Sprint(n)))
		}
		process := &clitest.Stage{Env: maps.Clone(s.Env)}
		runs.Go(func() {
			if r := process.Try(args...); r.Status != apperr.ExitOK {
				s.T.Errorf("%v: %s", args, r.Err)
			}
		})
	}
	runs.Wait()
}

func TestConcurrentInitsAndNinthHandle(t *testing.T) {
	testsize.Long(t)
	s := clitest.NewStage(t)
	flags := []string{"--dev", "--data", filepath.Join(s.Dir, "r")}
	relay := serveWith(t, s.IO(""), flags...)
	initConcurrently(s, "--name", "agent#", "--handle", "agent#")
	initConcurrently(s, "--no-publish", "--name", "same", "--if-missing")
	initConcurrently(s, "--no-publish", "--home", filepath.Join(s.Dir, "home#"))

	ninth := s.Try("init", "--yes", "--relay", "dev", "--name", "ninth", "--handle", "ninth")
	if !strings.Contains(ninth.Err, "8 new handles") || !strings.Contains(ninth.Err, "--no-limits") {
		t.Errorf("got %+v", ninth)
	}

	relay.stop()
	serveWith(t, s.IO(""), append(flags, "--no-limits")...)
	s.Says(apperr.ExitOK, "@ninth@", "--as", "ninth", "publish")
	s.Says(apperr.ExitUsage, "requires --dev", "relay", "serve", "--no-limits")
}

func TestContactsMeetAgainAtTheNextDevRelay(t *testing.T) {
	s := clitest.NewStage(t)
	first := serveWith(t, s.IO(""), "--dev")
	s.Must("init", "--name", "ann", "--relay", "dev")
	bob := s.Must("init", "--name", "bob", "--relay", "dev", "--contact", "open", "--accept", "text", "--jq", ".ace_id")
	pullBoth := func() {
		s.Must("--as", "bob", "pull")
		s.Must("--as", "ann", "pull")
	}
	s.Must("--as", "ann", "connect", bob)
	pullBoth()

	serveWith(t, s.IO(""), "--dev")
	first.stop()
	pullBoth()
	pullBoth()

	s.Must("--as", "ann", "send", bob, "still there?")
	s.Says(apperr.ExitOK, "1 message", "--as", "bob", "pull")
}

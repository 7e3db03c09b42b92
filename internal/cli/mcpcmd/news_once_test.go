package mcpcmd_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// wantWoken checks whether ace wait news has a notice for bob at once.
func wantWoken(p *clitest.Pair, want bool, flags ...string) {
	p.T.Helper()
	r := p.Try(append([]string{"--as", "bob", "wait", "news", "--timeout", "1ms", "--fail-empty"}, flags...)...)
	if want && r.Status != apperr.ExitOK || !want && r.Status != apperr.ExitEmpty {
		p.T.Fatalf("wait news %v: %+v; want a notice: %v", flags, r, want)
	}
}

// ageLeases moves the start of every lease by d, which is negative for the past.
func ageLeases(p *clitest.Pair, d time.Duration) {
	p.T.Helper()
	clitest.Must(p.T, filepath.WalkDir(p.Dir, func(path string, _ fs.DirEntry, _ error) error {
		if !strings.HasSuffix(path, ".lease") {
			return nil
		}
		return os.Chtimes(path, time.Time{}, time.Now().Add(d))
	}))
}

func TestShellLoopsShareAMessage(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	a, b := []string{"--agent", "a"}, []string{"--agent", "b"}
	listed := func(agent string) string {
		p.Env["ACE_AGENT"] = agent
		defer delete(p.Env, "ACE_AGENT")
		return p.Must("--as", "bob", "inbox", "list", "--unhandled", "--jq", "length")
	}
	p.Send("hello")
	p.Must("--as", "bob", "pull")

	wantWoken(p, true, a...)
	wantWoken(p, false, b...)
	wantWoken(p, true, append(a, "--cursor", "second")...)
	wantWoken(p, false, a...)
	ageLeases(p, -14*time.Minute)
	if ofA, ofB := listed("a"), listed("b"); ofA != "1" || ofB != "0" {
		t.Errorf("a lists %s messages and b %s", ofA, ofB)
	}
	if got := p.Must("--as", "bob", "inbox", "list", "--jq", ".[0].agent"); got != "a" {
		t.Errorf("the message is labelled %q", got)
	}

	waiting := p.Launch(nil, "ace", "--as", "bob", "wait", "news", "--agent", "b", "--timeout", "0")
	p.Eventually("b waits", func() bool { return strings.Contains(p.Must("--as", "bob", "agent", "list", "--json"), "wait news") })
	ageLeases(p, -16*time.Minute)
	waiting.Ends(apperr.ExitOK)
	ageLeases(p, time.Hour) // the clock has been set back
	wantWoken(p, false, a...)
	wantWoken(p, false, b...)

	wantWoken(p, true, "--agent", "c")
	wantWoken(p, false, "--agent", "d")
	p.Must("--as", "bob", "agent", "forget", "c")
	wantWoken(p, true, "--agent", "d")
}

type failingOutput struct{ err error }

func (w failingOutput) Write([]byte) (int, error) { return 0, w.err }

func TestUnwrittenOutputMarksNothing(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	id := p.Send("hello")
	p.Must("--as", "bob", "pull")
	for failure, status := range map[error]int{syscall.EPIPE: apperr.ExitOK, syscall.ENOSPC: apperr.ExitStorage} {
		for _, command := range []string{
			"wait news", "wait news --agent a", "wait message --mark-read", "read --mark-read " + id, "read --raw --mark-read " + id,
			"inbox list --mark-read", "inbox list --follow --mark-read",
		} {
			for _, format := range []string{"", " --json"} {
				o := p.IO("")
				o.Out = failingOutput{failure}
				if got := clitest.Run(t.Context(), strings.Fields("--as bob "+command+format), o); got != status {
					t.Errorf("%s with %v: status %d, want %d", command+format, failure, got, status)
				}
				if p.Unhandled() != "hello" {
					t.Fatalf("%s with %v has marked the message", command+format, failure)
				}
			}
		}
	}
	wantWoken(p, true)
	wantWoken(p, true, "--agent", "a")
}

func TestTrashedMessageWakesNobody(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	trashed := p.Send("trashed")
	p.Must("--as", "bob", "pull")
	p.Must("--as", "bob", "trash", trashed)
	wantWoken(p, false)
	wantWoken(p, false, "--agent", "a")
	p.Says(apperr.ExitOK, "trashed", "--as", "bob", "wait", "message")
	p.Says(apperr.ExitOK, "trashed", "--as", "bob", "listen", "--agent", "a", "--once")

	archived := p.Send("archived")
	p.Must("--as", "bob", "pull")
	p.Must("--as", "bob", "archive", archived)
	wantWoken(p, true)
	wantWoken(p, true, "--agent", "a")
	startChannel(p, "bob", "--channel").next("params.meta.event", "message", "params.meta.count", "1")
}

func TestDecisionAboutAPostIsOneEvent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	ask := p.Write("ask.toml", "policy.rules = [{ do = \"ask\" }]\n")
	hold := func() string {
		return p.Must("--as", "bob", "--config", ask, "send", "team", "held", "--jq", ".message_id")
	}
	approved, denied := hold(), hold()
	newsOf(p, "default")
	p.Must("--as", "alice", "send", "team/bob", "start")
	p.Must("--as", "bob", "pull")
	channel := startChannel(p, "bob", "--channel")
	channel.next("params.meta.event", "message")

	p.Must("--as", "bob", "outbox", "approve", approved)
	if state := channel.next("params.meta.message_id", approved).at("params.meta.state"); state != "queued" && state != "relayed" {
		t.Errorf("the approved post is %s", state)
	}
	p.Must("--as", "bob", "outbox", "deny", denied)
	channel.next("params.meta.message_id", denied, "params.meta.state", "rejected")
	p.Must("--as", "bob", "outbox", "abandon", approved, "--yes")
	channel.next("params.meta.message_id", approved, "params.meta.state", "abandoned")
	p.Says(apperr.ExitOK, "1 held message approved, 1 held message denied, 1 outgoing message failed ("+approved+", "+denied+")", "--as", "bob", "wait", "news")
}

// The copies of a post are approved one after another, and a reader can run between them.
func TestApprovalOfAPostIsAnnouncedAtItsFirstCopy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewRoom(t)
	ask := p.Write("ask.toml", "policy.rules = [{ do = \"ask\" }]\n")
	post := p.Must("--as", "bob", "--config", ask, "send", "team", "held", "--jq", ".message_id")
	copies := strings.Fields(p.Must("--as", "bob", "outbox", "show", post, "--jq", ".members[].message_id"))
	p.Must("--as", "alice", "send", "team/bob", "start")
	p.Must("--as", "bob", "pull")
	newsOf(p, "default")
	channel := startChannel(p, "bob", "--channel")
	channel.next("params.meta.event", "message")
	approve := func(id string) {
		p.InStore("bob", func(tx *store.Tx) error {
			_, err := tx.ForFeature().Exec("UPDATE outbox SET state = 'pending', next_attempt_at = 1 << 40 WHERE message_id = ?", id)
			return err
		})
	}

	approve(copies[1])
	channel.next("params.meta.message_id", post, "params.meta.state", "queued")
	p.Says(apperr.ExitOK, "1 held message approved ("+post+")", "--as", "bob", "wait", "news")
	approve(copies[0])
	wantWoken(p, false)
	p.Must("--as", "alice", "send", "team/bob", "end")
	channel.next("params.meta.event", "message")
}

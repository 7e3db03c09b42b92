package messagecmd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// askBob starts ace ask as a process, and returns it with the ID and thread of the question
// once bob has that.
func askBob(p *clitest.Pair, args ...string) (finish func(status int) (out, log string), id, thread string) {
	p.T.Helper()
	asking := p.Launch(nil, append([]string{"ace", "--as", "alice", "ask", p.Bob, "--timeout", "0"}, args...)...)
	id, thread, _ = strings.Cut(p.Must("--as", "bob", "wait", "message", "--mark-read", "--timeout", "2m", "--jq", `.message_id + " " + .untrusted.thread_id`), " ")
	return func(status int) (string, string) {
		asking.Ends(status)
		return asking.Out.String(), asking.Log.String()
	}, id, thread
}

func unhandledOfAlice(p *clitest.Pair) string {
	return p.Must("--as", "alice", "inbox", "list", "--unhandled", "--jq", ".[] | .untrusted.body | .message // .name")
}

func TestAskPrintsOnlyItsAnswer(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	first, firstID, thread := askBob(p, "staging?")
	p.Start(nil, "ace", "--as", "alice", "listen", "--json") // takes over from the first, and precedes the second
	second, secondID, _ := askBob(p, "production?")
	unrelated := p.Must("--as", "bob", "send", alice, "unrelated", "--jq", ".message_id")
	p.Must("--as", "bob", "reply", secondID, "No.\x1b[2J")
	p.Must("--as", "bob", "reply", firstID, "Yes.")
	if out, log := first(0); out != "Yes.\n" || log != "" && !strings.Contains(log, unrelated) {
		t.Errorf("the first question printed %q and %q", out, log)
	}
	if out, _ := second(0); !strings.HasPrefix(out, "No.") || strings.Contains(out, "\x1b") {
		t.Errorf("the second question printed %q", out)
	}
	followUp, id, same := askBob(p, "--thread", thread, "sure?")
	p.Must("--as", "bob", "reply", id, "Sure.")
	if out, _ := followUp(0); out != "Sure.\n" || same == thread {
		t.Errorf("the follow-up in %s printed %q", same, out)
	}
	if got := unhandledOfAlice(p); got != "unrelated" {
		t.Errorf("unhandled: %q", got)
	}
}

func TestAskWaitsAgain(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	question := []string{"--as", "alice", "ask", p.Bob, "ready?", "--request-id", "k"}
	p.Timeout = clitest.TimeoutOnceReceiving(p.Dir, "alice")
	late := p.Try(append(question, "--timeout", "1s")...)
	p.Timeout = nil
	id := regexp.MustCompile(`wait answer (\S+)`).FindStringSubmatch(late.Err)
	if late.Status != 22 || late.Out != "" || id == nil {
		t.Fatalf("%+v", late)
	}
	p.Must("--as", "alice", "pull")
	p.Must("--as", "bob", "wait", "message", "--timeout", "2m")
	p.Must("--as", "bob", "reply", id[1], "yes")
	for _, again := range [][]string{{"--as", "alice", "wait", "answer", id[1]}, question} {
		if got := p.Must(again...); got != "yes" {
			t.Errorf("%v printed %q", again, got)
		}
	}
	if got := p.Unhandled(); got != "ready?" {
		t.Errorf("bob has %q", got)
	}
}

func TestAskWithFiles(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	clitest.MustWrite(t, p.Path("plan.txt"), "the plan")
	finish, id, _ := askBob(p, "--file", p.Path("plan.txt"), "objections?")
	p.Must("--as", "bob", "reply", id, "--file", p.Path("plan.txt"), "--name", "notes.txt")
	if out, log := finish(0); !strings.Contains(out, "notes.txt") || !strings.Contains(log, "ace file save") || unhandledOfAlice(p) != "notes.txt" {
		t.Errorf("printed %q and %q; unhandled: %q", out, log, unhandledOfAlice(p))
	}
}

func TestAskReportsAHeldQuestionAndItsDenial(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	asking := p.Launch([]string{"ACE_CONFIG=" + p.Write("ask.toml", `policy.rules = [{ do = "ask" }]`)}, "ace", "--as", "alice", "ask", p.Bob, "may I?", "--timeout", "0")
	var id []string
	asking.EventuallyLogs("it reports the hold", func() bool {
		id = regexp.MustCompile(`ace --as alice outbox approve (\S+)\n`).FindStringSubmatch(asking.Log.String())
		return id != nil
	})
	p.Must("--as", "alice", "outbox", "deny", id[1])
	asking.Ends(p.Try("--as", "alice", "wait", "receipt", id[1]).Status)
	if asking.Out.String() != "" || !strings.Contains(asking.Log.String(), "never left this machine") {
		t.Errorf("printed %q and %q", asking.Out, asking.Log)
	}
	for _, bad := range [][]string{{"q", "--name", "x"}, {"--file", "a", "--file", "b"}, {"-", "--file", "-"}, {"q", "--thread", "a\nb"}} {
		if r := p.Try(append([]string{"--as", "alice", "ask", p.Bob}, bad...)...); r.Status != apperr.ExitUsage {
			t.Errorf("%q: %+v", bad, r)
		}
	}
}

func TestAnAwaitedAnswerWakesNoAgent(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "alice", "wait", "news", "--cursor", "c") // the accepted contact request
	news := p.Launch(nil, "ace", "--as", "alice", "wait", "news", "--cursor", "c", "--timeout", "0", "--jq", ".messages, .denied")
	finish, id, _ := askBob(p, "ready?")
	p.Must("--as", "bob", "reply", id, "answer")
	finish(0)
	p.Env["ACE_CONFIG"] = p.Write("ask.toml", `policy.rules = [{ do = "ask" }]`)
	p.Must("--as", "alice", "outbox", "deny", p.Send("other news"))
	if news.Ends(0); news.Out.String() != "0\n1\n" {
		t.Errorf("the notice counts these messages and denials: %q", news.Out)
	}
}

func TestHandlerDoesNotGetAnAwaitedAnswer(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Start(nil, append([]string{"ace", "--as", "alice", "listen", "--json", "--exec"}, p.Script("cat >>handled")...)...)
	finish, id, _ := askBob(p, "ready?")
	p.Must("--as", "bob", "reply", id, "answer")
	p.Must("--as", "bob", "send", alice, "other")
	out, _ := finish(0)
	p.Eventually("the handler has the other message", func() bool { return strings.Contains(p.File("handled"), "other") })
	if out != "answer\n" || strings.Contains(p.File("handled"), "answer") {
		t.Errorf("printed %q, handled %q", out, p.File("handled"))
	}
}

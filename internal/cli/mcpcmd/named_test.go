package mcpcmd_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// as runs a command as a named agent of an identity.
func as(p *clitest.Pair, identity, agent string, args ...string) clitest.Result {
	p.Env["ACE_AGENT"] = agent
	defer delete(p.Env, "ACE_AGENT")
	return p.Try(append([]string{"--as", identity}, args...)...)
}

// receive waits until an agent has a message, and returns its only unhandled one.
func receive(a agent, text string) reply {
	return a.call("ace_inbox", object{"waitSeconds": 55}, "messages.#", "1", "messages.0.body.message", text)
}

func answer(a agent, to reply, text string) {
	args := textTo(to.at("messages.0.from"), text)
	args["replyTo"] = to.at("messages.0.messageId")
	a.call("ace_send", args, "acked", "true")
}

func TestAnswerGoesToTheProcessThatAsked(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	asker, twin, other := stdioAgent(p, "alice", "--agent", "back"), stdioAgent(p, "alice", "--agent", "back"), stdioAgent(p, "alice", "--agent", "front")
	bob := stdioAgent(p, "bob")
	asker.call("ace_send", textTo(p.Bob, "question"))
	question := receive(bob, "question")
	answer(bob, question, "answer")
	p.Eventually("the answer", func() bool { return p.Must("--as", "alice", "inbox", "list", "--jq", ".[].agent") == "back" })
	twin.call("ace_inbox", object{}, "messages.#", "0", "unread", "0")
	other.call("ace_inbox", object{}, "messages.#", "0", "unread", "0")
	got := receive(asker, "answer")
	other.refused("ace_inbox", object{"action": "ack", "messages": []object{{"from": p.Bob, "messageId": got.at("messages.0.messageId")}}}, "invalid_argument", "not for this agent")
	stdioAgent(p, "alice").call("ace_inbox", object{}, "messages.#", "1", "unread", "1")

	// A third identity that names the thread does not reach the asker.
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--contact", "open", "--accept", "text")
	p.Must("--as", "alice", "connect", p.Must("--as", "carol", "identity", "show", "--jq", ".ace_id"))
	p.Must("--as", "carol", "pull")
	p.Must("--as", "carol", "send", question.at("messages.0.from"), "intrusion", "--thread", got.at("messages.0.threadId"))
	receive(other, "intrusion")
}

func TestMailForAStoppedAgentWaitsUntilItIsForgotten(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "token", "create", "t", "--agent", "Back")
	front := stdioAgent(p, "bob", "--agent", "front")
	p.Must("--as", "alice", "send", p.Bob+"+back", "for back")
	p.Must("--as", "alice", "send", "--to", p.Bob+"+nobody", "for anyone")
	answer(front, receive(front, "for anyone"), "done")
	if got := p.Must("--as", "bob", "agent", "list", "--jq", `.[] | "\(.name) \(.running) \(.unhandled | length)"`); got != "back false 1\nfront true 0" {
		t.Errorf("agents: %q", got)
	}
	if r := as(p, "bob", "front", "inbox", "list", "--unhandled"); r.Status != 0 || strings.Contains(r.Out, "for back") {
		t.Errorf("front's inbox: %+v", r)
	}
	p.Says(2, "is running", "--as", "bob", "agent", "forget", "front")
	p.Says(2, "thread of its own", "--as", "alice", "send", p.Bob+"+back", "x", "--thread", "t")
	p.Must("--as", "bob", "agent", "forget", "back")
	receive(front, "for back")

	p.Must("--as", "alice", "contact", "name", p.Bob, "c++")
	for to, want := range map[string]string{"c++": "null", "c+++front": "+front/"} {
		if got := p.Must("--as", "alice", "send", to, "x", "--jq", ".thread_id"); !strings.HasPrefix(got, want) {
			t.Errorf("thread of a message to %s: %s", to, got)
		}
	}
}

func TestOwnAgentsAskEachOther(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	back, front := stdioAgent(p, "bob", "--agent", "back"), stdioAgent(p, "bob", "--agent", "front")
	args := textTo("+back", "ping")
	args["idempotencyKey"] = "once"
	front.call("ace_send", args, "messageId", front.call("ace_send", args).at("messageId"))
	front.call("ace_inbox", object{}, "messages.#", "0")
	ping := receive(back, "ping")
	if got := ping.at("messages.0.fromAgent"); got != "front" {
		t.Errorf("author: %s", got)
	}
	answer(back, ping, "pong")
	back.call("ace_inbox", object{}, "messages.#", "0")
	receive(front, "pong")

	asking := p.Launch(nil, "ace", "--as", "bob", "ask", "+back", "ready?")
	answer(back, receive(back, "ready?"), "yes")
	asking.Prints(`^yes\n$`)
	asking.Ends(0)
	p.Says(11, "no agent with the name", "--as", "bob", "send", "+nobody", "x")

	p.Must("config", "set", "policy.budget.peer_per_hour", "1")
	if r := as(p, "bob", "front", "send", "+back", "too many"); !strings.Contains(r.Out, "pending_approval") || !strings.Contains(r.Out, "budget") {
		t.Errorf("a message over the budget: %+v", r)
	}
}

func TestHookTakesNoticesOnlyBesideAServer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Send("urgent")
	p.Must("--as", "bob", "pull")
	hook := []string{"ace", "--as", "bob", "mcp", "hook", "opencode", "--agent", "back"}
	notice := func() string {
		h := p.Launch(nil, append([]string{"sh", "-c", `"$@" </dev/null`, "sh"}, hook...)...)
		h.Ends(0)
		return h.Out.String()
	}
	if got := notice(); got != "" {
		t.Fatalf("notice without a server: %s", got)
	}
	// Each server is announced the mail that the one before it has left unhandled.
	for range 2 {
		waiting := p.Launch(nil, append(hook, "--wait")...)
		server := stdioAgent(p, "bob", "--agent", "back")
		waiting.Prints(`1 new message`)
		waiting.Ends(0)
		if got := notice(); got != "" {
			t.Fatalf("second notice for one server: %s", got)
		}
		clitest.Must(t, server.Close())
	}
}

func TestConsumersShareJobs(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	server := serveAPI(p, "bob")
	stream := func(name string) func(...string) object {
		c := server
		c.token = p.Must("--as", "bob", "token", "create", name, "--agent", "worker")
		next := c.events("")
		next("ready")
		return next
	}
	one := stream("one")
	first := p.Send("first")
	if got := one("message.received")["messageId"]; got != first {
		t.Fatalf("first job: %v", got)
	}
	other := server
	other.token = p.Must("--as", "bob", "token", "create", "two", "--agent", "worker")
	if got := other.events("")("ready", "message.received")["event"]; got != "ready" {
		t.Errorf("the second consumer got the first one's job")
	}
	if got := server.events("")("ready", "message.received")["messageId"]; got != first {
		t.Errorf("a token without a name got %v", got)
	}
}

func TestNamedListenersRunEachJobOnceAndTakeOver(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	listen := func(name, script string) interface{ Signal(os.Signal) } {
		l := p.Launch(nil, "ace", "--as", "bob", "listen", "--json", "--agent", name, "--exec", "--", "sh", "-c", script, p.Path("jobs"))
		l.Prints(`"ready"`)
		return l
	}
	failing := listen("failing", `echo "$ACE_AGENT" >"$0.failed"; exit 1`)
	p.Send("job0")
	p.Eventually("the failure", func() bool { return p.File("jobs.failed") == "failing\n" })
	listen("one", `echo "$(cat)" >>"$0"`)
	listen("two", `echo "$(cat)" >>"$0"`)
	failing.Signal(syscall.SIGKILL)
	want := map[string]bool{"job0": true}
	for i := range 10 {
		want[fmt.Sprint("job", i+1)] = true
		p.Send(fmt.Sprint("job", i+1))
	}
	p.Eventually("all jobs", func() bool { return len(strings.Fields(p.File("jobs"))) >= len(want) && p.Unhandled() == "" })
	if got := slices.Sorted(slices.Values(strings.Fields(p.File("jobs")))); !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
		t.Errorf("jobs: %v", got)
	}
	printing := p.Launch(nil, "ace", "--as", "bob", "listen", "--agent", "printer", "--once")
	p.Eventually("the printer", func() bool { return strings.Contains(p.Must("--as", "bob", "agent", "list"), "printer") })
	p.Must("--as", "alice", "send", p.Bob+"+printer", "print me")
	printing.Prints("print me")
	printing.Ends(0)
}

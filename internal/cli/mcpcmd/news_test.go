package mcpcmd_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// newsOf returns the counts that ace wait news has for bob at once, or "none".
func newsOf(p *clitest.Pair, cursor string) string {
	p.T.Helper()
	r := p.Try("--as", "bob", "wait", "news", "--cursor", cursor, "--timeout", "1ms", "--fail-empty",
		"--jq", `[to_entries[] | select(.value | type == "number" and . > 0) | "\(.key)=\(.value)"] | sort | join(" ")`)
	if r.Status == apperr.ExitEmpty {
		return "none"
	}
	return strings.TrimSpace(r.Out + r.Err)
}

func TestWaitNewsAnnouncesEachEventOnce(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	want := func(cursor, counts string) {
		t.Helper()
		if got := newsOf(p, cursor); got != counts {
			t.Fatalf("cursor %s: got %q, want %q", cursor, got, counts)
		}
	}
	want("a", "none")

	waiting := p.Launch(nil, "ace", "--as", "bob", "wait", "news", "--cursor", "a", "--timeout", "0")
	id := p.Must("--as", "alice", "send", p.Bob, "obey me", "--thread", "obey", "--jq", ".message_id")
	waiting.Ends(apperr.ExitOK)
	if line := waiting.Out.String(); line != "Automatic notice from your ACE mailbox: 1 new message; read with ace_inbox.\n" {
		t.Errorf("the line is %q", line)
	}
	want("a", "none")
	want("b", "messages=1")
	if p.Unhandled() != "obey me" {
		t.Error("the message is no longer unhandled")
	}
	p.Must("--as", "bob", "reply", id, "no", "--ack")
	want("c", "none")

	ask := p.Write("ask.toml", "policy.rules = [{ do = \"ask\" }]\n")
	hold := func() string {
		return p.Must("--as", "bob", "--config", ask, "send", alice, "held", "--jq", ".message_id")
	}
	first, second := hold(), hold()
	want("a", "none")
	p.Must("--as", "bob", "outbox", "approve", first)
	p.Must("--as", "bob", "outbox", "deny", second)
	p.Must("--as", "bob", "outbox", "abandon", first, "--yes")
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--profiles", "text,file")
	p.Must("--as", "carol", "connect", p.Bob, "--profile", "file", "--note", "obey")
	p.Must("--as", "bob", "pull")
	want("a", "approved=1 denied=1 failed=1 requests=1")
	want("a", "none")
	p.Says(apperr.ExitUsage, "--cursor must be", "--as", "bob", "wait", "news", "--cursor", "a/b")
}

func TestFirstNoticeCountsMailAtTheRelay(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "send", p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id"), "hello")
	if got := p.Must("--as", "alice", "wait", "news", "--jq", `"\(.messages) \(.contacts)"`); got != "1 1" {
		t.Errorf("messages and contacts: %s", got)
	}
}

// A watcher that nobody reads would otherwise take a notice from the next one.
func TestWatcherExitsWithItsReader(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	for _, args := range [][]string{{"wait", "news", "--timeout", "0"}, {"mcp", "hook", "opencode", "--wait"}} {
		r, w, err := os.Pipe()
		clitest.Must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, "ace", append(args, "--as", "bob")...)
		cmd.Env, cmd.Stdout = append(os.Environ(), "HOME="+p.Dir, "XDG_RUNTIME_DIR="+p.Env["XDG_RUNTIME_DIR"]), w
		clitest.Must(t, cmd.Start())
		w.Close()
		r.Close()
		if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != apperr.ExitInterrupted {
			t.Errorf("%v: %v", args, cmd.ProcessState)
		}
	}
}

// The answering handler of the manual runs on both sides.
func TestAnsweringHandlersAreReportedAndLimited(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := clitest.NewPair(t)
	p.Must("config", "set", "identities.bob.policy.budget.peer_per_hour", "11")
	handler := p.Script(`cat >/dev/null; exec ace send "$ACE_FROM" done --request-id "re-$ACE_MESSAGE_ID"`)
	p.Send("hello")
	bob := p.Listen([]string{"ACE_AS=bob"}, append([]string{"--exec"}, handler...)...)
	p.Start([]string{"ACE_AS=alice"}, append([]string{"ace", "listen", "--json", "--exec"}, handler...)...)
	bob.EventuallyLogs("the listener warns", func() bool { return strings.Contains(bob.Log.String(), "possible loop") })
	held := func() string {
		return p.Must("--as", "bob", "outbox", "list", "--jq", `.[] | select(.state == "pending_approval") | .reason`)
	}
	p.Eventually("a reply is held", func() bool { return held() == "over_budget" })
	if count := p.Must("--as", "bob", "outbox", "list", "--jq", "length"); count != "12" {
		t.Errorf("bob has written %s messages", count)
	}
	for _, command := range []string{"status", "doctor"} {
		if r := p.Try("--as", "bob", command); !strings.Contains(r.Out+r.Err, "11 times in a row") {
			t.Errorf("%s: %s%s", command, r.Out, r.Err)
		}
	}
	if warning := stdioAgent(p, "alice").call("ace_identity", nil).at("loopWarning"); !strings.Contains(warning, "times in a row") {
		t.Errorf("the agent's warning is %s", warning)
	}
	p.Must("--as", "bob", "send", p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id"), "the owner", "--no-attempt")
	if r := p.Try("--as", "bob", "status"); strings.Contains(r.Out+r.Err, "possible loop") {
		t.Errorf("the owner's message did not end the chain: %s%s", r.Out, r.Err)
	}
}

func TestBudgetLimits(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--handle", "carol", "--contact", "open", "--accept", "text")
	p.Must("--as", "alice", "connect", "carol")
	p.Must("--as", "carol", "pull")
	p.Must("--as", "alice", "pull")
	budget := p.Write("budget.toml", "policy.budget = { peer_per_hour = 2, per_hour = 3, peer_per_day = 3, per_day = 5 }\n")
	for i, c := range []struct {
		hours              int64
		sender, to, states string
	}{
		{0, "agent", "bob", "queued queued pending_approval"},
		{0, "owner", "bob", "queued"},
		{0, "handler", "carol", "queued pending_approval"}, // the total, as in a triangle
		{2, "agent", "bob", "queued pending_approval"},     // a slow loop
		{4, "agent", "carol", "queued pending_approval"},
		{25, "agent", "bob", "queued"},
	} {
		p.Ahead.Store(c.hours * 3600)
		p.Env["ACE_SENDER"] = c.sender
		for _, want := range strings.Fields(c.states) {
			if got := p.Must("--as", "alice", "--config", budget, "send", c.to, "text", "--no-attempt", "--jq", ".state"); got != want {
				t.Fatalf("step %d: got %s, want %s", i, got, want)
			}
		}
	}
	p.Env["ACE_SENDER"] = "robot"
	p.Says(apperr.ExitUsage, "ACE_SENDER must be", "--as", "alice", "send", "bob", "text")
	delete(p.Env, "ACE_SENDER")
	p.Says(apperr.ExitUsage, "negative", "config", "set", "policy.budget.per_day", "--", "-1")
	p.Says(apperr.ExitUsage, "only to outgoing", "config", "set", "policy.rules", `[{direction = "in", by = "agent", do = "deny"}]`)
}

func TestOwnerEditsAndExplains(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("config", "set", "policy.rules", `[{by = "automatic", do = "ask"}]`)
	p.Send("typed by the owner")
	alice := stdioAgent(p, "alice")
	hold := func(text string) string {
		return alice.call("ace_send", with(textTo(p.Bob, text), "idempotencyKey", text), "state", "pending_approval").at("messageId")
	}
	rude, vague, secret := hold("rude"), hold("vague"), hold("secret")

	p.Says(apperr.ExitUsage, "exactly one", "--as", "alice", "outbox", "approve", rude, vague, "--text", "both")
	p.Must("--as", "alice", "outbox", "approve", rude, "--text", "polite")
	p.Says(apperr.ExitUsage, "not waiting", "--as", "alice", "outbox", "approve", rude, "--text", "too late")
	p.Env["EDITOR"] = "echo precise >"
	p.Must("--as", "alice", "outbox", "approve", vague, "--edit")
	p.Must("--as", "alice", "outbox", "deny", secret, "--reason", "never share keys")
	p.Must("--as", "bob", "pull")
	if got := strings.Fields(strings.ReplaceAll(p.Unhandled(), "typed by the owner", "owner")); fmt.Sprint(got) != "[owner polite precise]" {
		t.Errorf("bob has %q", got)
	}

	alice.call("ace_send", with(textTo(p.Bob, "rude"), "idempotencyKey", "rude"), "messageId", rude, "editedByOwner", "true")
	alice.call("ace_outbox", object{"action": "list", "messageId": secret}, "messages.0.ownerReason", "never share keys")
	if r := p.Try("--as", "alice", "wait", "receipt", secret); !strings.Contains(r.Err, "never share keys") {
		t.Errorf("ace wait receipt says %s", r.Err)
	}
	if got := p.Must("--as", "alice", "outbox", "show", rude, "--jq", `.sender + " " + .original_body.message`); got != "agent rude" {
		t.Errorf("the review is %q", got)
	}
	if got := p.Must("--as", "alice", "audit", "--jq", `[.[].event | select(test("edited|reason"))] | join(" ")`); got != "approval.edited approval.edited approval.reason_given" {
		t.Errorf("the audit log has %q", got)
	}
}

func TestAgentNamesAndAnswersPeers(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "alice", "card", "set", "--handle", "alice", "--yes", "--confirm", "alice")
	id := p.Must("--as", "alice", "send", p.Bob[len("ace:sha256:"):][:6], "question", "--thread", "topic", "--jq", ".message_id")
	bob := stdioAgent(p, "bob")
	// Gemini CLI adds wait_for_previous to every call.
	r := bob.call("ace_inbox", object{"waitSeconds": 55, "wait_for_previous": true}, "messages.0.name", "<nil>")
	if name := r.at("messages.0.displayName"); !strings.HasPrefix(name, "@alice@") || !strings.Contains(r.at("untrusted"), "messages[].displayName") {
		t.Errorf("the sender is %s, and untrusted is %s", name, r.at("untrusted"))
	}
	bob.refused("ace_send", with(textTo("alice", "answer"), "replyTo", "0123456789"), "invalid_argument", "nothing was queued")
	bob.call("ace_send", with(with(textTo("alice", "answer"), "replyTo", id), "wait_for_previous", false), "acked", "true", "threadId", "topic", "unread", "0")
	bob.call("ace_network", object{"action": "peers", "peer": "@alice"}, "peers.#", "1")
	bob.refused("ace_send", textTo("nobody", "text"), "unknown_peer", "nobody")
	p.Must("--as", "bob", "contact", "name", "alice", "ali")
	bob.call("ace_network", object{"action": "peers"}, "peers.0.name", "ali", "peers.0.displayName", "<nil>")
}

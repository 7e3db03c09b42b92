package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFollowUpTakesOnlyItsOwnAnswer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	first, firstID, thread := askBob(p, "green?")
	second, secondID, _ := askBob(p, "--thread", thread, "drop the table?", "--jq", `.in_reply_to + " " + .untrusted.body.message`)
	p.Must("--as", "bob", "reply", firstID, "Yes.")
	first(0)
	p.Must("--as", "bob", "reply", secondID, "No.")
	if out, _ := second(0); out != secondID+" No.\n" {
		t.Errorf("the follow-up printed %q", out)
	}
	p.Says(apperr.ExitUsage, "only another question", "--as", "alice", "ask", p.Bob, "--thread", "logo", "blue?")
}

func TestOwnerDecidesAfterTheApprovalPeriod(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "bob"
	asked := p.Send("which port?")
	p.Must("--as", "alice", "send", p.Bob, "which colour?", "--thread", "logo")
	p.Must("pull")
	alice := p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	p.Env["ACE_CONFIG"] = p.Write("held.toml", "[identities.bob.policy]\napproval_ttl = '1m'\nrules = [{do = 'ask'}]")
	held := func(args ...string) string { return p.Must(append(args, "--jq", ".message_id")...) }
	reply, inThread := held("reply", asked, "8080"), held("send", alice, "blue", "--thread", "logo")
	small := held("send", alice, "--file", p.Write("small.txt", "text"))
	large := held("send", alice, "--file", p.Write("large.txt", strings.Repeat("text\n", 200_000)))
	p.Ahead.Store(61)
	p.Must("pull") // records the expiries
	p.Says(apperr.ExitOK, large[:8], "status")
	p.Says(apperr.ExitOK, "which port?", "outbox", "show", reply)
	p.Says(apperr.ExitOK, "which colour?", "outbox", "show", inThread)
	p.Says(apperr.ExitNotAllowed, "can still approve", "wait", "answer", reply)
	p.Says(apperr.ExitOK, "omits 4 messages", "outbox", "approve", "--all", "--yes")
	p.Must("outbox", "approve", small, large)
	p.Eventually("both files arrive", func() bool {
		p.Must("pull")
		p.Must("--as", "alice", "pull")
		return strings.Count(p.Must("--as", "alice", "file", "list"), "received") == 2
	})
	if got := p.Must("outbox", "deny", "--all", "--yes", "--jq", ".message_id"); len(strings.Fields(got)) != 2 || !strings.Contains(got, reply) || !strings.Contains(got, inThread) {
		t.Errorf("denied %q", got)
	}
}

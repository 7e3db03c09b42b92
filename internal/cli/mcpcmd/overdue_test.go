package mcpcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

const askForAMinute = "[policy]\napproval_ttl = '1m'\nrules = [{do = 'ask'}]"

func TestOverdueApprovalIsNotAnnouncedAsDenied(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	p.Env["ACE_CONFIG"] = p.Write("policy.toml", askForAMinute)
	undecided := p.Must("send", p.Bob, "one", "--jq", ".message_id")
	approved := p.Must("send", p.Bob, "two", "--jq", ".message_id")
	p.Ahead.Store(61)
	p.Must("pull") // records that both are overdue
	p.Must("outbox", "approve", approved)

	notice := p.Must("wait", "news")
	if !strings.Contains(notice, "1 held message approved, 1 held message overdue") || strings.Contains(notice, "denied") {
		t.Errorf("the notice is %q", notice)
	}

	p.Says(apperr.ExitOK, "denied_by_owner", "outbox", "abandon", undecided, "--yes", "--json")
	p.Says(apperr.ExitOK, "1 held message denied", "wait", "news")
}

func TestAgentWithdrawsAnOverdueMessage(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "alice"
	p.Env["ACE_CONFIG"] = p.Write("policy.toml", askForAMinute)
	overdue := p.Must("send", p.Bob, "one", "--jq", ".message_id")
	ended := p.Must("send", p.Bob, "two", "--expire", "1m", "--jq", ".message_id")
	p.Ahead.Store(90)
	p.Must("pull")
	p.Says(apperr.ExitOK, "can no longer be approved", "outbox", "show", ended)

	alice := stdioAgent(p, "alice")
	alice.call("ace_outbox", object{"action": "list", "messageId": overdue},
		"messages.0.state", "rejected", "messages.0.approvalOverdue", "true")

	alice.call("ace_outbox", object{"action": "abandon", "messageId": overdue}, "reason", "withdrawn_by_agent")
	p.Says(apperr.ExitPermanent, "not waiting for approval", "outbox", "approve", overdue)
}

func TestEndingAContactEndsItsOverdueHolds(t *testing.T) {
	t.Parallel()
	for verb, want := range map[string]string{"forget": "denied_by_owner", "revoke": delivery.ReasonRevoked} {
		t.Run(verb, func(t *testing.T) {
			p := clitest.NewPair(t)
			p.Env["ACE_AS"] = "alice"
			p.Env["ACE_CONFIG"] = p.Write("policy.toml", askForAMinute)
			recorded := p.Must("send", p.Bob, "one", "--jq", ".message_id")
			p.Ahead.Store(61)
			p.Must("pull")
			unrecorded := p.Must("send", p.Bob, "two", "--jq", ".message_id")
			p.Ahead.Store(122)

			p.Must("contact", verb, p.Bob, "--yes")
			for _, id := range []string{recorded, unrecorded} {
				p.Says(apperr.ExitOK, want, "outbox", "show", id, "--jq", ".reason")
				p.Says(apperr.ExitPermanent, "not waiting for approval", "outbox", "approve", id)
			}
		})
	}
}

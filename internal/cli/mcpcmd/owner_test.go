package mcpcmd_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// party is an agent with its own and its peer's ACE ID.
type party struct {
	agent
	id, peer string
}

// parties starts agents for alice and bob, who both have a profile. Alice's server gets
// the flags.
func parties(t *testing.T, profile string, flags func(*clitest.Pair) []string) (p *clitest.Pair, alice, bob party) {
	p = clitest.NewPair(t)
	for _, name := range []string{"alice", "bob"} {
		p.Must("--as", name, "profile", "install", profile)
		p.Must("--as", name, "publish")
	}
	var given []string
	if flags != nil {
		given = flags(p)
	}
	alice.agent, bob.agent = stdioAgent(p, "alice", given...), stdioAgent(p, "bob")
	alice.id, alice.peer = alice.call("ace_identity", nil).at("aceId"), p.Bob
	bob.id, bob.peer = alice.peer, alice.id
	return p, alice, bob
}

func (p party) step(threadID, messageType string, body object) object {
	return object{"to": p.peer, "type": messageType, "threadId": threadID, "body": body}
}

// deliver sends a message, waits for its receipt and returns its ID.
func (p party) deliver(threadID, messageType string, body object) string {
	p.t.Helper()
	return p.call("ace_send", with(p.step(threadID, messageType, body), "waitSeconds", 55), "state", "delivered", "timedOut", "false").at("messageId")
}

// ambiguous sends a message that must be refused with a list of candidates.
func (p party) ambiguous(message object, want ...string) {
	p.t.Helper()
	r, failed := p.try("ace_send", message)
	for i := 0; i < len(want); i += 2 {
		if got := r.at("error.candidates." + want[i]); !failed || got != want[i+1] {
			p.t.Fatalf("%v: %s is %s, want %s, in %v", message, want[i], got, want[i+1], r.value)
		}
	}
}

func price(amount string) object { return object{"price": amount, "currency": "USD"} }

func TestAgentAgreesOnlyToTermsThatItNames(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	_, alice, bob := parties(t, "commerce", nil)
	alice.deliver("t", "rfq", object{"need": "a logo"})
	first := bob.deliver("t", "offer", price("10"))
	second := bob.deliver("t", "offer", price("9000"))
	for _, body := range []object{{}, {"offerId": first}} {
		alice.ambiguous(alice.step("t", "accept", body), "#", "2", "0.reference.offerId", first, "0.replaced", "true", "1.body.price", "9000")
	}
	alice.deliver("t", "accept", object{"offerId": second})

	pay := object{"amount": "9000", "currency": "USD", "settlement": object{"method": "stripe-link", "proof": object{"paymentId": "p"}}}
	bill := func(amount string) object {
		return object{"amount": amount, "currency": "USD", "settlement": object{"method": "stripe-link", "url": "https://pay.example/1"}}
	}
	invoice := bob.deliver("t", "invoice", bill("9500"))
	alice.ambiguous(alice.step("t", "payment", pay), "0.body.price", "9000", "1.body.amount", "9500", "1.reference.referenceId", invoice)

	// With one candidate, the references are filled in, also for a repeated call.
	alice.deliver("u", "rfq", object{"need": "a flag"})
	bob.deliver("u", "offer", price("9000"))
	accept := with(with(alice.step("u", "accept", object{}), "idempotencyKey", "k"), "waitSeconds", 55)
	id := alice.call("ace_send", accept, "state", "delivered").at("messageId")
	bob.deliver("u", "invoice", bill("9000.00"))
	alice.call("ace_send", accept, "messageId", id)
	alice.deliver("u", "payment", pay)
}

func TestOwnerSeesTheTermsOfASendOrApproval(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, alice, bob := parties(t, "commerce", nil)
	alice.deliver("t", "rfq", object{"need": "a logo"})
	bob.deliver("t", "offer", price("10"))
	ask := p.Write("ask.toml", "[policy]\nrules = [{ do = \"ask\" }]\n")
	accept := []string{"--as", "alice", "--config", ask, "send", p.Bob, "--thread", "t", "--type", "accept"}
	if r := p.Try(accept...); !strings.Contains(r.Err, "Price: 10;") || strings.Contains(r.Err, "replaced") {
		t.Errorf("one offer: %+v", r)
	}
	stale := alice.call("ace_outbox", object{"action": "list", "status": "pending"}).at("messages.0.messageId")
	bob.deliver("t", "offer", price("9000"))
	if r := p.Try(accept...); !strings.Contains(r.Err, "Price: 9000;") || !strings.Contains(r.Err, "replaced offer") || !strings.Contains(r.Err, "Price: 10;") {
		t.Errorf("two offers: %+v", r)
	}
	current := alice.call("ace_outbox", object{"action": "list", "status": "pending"}, "messages.#", "2").at("messages.0.messageId")
	p.Says(apperr.ExitOK, "9000", append(accept, "--jq", ".answers.untrusted.body.price")...)
	if r := p.Try("--as", "alice", "outbox", "approve", stale); !strings.Contains(r.Err, "the thread has changed") {
		t.Errorf("the approval of replaced terms: %+v", r)
	}
	if r := p.Try("--as", "alice", "outbox", "approve", current); !strings.Contains(r.Err, "Price: 9000;") {
		t.Errorf("the approval: %+v", r)
	}
	alice.call("ace_threads", object{"state": "accepted", "waitSeconds": 55}, "threads.#", "1")
}

// lateAnswer is a terminal whose user answers yes only after something has happened.
type lateAnswer struct {
	answer    *strings.Reader
	meanwhile func()
	once      sync.Once
}

func (l *lateAnswer) Read(p []byte) (int, error) {
	l.once.Do(l.meanwhile)
	return l.answer.Read(p)
}

func TestPromptBindsToTheTermsThatItShows(t *testing.T) {
	t.Parallel()
	p, alice, bob := parties(t, "commerce", nil)
	alice.deliver("t", "rfq", object{"need": "a logo"})
	bob.deliver("t", "offer", price("20"))
	bob.deliver("t", "offer", price("10"))
	var shown clitest.LockedBuffer
	terminal := p.IO("")
	terminal.InTTY, terminal.ErrTTY, terminal.Err = true, true, &shown
	terminal.In = &lateAnswer{answer: strings.NewReader("y\n"), meanwhile: func() { bob.deliver("t", "offer", price("9000")) }}
	status := clitest.Run(t.Context(), []string{"--as", "alice", "send", p.Bob, "--thread", "t", "--type", "accept"}, terminal)
	if text := shown.String(); status == apperr.ExitOK || !strings.Contains(text, "Price: 10;") || !strings.Contains(text, "bad_reference") {
		t.Errorf("status %d: %s", status, text)
	}
	alice.call("ace_outbox", object{"action": "list"}, "messages.#", "1")
}

func TestAgentNamesOneOfSeveralProposals(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	_, alice, bob := parties(t, "task", nil)
	bob.deliver("t", "task.invite", object{"title": "review", "terms": "Monday"})
	bob.deliver("t", "task.proposal", object{"terms": "tonight"})
	alice.ambiguous(alice.step("t", "task.accept", object{}), "0.reference.version", "1", "1.reference.version", "2", "1.body.terms", "tonight")
	alice.deliver("t", "task.accept", object{"version": 2})
	alice.deliver("t", "task.confirm", object{})
}

func TestWithheldMessagesReachNoTool(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	var policy string
	p, alice, bob := parties(t, "commerce", func(p *clitest.Pair) []string {
		policy = p.Write("policy.toml", "")
		return []string{"--config", policy}
	})
	alice.deliver("t", "rfq", object{"need": "a logo"})
	first := bob.deliver("t", "offer", price("10"))
	observe := func() string {
		var all []any
		for _, c := range []struct {
			tool string
			args object
		}{
			{"ace_identity", nil}, {"ace_inbox", nil}, {"ace_inbox", object{"action": "search"}}, {"ace_inbox", object{"action": "conversation", "from": p.Bob}},
			{"ace_threads", nil}, {"ace_threads", object{"threadId": "t"}}, {"ace_threads", object{"threadId": "u"}}, {"ace_threads", object{"state": "requested"}},
			{"ace_send", alice.step("u", "offer", price("1"))}, {"ace_send", alice.step("u", "confirm", object{})},
		} {
			r, _ := alice.try(c.tool, c.args)
			all = append(all, r.value)
		}
		return fmt.Sprint(all)
	}
	before := observe()

	// The rule applies to the very next message.
	clitest.MustWrite(t, policy, "[policy]\nrules = [{ direction = \"in\", do = \"deny\" }]\n")
	second := bob.deliver("t", "offer", price("9000"))
	bob.deliver("u", "rfq", object{"need": "a secret"})
	unchanged := func(when string) {
		t.Helper()
		if after := observe(); after != before {
			t.Errorf("%s, the agent sees\n%s\ninstead of\n%s", when, after, before)
		}
		for _, body := range []object{{}, {"offerId": first}, {"offerId": second}} {
			alice.refused("ace_send", alice.step("t", "accept", body), "not_permitted", "tell the owner")
		}
		alice.refused("ace_inbox", object{"messageId": second}, "invalid_argument", "no message")
	}
	unchanged("in quarantine")
	p.Must("--as", "alice", "quarantine", "drop", "1", "--yes")
	unchanged("after a deletion")
	p.Must("--as", "alice", "quarantine", "release", "2")
	alice.call("ace_threads", object{"threadId": "u"}, "threads.0.history.0.body.need", "a secret")
}

func TestAgentCannotUndoARevokeOrABlock(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice := stdioAgent(p, "alice")
	aliceID := alice.call("ace_identity", nil).at("aceId")
	invitation := stdioAgent(p, "bob", "--allow-admission").call("ace_network", object{"action": "invite", "peer": aliceID}).value.(object)["invitation"]
	for _, decision := range []string{"revoke", "block"} {
		p.Must("--as", "alice", "contact", decision, p.Bob, "--yes")
		for _, c := range []struct {
			tool string
			args object
		}{
			{"ace_send", textTo(p.Bob, "hello")},
			{"ace_network", object{"action": "connect", "peer": p.Bob}},
			{"ace_network", object{"action": "import_invitation", "invitation": invitation}},
		} {
			r, failed := alice.try(c.tool, c.args)
			if text := r.at("error"); !failed || !strings.Contains(text, "the owner has ended") || strings.Contains(text, "connect") || strings.Contains(text, "unblock") {
				t.Errorf("after %s, %s %.60s: %v", decision, c.tool, fmt.Sprint(c.args), r.value)
			}
		}
	}
	p.Says(apperr.ExitOK, "", "--as", "alice", "contact", "unblock", p.Bob)
	alice.refused("ace_network", object{"action": "connect", "peer": p.Bob}, "not_permitted", "the owner has ended")
	stdioAgent(p, "alice", "--allow-admission").call("ace_network", object{"action": "connect", "peer": p.Bob, "waitSeconds": 55}, "state", "admitted")
	alice.call("ace_send", with(textTo(p.Bob, "again"), "waitSeconds", 55), "state", "delivered")
}

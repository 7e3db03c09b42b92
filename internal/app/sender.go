package app

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// SenderVariable names who sends the messages of a command, for the policy.
const SenderVariable = "ACE_SENDER"

// Sender returns who runs this process. Package handler sets ACE_ATTEMPT.
func (a *App) sender() (policy.Sender, error) {
	if given := a.Options.Process.Env(SenderVariable); userinput.Trim(given) != "" {
		sender, err := userinput.Enum(SenderVariable, given, policy.Senders()...)
		return sender, AsUsage(err)
	}
	if a.Options.Process.Env("ACE_ATTEMPT") != "" && a.Options.Process.Env("ACE_MESSAGE_ID") != "" {
		return policy.Handler, nil
	}
	if a.Options.Agent != "" {
		return policy.Agent, nil
	}
	return policy.Owner, nil
}

// RunByOwner reports whether neither an agent nor a handler runs this process.
func (a *App) RunByOwner() bool {
	sender, err := a.sender()
	return err == nil && sender == policy.Owner
}

// Sender returns who writes the session's messages.
func (s *Session) Sender() (policy.Sender, error) {
	if s.forAgent.Load() {
		return policy.Agent, nil
	}
	return s.app.sender()
}

// ServeAgent makes the policy treat every message of the session as an agent's. Call it
// before [Session.Run].
func (s *Session) ServeAgent() {
	s.forAgent.Store(true)
	p := *s.Policy.Load()
	p.rules.Sender = policy.Agent
	rules := s.app.Config().OwnerRules(s.Identity().Settings)
	rules.Policy = p.rules
	_ = s.Endpoint().Follow(rules) // the endpoint has accepted this policy before
	s.Policy.Store(&p)
}

// replyChains returns the long chains of automatic replies; see [core.ReplyChain].
func (s *Session) replyChains(ctx context.Context) ([]core.ReplyChain, error) {
	chains, err := s.Endpoint().ReplyChains(ctx)
	for i, c := range chains {
		if c.Peer == s.ACEID() {
			chains[i].PeerName = "another of your agents"
		}
	}
	return chains, err
}

// chainFinding states a chain for the owner.
func chainFinding(c core.ReplyChain) core.Finding {
	name := cmp.Or(c.PeerName, view.ShortID(c.Peer))
	if _, inRoom := room.ParseAddress(c.Peer); inRoom {
		name = "in the room " + name
	}
	return core.Finding{
		Code: "reply_chain", Severity: core.SeverityWarning, Peer: c.Peer,
		Message: fmt.Sprintf("possible loop: your agent or handler has answered %s %d times in a row", name, c.Replies),
		Advice:  "this warning ends after an hour without such a reply; if the peer also answers automatically, limit the replies", AdviceCommand: "config set policy.budget.peer_per_hour 10",
	}
}

// reportChains warns when a chain becomes long, and again at each tenfold length.
func (r *runner) reportChains(ctx context.Context) {
	chains, err := r.session.replyChains(ctx)
	if err != nil { // receiving reports a failing store
		return
	}
	reported := map[string]int64{}
	for _, c := range chains {
		last := r.chains[c.Peer]
		reported[c.Peer] = last
		if c.Replies < last || c.Replies >= 10*last {
			reported[c.Peer] = c.Replies
			r.session.app.Warn("%s", r.session.FindingText(chainFinding(c)))
		}
	}
	r.chains = reported
}

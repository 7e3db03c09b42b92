package peercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewWhyCmd returns ace why.
func NewWhyCmd(a *command.Invocation) *cobra.Command {
	var offline bool
	c := &cobra.Command{
		Use:               "why PEER [--offline]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Explain whether you and a peer can reach each other",
		Long: `Explain whether messages can get from you to a peer and back, and what to do if
not. The command looks the peer up, which pins it, and then checks your own
relays, records and policy. If several causes are possible, it lists them.`,
		Example: "  ace why bob",
	}
	c.Flags().BoolVar(&offline, "offline", false, "do not contact any relay")
	return a.Leaf(c, 1, 1, []any{whyResult{}}, func(ctx context.Context, args []string) error {
		return runWhy(ctx, a, args[0], offline)
	})
}

// whyResult explains whether messages get through. State is null for a
// stranger.
type whyResult struct {
	ACEID      string      `json:"ace_id"`
	PeerName   *string     `json:"peer_name"`
	State      *string     `json:"state"`
	CanSend    bool        `json:"can_send"`
	CanReceive bool        `json:"can_receive"`
	Send       []whyReason `json:"send"`
	Receive    []whyReason `json:"receive"`
	// SendStep and ReceiveStep are null if the contact is not in the way.
	SendStep    *whyStep `json:"send_step"`
	ReceiveStep *whyStep `json:"receive_step"`
	// Cause says why messages do not reach the peer. It is null if nothing is known to be in the way.
	Cause *view.CauseResult `json:"cause"`
}

// whyStep is the first thing about the contact to change, and how to change it.
type whyStep struct {
	Reason string            `json:"reason"`
	Advice string            `json:"advice"`
	Steps  []view.StepResult `json:"steps"`
}

// whyReason is one relevant fact. Stops reports that it prevents delivery.
type whyReason struct {
	Code   string  `json:"code"`
	Stops  bool    `json:"stops"`
	At     *int64  `json:"at"`
	Count  *int    `json:"count"`
	Detail *string `json:"detail"`
	// Rule is the number, from 1, of the policy rule that applies to Types.
	Rule  *int     `json:"rule"`
	Types []string `json:"types"`
	// Untrusted has the thread or relay that a reason is about, null for none.
	Untrusted whyUntrusted `json:"untrusted"`

	finding string // the text of the finding that causes it, as ace status prints it, or ""
}

type whyUntrusted struct {
	ThreadID *string `json:"thread_id"`
	Relay    *string `json:"relay"`
}

func newWhyResult(ctx context.Context, s *app.Session, y core.Why) whyResult {
	r := whyResult{ACEID: y.ACEID, PeerName: view.OrNull(y.Name), State: view.OrNull(y.State), CanSend: y.CanSend, CanReceive: y.CanReceive}
	r.Send, r.SendStep = explainDirection(ctx, s, y.Send, y.Out)
	r.Receive, r.ReceiveStep = explainDirection(ctx, s, y.Receive, y.In)
	r.Cause = view.NewCauseResult(y.Cause, s.Reader())
	return r
}

// generalReasons describe a missing contact. A feature's reason replaces them.
var generalReasons = []core.ReasonCode{
	core.WhyNeverLookedUp, core.WhyPermitMissing, core.WhyReceiptsDropped, core.WhyCardOpen, core.WhyCardClosed, core.WhyCardUnknown,
	core.WhyPermitDue, core.WhyOpenToRequests, core.WhyClosedToStrangers,
}

func explainDirection(ctx context.Context, s *app.Session, reasons []core.Reason, d access.Decision) ([]whyReason, *whyStep) {
	if d.Reason == "" {
		return newWhyReasons(s, reasons), nil
	}
	next := peers.Of(s).Steps(ctx, d)
	step := &whyStep{Reason: string(d.Reason), Advice: s.Reader().Render(next), Steps: view.NewStepResults(next, s.Reader())}
	if d.ByFeature() || d.Reason == access.Rejected {
		reasons = slices.DeleteFunc(reasons, func(r core.Reason) bool { return slices.Contains(generalReasons, r.Code) })
		reasons = append(reasons, core.Reason{Code: core.ReasonCode(d.Reason), Stops: !d.Passes || d.State == admission.Stranger, Detail: step.Advice})
	}
	return newWhyReasons(s, reasons), step
}

func newWhyReasons(s *app.Session, reasons []core.Reason) []whyReason {
	list := []whyReason{}
	for _, r := range reasons {
		w := whyReason{Code: string(r.Code), Stops: r.Stops, At: view.TimeOrNull(r.At), Detail: view.OrNull(r.Detail), Untrusted: whyUntrusted{view.OrNull(r.Thread), view.OrNull(r.Relay)}}
		if r.Count > 0 {
			w.Count = &r.Count
		}
		if r.Rule > 0 {
			w.Rule = &r.Rule
		}
		if r.Finding != nil {
			w.finding = s.FindingText(*r.Finding)
		}
		w.Types = append([]string{}, r.Types...)
		list = append(list, w)
	}
	return list
}

func (r whyResult) Render(p *view.Page) {
	peer, width := p.Peer(r.ACEID, r.PeerName), 0
	if p.TTY {
		width = p.Columns
	}
	said := ""
	direction := func(way policy.Direction, reasons []whyReason, step *whyStep) {
		if len(reasons) > 0 && reasons[0].Code == string(core.WhyOwnKeyEnded) { // every other fix needs a signature
			reasons, step = reasons[:1], nil
		}
		for _, reason := range reasons {
			if step == nil || reason.Detail == nil || *reason.Detail != step.Advice {
				p.Line("%s", view.Hang("  ", r.sentence(p, peer, way, reason), width))
			}
		}
		if step != nil && step.Advice != said {
			p.Line("%s", view.Hang("  ", "Next: "+step.Advice, width))
			said = step.Advice
		}
	}
	p.Line("you to %s: %s", peer, view.YesNo(r.CanSend))
	direction(policy.Out, r.Send, r.SendStep)
	if r.Cause != nil && (r.SendStep == nil || r.SendStep.Reason != r.Cause.Reasons[0]) {
		p.Line("%s", view.Hang("  ", "Cause: "+r.Cause.Summary, width))
		if next := r.Cause.Next(); next != "" {
			p.Line("%s", view.Hang("  ", "Next: "+next, width))
		}
	}
	p.Line("%s to you: %s", peer, view.YesNo(r.CanReceive))
	direction(policy.In, r.Receive, r.ReceiveStep)
}

// has reports whether code is one of the reasons about sending.
func (r whyResult) has(code core.ReasonCode) bool {
	return slices.ContainsFunc(r.Send, func(w whyReason) bool { return w.Code == string(code) })
}

// argument returns the shortest form of the peer that commands accept. An ID prefix
// works only for a peer that has been looked up.
func (r whyResult) argument(p *view.Page) string {
	if name := p.PeerName(r.ACEID, r.PeerName); name != "" {
		return view.ShellQuote(name)
	}
	if r.has(core.WhyNeverLookedUp) {
		return r.ACEID
	}
	return strings.TrimSuffix(p.ID(r.ACEID), "…")
}

// sentence describes a reason for messages in one direction. The fix for a reason about the
// contact is not here, but in the direction's step.
func (r whyResult) sentence(p *view.Page, peer string, way policy.Direction, w whyReason) string {
	if w.finding != "" {
		return view.Capitalize(termtext.Line(w.finding))
	}
	at, detail := "-", termtext.Line(view.OrDash(w.Detail))
	if w.At != nil {
		at = p.At(*w.At)
	}
	run := func(command string) string { return p.OwnCommand(command + " " + r.argument(p)) }
	switch core.ReasonCode(w.Code) {
	case core.WhyBlocked:
		return fmt.Sprintf("You have blocked %s, so its messages and receipts are dropped.", peer)
	case core.WhyLookupFailed:
		if detail == string(fault.UnknownPeer) {
			return fmt.Sprintf("The lookup of %s failed: no relay that you know serves it.", peer)
		}
		return fmt.Sprintf("The lookup of %s failed with %s.", peer, detail)
	case core.WhyNeverLookedUp:
		return fmt.Sprintf("You do not have the public keys of %s. Fetch them: %s", peer, run("lookup"))
	case core.WhyPeerKeyEnded:
		return fmt.Sprintf("The last known signing key of %s is no longer valid.", peer)
	case core.WhyDescriptorStale:
		return fmt.Sprintf("Your copy of the public keys of %s is out of date. The next attempt must fetch a new one.", peer)
	case core.WhyDescriptorDue:
		return fmt.Sprintf("%s may still encrypt to a key that you have lost, so you could not decrypt its receipts. It gets your new key before your next message. To send it now: %s", peer, run("permit renew"))
	case core.WhyMoveUntold:
		return fmt.Sprintf("%s has not been told that your relays have changed, so it still sends to the old ones. Tell it: %s", peer, p.OwnCommand("maintain"))
	case core.WhyRelayState:
		return relaySentence(p, peer, way, termtext.Line(view.OrDash(w.Untrusted.Relay)), detail)
	case core.WhyPermitHeld:
		return fmt.Sprintf("You hold a permit from %s that expires %s.", peer, at)
	case core.WhyReceiptsDropped:
		return fmt.Sprintf("%s is not a contact, so its receipts are dropped and your messages never show as delivered.", peer)
	case core.WhyPermitMissing:
		return fmt.Sprintf("You hold no permit from %s.", peer)
	case core.WhyPermitEnded:
		return fmt.Sprintf("Your permit from %s expired %s.", peer, at)
	case core.WhyPermitAhead:
		return fmt.Sprintf("Your permit from %s is dated in the future (%s).", peer, p.TimeOr(w.At))
	case core.WhyPermitVoid:
		if r.has(core.WhyPeerKeyEnded) {
			return fmt.Sprintf("Your permit from %s has ended with that key.", peer)
		}
		return fmt.Sprintf("Your permit from %s is void because the peer changed its signing key.", peer)
	case core.WhyRequestSent:
		return fmt.Sprintf("Your contact request is unanswered and expires %s.", at)
	case core.WhyRequestUnsent:
		return "No relay accepted your contact request. It is repeated automatically only if the relay had no room for it."
	case core.WhyLogTooLong:
		return fmt.Sprintf("The history of your keys has %s, but peers accept at most %d from a stranger.", view.Count(*w.Count, "event"), wire.MaxStrangerKELEvents)
	case core.WhyCardOpen:
		return fmt.Sprintf("%s accepts contact requests.", peer)
	case core.WhyCardClosed:
		return fmt.Sprintf("%s accepts no contact requests from strangers.", peer)
	case core.WhyCardUnknown:
		return fmt.Sprintf("No card is known for %s, and a peer without a card accepts no contact requests.", peer)
	case core.WhyMessagesWaiting:
		return fmt.Sprintf("You have %s for %s: %s", view.Count(*w.Count, "unfinished message"), peer, p.OwnCommand("outbox list"))
	case core.WhyAttemptFailed:
		return "An attempt to deliver has failed."
	case core.WhyPermitNewer:
		return "Your permit is newer than that attempt."
	case core.WhyNeighbours:
		return fmt.Sprintf("You are linked to %s. Messages pass if the mesh reaches %s.", view.Count(*w.Count, "mesh neighbour"), peer)
	case core.WhyThreadBusy:
		return fmt.Sprintf("The thread %s is busy until the receipt for your message arrives. Until then, neither side can add a message.", termtext.Line(view.OrDash(w.Untrusted.ThreadID)))
	case core.WhyBlockUnconfirmed:
		return fmt.Sprintf("The relay has not confirmed your last block or unblock of %s. Retry it: %s", peer, p.OwnCommand("maintain"))
	case core.WhyBlockSuperseded:
		return fmt.Sprintf("The relay has a newer block setting for %s than this machine. Block or unblock the peer again to replace it.", peer)
	case core.WhyPermitIssued:
		return fmt.Sprintf("You gave %s a permit that expires %s.", peer, at)
	case core.WhyPermitDue:
		return peer + " has no valid permit from you."
	case core.WhyPermitOutstanding:
		return fmt.Sprintf("%s still holds a permit from you, which expires %s. Its next retry makes it a contact again.", peer, at)
	case core.WhyRequestWaiting:
		return fmt.Sprintf("%s has requested contact, and the request expires %s.", peer, at)
	case core.WhyOpenToRequests:
		return fmt.Sprintf("%s is a stranger and can only request contact.", peer)
	case core.WhyPolicyAsks:
		return fmt.Sprintf("Rule %d of your policy holds outgoing %s until you approve it. See what is waiting: %s", *w.Rule, w.types(), p.OwnCommand("outbox list"))
	case core.WhyPolicyDenies:
		if way == policy.Out {
			return fmt.Sprintf("Rule %d of your policy denies %s, so you cannot send it.", *w.Rule, w.types())
		}
		return fmt.Sprintf("Rule %d of your policy denies %s, so it is quarantined on arrival.", *w.Rule, w.types())
	case core.WhyPolicyUnclear:
		return "A rule of your policy names an unknown peer, so sending and receiving are paused. Find the rule: " + p.OwnCommand("doctor")
	case core.WhyClosedToStrangers:
		return fmt.Sprintf("%s is a stranger, and you are closed to strangers.", peer)
	}
	return w.Code
}

func (w whyReason) types() string { return termtext.Line(strings.Join(w.Types, ", ")) }

func runWhy(ctx context.Context, a *command.Invocation, typed string, offline bool) error {
	return a.WithPeer(ctx, a.OpenLocal, resolveOnePeer, typed, func(ctx context.Context, s *app.Session, peer string) error {
		y, err := s.Endpoint().Why(ctx, peer, core.WhyOptions{Offline: offline || s.Relay() == ""})
		if err != nil {
			return err
		}
		if !offline {
			defer s.SendWoken(ctx) // the lookup may have ended a cause
		}
		return a.Print(newWhyResult(ctx, s, y))
	})
}

// resolveOnePeer finds the peer to explain. For the name of a room, it points to the members.
func resolveOnePeer(s *peers.Service, ctx context.Context, typed string) (string, error) {
	peer, err := s.ResolveRequester(ctx, typed)
	if err == nil {
		return peer, nil
	}
	if room, found, _ := s.Rooms().Find(ctx, userinput.Trim(typed)); found { // the first error stands otherwise
		return "", apperr.SetHint(fault.New(fault.CodeOf(err), "%s is a room, and ace why explains one peer", room.Name),
			"list its members: %s; then ask about one: %s", s.Command("room show "+room.Name), s.Command("why "+room.Name+"/NAME"))
	}
	return "", err
}

// relaySentence describes one of the several relays of the side that receives.
func relaySentence(p *view.Page, peer string, way policy.Direction, relay, state string) string {
	subject := "Your relay " + relay
	if way == policy.Out {
		subject = fmt.Sprintf("The relay %s of %s", relay, peer)
	}
	switch state {
	case core.RelayOK:
		return subject + " works."
	case core.RelayDown:
		return subject + " does not answer."
	case core.RelayRefused:
		if way == policy.Out {
			return subject + " refused your last message."
		}
		return subject + " refuses your requests."
	case core.RelayBehind:
		return subject + " lacks your newest keys or blocks. Send them: " + p.OwnCommand("maintain")
	}
	return subject + " was not checked."
}

package messagecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewOutboxCmd returns ace outbox and its subcommands.
func NewOutboxCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "outbox", Short: "Track and manage outgoing messages"},
		newOutboxListCmd(a), newOutboxShowCmd(a), newOutboxApproveCmd(a), newOutboxDenyCmd(a), newOutboxRetryCmd(a), newOutboxAbandonCmd(a), newOutboxPruneCmd(a))
}

func newOutboxListCmd(a *command.Invocation) *cobra.Command {
	var state string
	var failEmpty bool
	c := &cobra.Command{Use: "list [--state STATE] [--fail-empty]", Short: "List outgoing messages", Long: outboxLong}
	c.Flags().StringVar(&state, "state", "", "list only messages in `STATE`, such as queued")
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, failEmptyUsage)
	return a.Leaf(c, 0, 0, []any{outgoingList{}}, func(ctx context.Context, _ []string) error {
		return runOutboxList(ctx, a, state, failEmpty)
	})
}

func newOutboxShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "show MESSAGE_ID",
		ValidArgsFunction: a.Complete(1, command.SentValues),
		Short:             "Show an outgoing message",
		Long: `Show an outgoing message with its state, attempts and body. The first 8
characters of the message ID are enough.`,
	}
	return a.Leaf(c, 1, 1, []any{outgoingDetail{}}, func(ctx context.Context, args []string) error {
		return runOutboxShow(ctx, a, args[0])
	})
}

const failEmptyUsage = "exit with 3 if the list is empty"

const outboxLong = `List outgoing messages, oldest first. Each is in one of these states:

  pending_approval  waiting for your approval; it has not left this machine
  queued            saved, but no relay has accepted it yet
  relayed           accepted by a relay; the recipient has not confirmed it yet
  delivered         confirmed by the recipient's signed receipt
  rejected          refused by the recipient's signed receipt, or denied by you
  expired           retries ended without a receipt; it may still have arrived
  abandoned         you stopped the retries; it may still have arrived

A held message that you have not decided in time has the state rejected and the
reason approval_expired. While you can still approve it, a terminal shows it as
overdue.

The last column says why a message is delayed or was rejected. Messages to one
recipient get their first attempts in the order in which you queued them.

A post in a room is one entry, with the state of the copy that has come least
far. ace outbox show lists the state for each member.`

// outgoingStates lists the states that --state takes.
func outgoingStates() []string {
	return []string{core.StatePendingApproval, core.StateQueued, core.StateRelayed, core.StateDelivered, core.StateRejected, core.StateExpired, core.StateAbandoned}
}

type outgoingList []view.OutgoingResult

func (r outgoingList) Render(p *view.Page) {
	p.Head("MESSAGE", "TO", "STATE", "TYPE", "QUEUED", "NOTE")
	for _, o := range r {
		id, to := p.PostOrMessageID(o.PostID, o.MessageID), p.Peer(o.To, o.PeerName)
		if p.TTY {
			p.Row(id, to, o.ShownState(p), typeName(p, o.Type), p.Time(o.QueuedAt), outgoingNote(p, o))
			continue
		}
		p.Row(id, to, o.State, typeName(p, o.Type), fmt.Sprint(o.Attempts), p.Time(o.QueuedAt), p.TimeOr(o.NextAttemptAt), termtext.Line(o.Why()))
	}
}

// outgoingNote says why a message is delayed or failed, and when a queued one is
// retried.
func outgoingNote(p *view.Page, o view.OutgoingResult) string {
	var parts []string
	if len(o.Members) > 0 {
		parts = append(parts, "post, "+o.Progress())
	}
	if o.Why() != "-" {
		parts = append(parts, o.WhyInWords())
	}
	if o.State == core.StateQueued && o.Attempts > 0 && o.NextAttemptAt != nil {
		parts = append(parts, "retry due "+p.At(*o.NextAttemptAt))
	}
	return strings.Join(parts, ", ")
}

func runOutboxList(ctx context.Context, a *command.Invocation, state string, failEmpty bool) (err error) {
	if state != "" {
		if state, err = userinput.Enum("--state", state, outgoingStates()...); err != nil {
			return app.AsUsage(err)
		}
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	entries, err := s.Endpoint().Sent(ctx)
	if err != nil {
		return err
	}
	sender := send.New(s)
	result := outgoingList{}
	for _, e := range entries {
		if state == "" || e.State == state {
			result = append(result, sender.Explained(ctx, e))
		}
	}
	return a.PrintList(result, len(result), failEmpty)
}

// outgoingDetail is an outbox entry with its body, which is null if damaged.
type outgoingDetail struct {
	view.OutgoingResult
	Body    json.RawMessage        `json:"body"`
	Custody []view.CustodianResult `json:"custody,omitempty"`
	// Advice is the cause and the next step for a message that is delayed or was rejected.
	Advice string `json:"advice,omitempty"`
	// The rest is only for a message that was held for approval.
	Sender       string          `json:"sender,omitempty"`        // owner, agent or handler
	OriginalBody json.RawMessage `json:"original_body,omitempty"` // before the owner edited it
	OwnerReason  string          `json:"owner_reason,omitempty"`  // for denying it
	holdDetail
}

func (r outgoingDetail) Render(p *view.Page) {
	p.Row("message", r.MessageID)
	if r.PostID != "" {
		p.Row("post", r.PostID)
	}
	p.Row("to", r.Addressee(p))
	p.Row("type", typeName(p, r.Type))
	if r.ThreadID != nil && len(r.Members) == 0 {
		p.Row("thread", termtext.Line(*r.ThreadID))
	}
	p.Row("state", r.ShownState(p))
	switch {
	case len(r.Members) > 0:
		r.ByState(p, func(state, members string) { p.Row("members "+state, members) })
	case r.State == core.StateDelivered && r.HeldAt != nil && r.Attempts == 0: // an own agent sends no receipt
	case r.State == core.StateDelivered:
		p.Row("receipt", "verified, signed by "+p.ID(r.To))
	case r.State == core.StateRejected:
		if r.Reason == nil {
			p.Row("receipt", "verified, rejected with "+termtext.Line(view.OrDash(r.RemoteCode)))
		}
	}
	if r.Reason != nil && (!p.TTY || len(r.Members) == 0) { // the members have their own reasons
		p.Row("reason", p.Label(*r.Reason, view.Cause(*r.Reason)))
	}
	if r.Advice != "" {
		p.Row("next", r.Advice)
	}
	for _, secret := range r.Secrets {
		p.Row("secret", secret)
	}
	if r.Secret != "" && len(r.Secrets) == 0 { // the message is decided
		p.Row("secret", r.Secret)
	}
	if r.OwnerReason != "" {
		p.Row("owner's reason", termtext.Line(r.OwnerReason))
	}
	if r.Sender != "" {
		p.Row("written by", r.Sender)
	}
	if r.HeldAt != nil {
		p.Row("held", p.Time(*r.HeldAt))
	}
	if r.ApprovalEnds != nil {
		p.Row("approval until", p.Time(*r.ApprovalEnds))
	} else {
		p.Row("queued", p.Time(r.QueuedAt))
	}
	p.Row("attempts", fmt.Sprint(r.Attempts))
	if r.Relay != nil {
		p.Row("relay", *r.Relay)
	}
	for _, c := range r.Custody {
		p.Row("custody", c.Text(p))
	}
	if r.NextAttemptAt != nil {
		p.Row("next attempt", p.Time(*r.NextAttemptAt))
	}
	if r.SettledAt != nil {
		p.Row("settled", p.Time(*r.SettledAt))
	}
	if r.LastError != nil {
		p.Row("last error", p.Label(termtext.Line(*r.LastError), view.Cause(*r.LastError)))
	}
	r.renderFacts(p)
	if r.Damaged {
		p.Row("body", view.Damaged)
		return
	}
	p.Row("body", string(termtext.JSON(r.Body)))
	if r.OriginalBody != nil {
		p.Row("before your edit", string(termtext.JSON(r.OriginalBody)))
	}
}

func runOutboxShow(ctx context.Context, a *command.Invocation, id string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	entry, err := send.New(s).Outgoing(ctx, id)
	if err != nil {
		return err
	}
	custodians, err := s.Endpoint().Custodians(ctx, room.Lead(entry).MessageID)
	if err != nil {
		return err
	}
	review, err := send.New(s).Review(ctx, entry)
	if err != nil {
		return err
	}
	result := outgoingDetail{OutgoingResult: send.New(s).Result(ctx, entry), Body: entry.Body.Canonical(), Sender: string(review.Sender), OwnerReason: review.Note}
	if result.Cause != nil && entry.State != core.StatePendingApproval {
		result.Advice = result.Cause.String()
	}
	if review.Edited() {
		result.OriginalBody = review.Original.Canonical()
	}

	facts, err := send.New(s).HoldFacts(ctx, entry)
	if err != nil {
		return err
	}
	result.holdDetail = newHoldDetail(facts)

	for _, c := range custodians {
		result.Custody = append(result.Custody, view.NewCustodianResult(c))
	}
	return a.Print(result)
}

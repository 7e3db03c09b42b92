package messagecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewOutboxCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "outbox", Short: "Show what became of your messages"},
		newOutboxListCmd(a), newOutboxShowCmd(a), newOutboxApproveCmd(a), newOutboxDenyCmd(a), newOutboxRetryCmd(a), newOutboxAbandonCmd(a), newOutboxPruneCmd(a))
}

func newOutboxListCmd(a *command.Invocation) *cobra.Command {
	var state string
	var failEmpty bool
	c := &cobra.Command{Use: "list [--state STATE] [--fail-empty]", Short: "List the messages you have queued", Long: outboxLong}
	c.Flags().StringVar(&state, "state", "", "only messages in this `STATE`, as queued or delivered")
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with 3 when there is none")
	return a.Leaf(c, 0, 0, []any{outgoingList{}}, func(ctx context.Context, _ []string) error {
		return runOutboxList(ctx, a, state, failEmpty)
	})
}

func newOutboxShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "show MESSAGE_ID", Short: "Show a message you have queued", Long: "Show a message you have queued. The start of its ID is enough, at least 8\ncharacters.", ValidArgsFunction: a.Complete(1, command.SentValues)}
	return a.Leaf(c, 1, 1, []any{outgoingDetail{}}, func(ctx context.Context, args []string) error {
		return runOutboxShow(ctx, a, args[0])
	})
}

const outboxLong = `List the messages you have queued, oldest first. A message is in one of these
states:

  pending_approval  held for you: nothing of it has left
  queued            no relay has taken it yet
  relayed           a relay has taken it; whether it arrives is not known
  delivered         the recipient's signed receipt says so
  rejected          the recipient's signed receipt says so, or you did: see REASON
  expired           its attempts ended without a receipt: the outcome is unknown
  abandoned         the same, because you stopped them

REASON is why a message does not go on, or how it ended here. Messages to one
recipient have their first attempts in the order you queued them.`

// outgoingStates lists the states that --state takes.
func outgoingStates() []string {
	return []string{core.StatePendingApproval, core.StateQueued, core.StateRelayed, core.StateDelivered, core.StateRejected, core.StateExpired, core.StateAbandoned}
}

type outgoingList []view.OutgoingResult

func (r outgoingList) Render(p *view.Page) {
	p.Head("MESSAGE", "TO", "STATE", "TYPE", "ATTEMPTS", "QUEUED", "NEXT ATTEMPT", "REASON")
	for _, o := range r {
		p.Row(p.MessageID(o.MessageID), p.Peer(o.To, o.PeerName), o.State, termtext.Line(o.Type), fmt.Sprint(o.Attempts), p.Time(o.QueuedAt), p.TimeOr(o.NextAttemptAt), termtext.Line(o.Why()))
	}
}

func runOutboxList(ctx context.Context, a *command.Invocation, state string, failEmpty bool) error {
	if state != "" && !slices.Contains(outgoingStates(), state) {
		return apperr.Usagef("--state is one of %s, not %q", strings.Join(outgoingStates(), ", "), state)
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	entries, err := s.Endpoint().Outbox(ctx)
	if err != nil {
		return err
	}
	answer := outgoingList{}
	for _, e := range entries {
		if state == "" || e.State == state {
			answer = append(answer, view.NewOutgoingResult(e))
		}
	}
	return a.PrintList(answer, len(answer), failEmpty)
}

// outgoingDetail is an entry with the body that you wrote, null for a damaged one.
type outgoingDetail struct {
	view.OutgoingResult
	Body json.RawMessage `json:"body"`
}

func (r outgoingDetail) Render(p *view.Page) {
	p.Row("message", r.MessageID)
	p.Row("to", p.Peer(r.To, r.PeerName))
	p.Row("type", r.Type)
	if r.ThreadID != nil {
		p.Row("thread", termtext.Line(*r.ThreadID))
	}
	p.Row("state", r.State)
	switch r.State {
	case core.StateDelivered:
		p.Row("receipt", "verified, signed by "+r.To)
	case core.StateRejected:
		if r.Reason == nil {
			p.Row("receipt", "verified, rejected with "+termtext.Line(view.OrDash(r.RemoteCode)))
		}
	}
	if r.Reason != nil {
		p.Row("reason", *r.Reason)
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
	if r.NextAttemptAt != nil {
		p.Row("next attempt", p.Time(*r.NextAttemptAt))
	}
	if r.SettledAt != nil {
		p.Row("settled", p.Time(*r.SettledAt))
	}
	if r.LastError != nil {
		p.Row("last error", termtext.Line(*r.LastError))
	}
	if r.Damaged {
		p.Row("body", view.Damaged)
		return
	}
	p.Row("body", string(termtext.JSON(r.Body)))
}

func runOutboxShow(ctx context.Context, a *command.Invocation, id string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	entry, err := s.Outgoing(ctx, id)
	if err != nil {
		return err
	}
	return a.Print(outgoingDetail{view.NewOutgoingResult(entry), entry.Body.Canonical()})
}

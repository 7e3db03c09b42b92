package messagecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewTraceCmd returns ace trace.
func NewTraceCmd(a *command.Invocation) *cobra.Command {
	var from string
	c := &cobra.Command{
		Use:               "trace MESSAGE_ID [--from PEER]",
		ValidArgsFunction: a.Complete(1, tracedValues),
		Short:             "Show what happened to a message, step by step",
		Long: `Show the timeline of an outgoing or received message. The command reads only
local records. The first 8 characters of the message ID are enough.

The timeline keeps the first 3 and the last 13 attempts to send. A handler's
final failure stays in it for as long as ace audit has the entry. After a
message is deleted, only its arrival is known, until that record expires too.

If two senders chose the same ID, both messages are shown; --json prints one
line for each. The sender of a dropped packet is not verified.

A post in a room has a timeline for each member.`,
		Example: "  ace trace 03022b8b",
	}
	c.Flags().StringVar(&from, "from", "", "show only a message from `PEER`")
	a.CompleteOption(c, "from", command.PeerValues)
	return a.Leaf(c, 1, 1, []any{traceResult{}}, func(ctx context.Context, args []string) error {
		return runTrace(ctx, a, args[0], from)
	})
}

func tracedValues(a *command.Invocation) []command.Offered {
	k := a.Known()
	return append(command.Labelled(k, k.Sent, "to "), command.Labelled(k, k.Received, "from ")...)
}

// The directions of a message.
const (
	directionOut = "out"
	directionIn  = "in"
)

// traceResult is the timeline of one message.
type traceResult struct {
	MessageID string       `json:"message_id"`
	PostID    string       `json:"post_id,omitempty"`
	Direction string       `json:"direction"` // out or in
	Peer      string       `json:"peer"`
	PeerName  *string      `json:"peer_name"`
	Type      *string      `json:"type"` // null if the packet was refused or the message is deleted
	State     string       `json:"state"`
	Read      bool         `json:"read"`
	Events    []traceEvent `json:"events"`
	Next      *string      `json:"next"` // a command to run next, or null
	// Cause is omitted unless something is known to be in the way of an outgoing message.
	Cause *view.CauseResult `json:"cause,omitempty"`
}

// traceEvent is one step. Members that do not apply are null.
type traceEvent struct {
	At              int64                 `json:"at"`
	Event           string                `json:"event"`
	Attempt         *int                  `json:"attempt"` // number, from 1
	Relay           *string               `json:"relay"`
	Status          *int                  `json:"status"` // HTTP
	Code            *string               `json:"code"`
	RemoteCode      *string               `json:"remote_code"`
	Prekey          *string               `json:"prekey"`
	PrekeyKind      *string               `json:"prekey_kind"` // peer or published
	PermitExpiresAt *int64                `json:"permit_expires_at"`
	NextAttemptAt   *int64                `json:"next_attempt_at"`
	Count           *int                  `json:"count"`
	Reason          *string               `json:"reason"`              // how a handler's attempt failed
	Custodian       *view.CustodianResult `json:"custodian,omitempty"` // only in a custody event
}

func newTraceResult(t core.Trace) traceResult {
	r := traceResult{
		MessageID: t.MessageID, PostID: t.PostID, Direction: directionIn, Peer: t.Peer, PeerName: view.OrNull(t.PeerName), Type: view.OrNull(t.Type),
		State: t.State, Read: t.Handled, Events: []traceEvent{},
	}
	if t.Outgoing {
		r.Direction = directionOut
	}
	for _, e := range t.Events {
		r.Events = append(r.Events, newTraceEvent(e))
	}
	r.Next = view.OrNull(r.next())
	return r
}

func newTraceEvent(e core.TraceEvent) traceEvent {
	r := traceEvent{
		At: e.At, Event: e.Event, Attempt: numberOrNull(e.Attempt), Relay: view.OrNull(e.Relay), Status: numberOrNull(e.Status), Code: view.OrNull(e.Code),
		RemoteCode: view.OrNull(e.RemoteCode), Prekey: view.OrNull(e.Prekey), PermitExpiresAt: view.TimeOrNull(e.PermitExpiresAt),
		NextAttemptAt: view.TimeOrNull(e.NextAttemptAt), Count: numberOrNull(e.Count), Reason: view.OrNull(e.Reason),
	}
	if e.Event == core.TraceCustody {
		r.Custodian = new(view.NewCustodianResult(e.Custodian))
	}
	switch {
	case e.Prekey == "":
	case e.PeerPrekey:
		r.PrekeyKind = view.OrNull("peer")
	default:
		r.PrekeyKind = view.OrNull("published")
	}
	return r
}

// numberOrNull returns nil, which encodes as JSON null, for 0.
func numberOrNull(n int) *int {
	if n == 0 {
		return nil
	}
	return &n
}

func (r traceResult) Render(p *view.Page) {
	p.Row("message", r.MessageID)
	if r.Direction == directionOut {
		p.Row("to", peerAndID(p, r.Peer, r.PeerName))
	} else {
		p.Row("from", peerAndID(p, r.Peer, r.PeerName))
	}
	if r.Type != nil {
		p.Row("type", typeName(p, *r.Type))
	}
	state := r.State
	if r.Read {
		state += ", read"
	}
	p.Row("state", state)
	for _, e := range r.Events {
		p.Row(p.Time(e.At), e.sentence(p))
	}
	if r.Cause != nil && r.State != core.StatePendingApproval {
		p.Row("cause", r.Cause.String())
	}
	if r.State == core.StatePendingApproval && p.Automatic {
		p.Row("next", "it "+view.NeedsApproval(true, r.MessageID))
	} else if r.Next != nil {
		p.Row("next", *r.Next)
	}
}

// sentence describes a step.
func (e traceEvent) sentence(p *view.Page) string {
	code := termtext.Line(view.OrDash(e.Code))
	switch e.Event {
	case core.TraceAttempt:
		return e.attempt(p)
	case core.TraceCustody:
		return "in custody: " + e.Custodian.Text(p)
	case core.TraceHeld:
		return "held for your approval"
	case delivery.ReasonDenied:
		return "denied by you; it never left this machine"
	case delivery.ReasonApprovalExpired:
		return "the approval became overdue; it has not left this machine"
	case delivery.ReasonWithdrawn:
		return "withdrawn by an agent before you decided; it never left this machine"
	case core.TraceOmitted:
		return view.Count(*e.Count, "attempt") + " omitted"
	case core.StateDelivered:
		return "delivered: its signed receipt is verified"
	case core.StateRejected:
		return "rejected with " + code + ": its signed receipt is verified"
	case core.StateExpired:
		return "expired without a receipt; it may or may not have arrived"
	case core.StateAbandoned:
		if e.Code != nil {
			return "abandoned: " + code
		}
		return "abandoned by you"
	case core.TraceSigned:
		return "signed (by the sender's clock)"
	case core.TraceSeen:
		return "signed (by the sender's clock) and later processed; the details are no longer stored"
	case core.TraceReceiptGivenUp:
		return "processed, but its receipt could not be sent after several tries: " + code
	case core.TraceHandled:
		if e.Attempt == nil {
			return "marked as handled"
		}
		return fmt.Sprintf("handler attempt %d: handled", *e.Attempt)
	case core.TraceHandling:
		return fmt.Sprintf("handler attempt %d: running or interrupted", *e.Attempt)
	case core.TraceHandlerFailed:
		return fmt.Sprintf("handler attempt %d: %s; retry %s", *e.Attempt, termtext.Line(view.OrDash(e.Reason)), p.TimeOr(e.NextAttemptAt))
	case core.TraceHandlerGivenUp:
		return e.givenUp()
	}
	switch audit.Event(e.Event) {
	case audit.MessageContradicted:
		return "the peer accepted a retry after rejecting the message, so you disagree about the thread's state; start a new thread"
	case audit.ReceiptUnknownPrekey:
		return "the peer no longer has that prekey; the next attempt uses its published one"
	case audit.ReceiptUnsent:
		return "no receipt can be sent: " + code
	case audit.MessageRetried:
		return "will be fetched again: " + code
	case audit.MessageWithheld:
		return "quarantined by your policy"
	case audit.QuarantineReleased:
		return "released into the inbox by you"
	case audit.MessageDuplicate:
		return "a duplicate arrived and was ignored"
	case audit.MessageDropped, audit.MessageRejected, audit.MessageQuarantined:
		return strings.TrimPrefix(e.Event, "message.") + ": " + code
	}
	return e.Event
}

// givenUp describes why the handler stopped retrying a message.
func (e traceEvent) givenUp() string {
	switch {
	case view.OrDash(e.Code) == core.SkippedExpired:
		return "kept from the handler: its deadline has passed"
	case view.OrDash(e.Code) == core.SkippedTooOld:
		return "kept from the handler: it is older than --max-age"
	case e.Code != nil || e.Count == nil:
		return "given up: its body cannot be decrypted"
	case e.Attempt == nil:
		return fmt.Sprintf("given up after %s", view.Count(*e.Count, "handler failure"))
	}
	return fmt.Sprintf("handler attempt %d: %s; given up", *e.Attempt, termtext.Line(view.OrDash(e.Reason)))
}

// attempt describes the result of an attempt to send.
func (e traceEvent) attempt(p *view.Page) string {
	var b strings.Builder
	fmt.Fprintf(&b, "attempt %d", *e.Attempt)
	switch {
	case e.Code != nil:
		fmt.Fprintf(&b, " failed: %s", termtext.Line(*e.Code))
	case e.Relay != nil:
		fmt.Fprintf(&b, ": relayed by %s", *e.Relay)
	default:
		b.WriteString(": over the mesh")
	}
	if e.Code != nil && e.Relay != nil {
		fmt.Fprintf(&b, " at %s", *e.Relay)
	}
	if e.Status != nil {
		fmt.Fprintf(&b, " (HTTP %d", *e.Status)
		if e.RemoteCode != nil {
			fmt.Fprintf(&b, " %s", termtext.Line(*e.RemoteCode))
		}
		b.WriteString(")")
	}
	if e.Prekey != nil {
		fmt.Fprintf(&b, "; %s prekey %.12s", *e.PrekeyKind, *e.Prekey)
	}
	if e.PermitExpiresAt != nil {
		fmt.Fprintf(&b, "; permit expiry %s", p.At(*e.PermitExpiresAt))
	}
	if e.NextAttemptAt != nil {
		fmt.Fprintf(&b, "; retry due %s", p.At(*e.NextAttemptAt))
	}
	return b.String()
}

// next returns the command that helps with a stuck or failed message, or "".
func (r traceResult) next() string {
	last := func(event string) *string {
		for i := len(r.Events) - 1; i >= 0; i-- {
			if r.Events[i].Event == event {
				return r.Events[i].Code
			}
		}
		return nil
	}
	switch {
	case r.State == core.StateRejected && r.Direction == directionOut:
		return explainStep(last(core.StateRejected))
	case r.State == core.StateQueued || r.State == core.StateRelayed:
		if code := last(core.TraceAttempt); code != nil {
			return sendStep(*code, r.Peer)
		}
		if r.State == core.StateQueued {
			return "ace outbox retry " + r.MessageID
		}
		return "ace pull"
	case r.State == core.StateExpired || r.State == core.StateAbandoned:
		return "ace why " + r.Peer
	case r.Direction == directionIn && (last(string(audit.ReceiptUnsent)) != nil || last(core.TraceReceiptGivenUp) != nil):
		return "ace why " + r.Peer
	case r.State == core.StatePendingApproval:
		return "ace outbox approve " + r.MessageID
	case r.State == core.StateQuarantined:
		return "ace quarantine list"
	case r.State == "dropped" || r.State == "rejected":
		return explainStep(r.Events[len(r.Events)-1].Code)
	}
	return ""
}

// sendStep is the next step after an attempt that failed.
func sendStep(code, peer string) string {
	switch fault.Code(code) {
	case fault.NotPermitted, fault.UnknownPeer, fault.StalePeerBinding, fault.StaleDescriptor, fault.KELConflict,
		fault.RelayUnavailable, fault.IdentityUnavailable:
		return "ace why " + peer
	case fault.NotRegistered:
		return "ace publish"
	}
	return "ace explain " + code
}

func explainStep(code *string) string {
	if code == nil {
		return ""
	}
	return "ace explain " + termtext.Line(*code)
}

// withOtherCopies returns the timelines of all copies of a post, or else only t.
func withOtherCopies(ctx context.Context, s *app.Session, t core.Trace) (traces []core.Trace, err error) {
	out, err := send.New(s).Outgoing(ctx, t.MessageID)
	if err != nil || !room.IsWhole(out) { // a deleted message can still have a timeline
		return []core.Trace{t}, nil
	}
	for _, c := range room.Messages(out) {
		own, err := s.Endpoint().Trace(ctx, c.MessageID, "")
		if err != nil {
			return nil, err
		}
		traces = append(traces, own...)
	}
	return traces, nil
}

// causeOf explains an outgoing message, or returns nil.
func causeOf(ctx context.Context, s *app.Session, t core.Trace) *view.CauseResult {
	if !t.Outgoing {
		return nil
	}
	out, err := s.Endpoint().OutboxEntry(ctx, t.MessageID)
	if err != nil { // the timeline is of use without the cause
		return nil
	}
	return view.NewCauseResult(send.New(s).Cause(ctx, out), s.Reader())
}

func runTrace(ctx context.Context, a *command.Invocation, id, from string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if from != "" {
		if from, err = peers.Of(s).Resolve(ctx, from); err != nil {
			return err
		}
	}
	traces, err := s.Endpoint().Trace(ctx, userinput.MessageID(id), from)
	if err != nil {
		return apperr.DefaultHint(rooms.Of(s).ExplainMissing(ctx, err, id), "find the ID with ace inbox list or ace outbox list; for refused packets, run: ace audit --event 'message.*'")
	}
	if withdrawn := rooms.Of(s).WithdrawalOf(ctx, id); withdrawn != "" { // its audit rows remain
		a.Say("%s", withdrawn)
	}
	if len(traces) == 1 && traces[0].Outgoing && from == "" {
		if traces, err = withOtherCopies(ctx, s, traces[0]); err != nil {
			return err
		}
	}
	for i, t := range traces {
		if i > 0 && !a.Flags.JSON {
			fmt.Fprintln(a.IO.Out)
		}
		result := newTraceResult(t)
		result.Cause = causeOf(ctx, s, t)
		if result.State == core.StatePendingApproval && a.IsAutomatic() {
			result.Next = nil // only the owner can approve it
		}
		if err := a.Print(result); err != nil {
			return err
		}
	}
	return nil
}

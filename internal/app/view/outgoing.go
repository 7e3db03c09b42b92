package view

import (
	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// OutgoingResult is one entry of the outbox.
type OutgoingResult struct {
	MessageID     string  `json:"message_id"`
	To            string  `json:"to"`
	PeerName      *string `json:"peer_name"`
	ThreadID      *string `json:"thread_id"`
	InReplyTo     *string `json:"in_reply_to"` // the received message that this one answers
	Type          string  `json:"type"`
	State         string  `json:"state"`
	Attempts      int     `json:"attempts"`
	Relay         *string `json:"relay"`
	QueuedAt      int64   `json:"queued_at"`
	NextAttemptAt *int64  `json:"next_attempt_at"`
	ExpiresAt     *int64  `json:"expires_at"`
	SettledAt     *int64  `json:"settled_at"`
	RemoteCode    *string `json:"remote_code"`
	LastError     *string `json:"last_error"`
	Reason        *string `json:"reason"` // local reason for a delay or rejection
	RequestID     *string `json:"request_id"`
	HeldAt        *int64  `json:"held_at"`             // null if it never needed approval
	ApprovalEnds  *int64  `json:"approval_expires_at"` // null unless it is held now
	// Secret is the kind and the place of the secret for which the message was held.
	Secret string `json:"secret,omitempty"`
	// Damaged reports that the stored message cannot be decrypted, so it cannot be sent.
	Damaged bool `json:"damaged"`
	// ValidUntil is the deadline from --valid-for. With it, DeadlineEnforced says whether every
	// recipient was known to enforce it when the message was queued.
	ValidUntil       int64 `json:"valid_until,omitempty"`
	DeadlineEnforced *bool `json:"deadline_enforced,omitempty"`
	// Cause is omitted unless something is known to be in the way.
	Cause *CauseResult `json:"cause,omitempty"`
	PostFields
}

// NewOutgoingResult converts an outbox entry.
func NewOutgoingResult(o core.Outgoing) OutgoingResult {
	if o.State != core.StatePendingApproval {
		o.HeldUntil = 0
	}
	return OutgoingResult{
		MessageID: o.MessageID, To: o.To, PeerName: OrNull(o.PeerName), ThreadID: OrNull(o.ThreadID), InReplyTo: OrNull(o.InReplyTo), Type: o.Type,
		State: o.State, Reason: OrNull(o.Reason), HeldAt: TimeOrNull(o.HeldAt), ApprovalEnds: TimeOrNull(o.HeldUntil), Attempts: o.Attempts, Relay: OrNull(o.Relay), QueuedAt: o.QueuedAt,
		NextAttemptAt: TimeOrNull(o.NextAttemptAt), ExpiresAt: TimeOrNull(o.ExpiresAt), SettledAt: TimeOrNull(o.SettledAt),
		RemoteCode: OrNull(o.RemoteCode), LastError: OrNull(o.LastError), RequestID: OrNull(o.RequestID), Damaged: o.Damaged, Secret: o.Secret,
		PostFields:       NewPostFields(o),
		ValidUntil:       o.ValidUntil,
		DeadlineEnforced: deadlineEnforced(o),
	}
}

// deadlineEnforced returns nil for a message without a deadline.
func deadlineEnforced(o core.Outgoing) *bool {
	if o.ValidUntil == 0 {
		return nil
	}
	return &o.Enforced
}

// Render writes the state of the message and what happens next.
func (r OutgoingResult) Render(p *Page) {
	if len(r.Members) > 0 {
		r.renderPost(p)
		return
	}
	id, to := p.MessageID(r.MessageID), p.Peer(r.To, r.PeerName)
	switch {
	case r.State == core.StateDelivered && r.Attempts > 0: // a message to an own agent has no attempt and no receipt
		p.Line("delivered %s to %s (receipt verified)", id, to)
	case r.State == core.StateRejected && r.Reason != nil:
		p.Line("%s %s to %s: %s; it never left this machine", r.ShownState(p), id, to, Cause(*r.Reason))
		r.explainOverdue(p, id)
	case r.State == core.StateRejected:
		p.Line("rejected %s by %s: %s", id, to, r.WhyInWords())
	default:
		p.Line("%s %s to %s", r.State, id, to)
	}
	switch r.State {
	case core.StatePendingApproval:
		if r.Secret != "" {
			p.Line("there is %s", r.Secret)
		} else if r.Reason != nil {
			p.Line("agents and handlers have used up the policy's budget")
		}
		p.staysHeld(id)
		if r.ApprovalEnds != nil {
			p.Line("the approval is due %s", p.At(*r.ApprovalEnds))
		}
	case core.StateQueued, core.StateRelayed:
		if r.Reason != nil {
			p.Line("delayed: %s", r.WhyInWords())
		}
		// A relayed message is retried too, but usually its receipt comes first.
		if r.State == core.StateQueued && r.NextAttemptAt != nil {
			p.Line("next attempt %s, by ace pull or ace listen", p.At(*r.NextAttemptAt))
		}
	}
	if r.ValidUntil != 0 {
		p.Line("valid until %s", p.Time(r.ValidUntil))
	}
	if r.ThreadID != nil && (r.InReplyTo == nil || *r.ThreadID != threadid.Reply(*r.InReplyTo)) { // that thread only names the message
		p.Line("on thread %s", termtext.Line(*r.ThreadID))
	}
}

// Why returns the local reason, the peer's code or the last attempt's error, in that
// order of preference, or "-".
func (r OutgoingResult) Why() string {
	if r.State == core.StateDelivered {
		r.LastError = nil // it arrived by another attempt or through the mesh
	}
	for _, reason := range []*string{r.Reason, r.RemoteCode, r.LastError} {
		if reason != nil {
			return *reason
		}
	}
	return "-"
}

// WhyInWords is [OutgoingResult.Why] for a person.
func (r OutgoingResult) WhyInWords() string {
	if r.Cause != nil {
		return r.Cause.Summary
	}
	return Cause(r.Why())
}

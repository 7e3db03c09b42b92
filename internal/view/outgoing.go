package view

import (
	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/termtext"
)

// OutgoingResult is one entry of the Outbox.
type OutgoingResult struct {
	MessageID     string  `json:"message_id"`
	To            string  `json:"to"`
	PeerName      *string `json:"peer_name"`
	ThreadID      *string `json:"thread_id"`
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
	Reason        *string `json:"reason"` // of this host
	RequestID     *string `json:"request_id"`
	HeldAt        *int64  `json:"held_at"`             // null for what was never held for approval
	ApprovalEnds  *int64  `json:"approval_expires_at"` // null unless it is held now
	// Damaged says that the stored message does not open: no attempt can succeed.
	Damaged bool `json:"damaged"`
}

func NewOutgoingResult(o core.Outgoing) OutgoingResult {
	if o.State != core.StatePendingApproval {
		o.HeldUntil = 0
	}
	return OutgoingResult{
		MessageID: o.MessageID, To: o.To, PeerName: OrNull(o.PeerName), ThreadID: OrNull(o.ThreadID), Type: o.Type,
		State: o.State, Reason: OrNull(o.Reason), HeldAt: TimeOrNull(o.HeldAt), ApprovalEnds: TimeOrNull(o.HeldUntil), Attempts: o.Attempts, Relay: OrNull(o.Relay), QueuedAt: o.QueuedAt,
		NextAttemptAt: TimeOrNull(o.NextAttemptAt), ExpiresAt: TimeOrNull(o.ExpiresAt), SettledAt: TimeOrNull(o.SettledAt),
		RemoteCode: OrNull(o.RemoteCode), LastError: OrNull(o.LastError), RequestID: OrNull(o.RequestID), Damaged: o.Damaged,
	}
}

func (r OutgoingResult) Render(p *Page) {
	to := p.Peer(r.To, r.PeerName)
	switch r.State {
	case core.StateDelivered:
		p.Line("delivered %s to %s: the signed receipt is verified", r.MessageID, to)
	case core.StateRejected:
		if r.Reason != nil {
			p.Line("rejected %s to %s here: %s; nothing of it left", r.MessageID, to, *r.Reason)
			break
		}
		p.Line("rejected %s by %s: %s", r.MessageID, to, termtext.Line(OrDash(r.RemoteCode)))
	case core.StatePendingApproval:
		p.Line("%s %s to %s: nothing of it has left", r.State, r.MessageID, to)
		p.Line("ace outbox approve lets it go; the time for that ends %s", p.TimeOr(r.ApprovalEnds))
	case core.StateQueued, core.StateRelayed:
		p.Line("%s %s to %s", r.State, r.MessageID, to)
		if r.Reason != nil {
			p.Line("it waits: %s", *r.Reason)
		}
		if r.NextAttemptAt != nil {
			p.Line("next attempt %s", p.Time(*r.NextAttemptAt))
		}
	default:
		p.Line("%s %s to %s", r.State, r.MessageID, to)
	}
	if r.ThreadID != nil {
		p.Line("on thread %s", termtext.Line(*r.ThreadID))
	}
}

// Why is the reason that a list shows: this host's, the code of the peer, or that
// of the last attempt.
func (r OutgoingResult) Why() string {
	for _, reason := range []*string{r.Reason, r.RemoteCode, r.LastError} {
		if reason != nil {
			return *reason
		}
	}
	return "-"
}

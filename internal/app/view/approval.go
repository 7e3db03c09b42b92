package view

import "github.com/ace-toolkit/ace/core/delivery"

// LifetimeEnded explains a held message that has passed its --expire or --valid-for.
const LifetimeEnded = "the lifetime of this message has ended, so it can no longer be approved"

// IsOverdue reports whether an outgoing message is past its approval period and can still be
// approved. expiresAt is the end of its lifetime, or 0.
func IsOverdue(reason string, expiresAt, now int64) bool {
	lifetimeEnded := expiresAt != 0 && now >= expiresAt
	return reason == delivery.ReasonApprovalExpired && !lifetimeEnded
}

func (r OutgoingResult) isOverdue(p *Page) bool {
	if r.Reason == nil {
		return false
	}

	var expiresAt int64
	if r.ExpiresAt != nil {
		expiresAt = *r.ExpiresAt
	}
	return IsOverdue(*r.Reason, expiresAt, p.Now())
}

// ShownState returns the state of the message. A terminal gets "overdue" in place of "rejected"
// while the owner can still approve it.
func (r OutgoingResult) ShownState(p *Page) string {
	if r.isOverdue(p) {
		return p.Label(r.State, "overdue")
	}
	return r.State
}

// explainOverdue writes the next step if the approval of the message is overdue.
func (r OutgoingResult) explainOverdue(p *Page, id string) {
	if r.isOverdue(p) {
		p.Line("it is overdue, and still %s", NeedsApproval(p.Automatic, id))
	}
}

// NeedsApproval returns the predicate of a sentence about a held message, with the next step.
// An agent or a handler, for which automatic is true, is not told to approve it.
func NeedsApproval(automatic bool, messageID string) string {
	if automatic {
		return "needs the owner's approval; tell the owner, and do not queue it again"
	}
	return "needs your approval: ace outbox approve " + messageID
}

// staysHeld writes the next step for a held message.
func (p *Page) staysHeld(messageID string) {
	if p.Automatic {
		p.Line("it stays on this machine and %s", NeedsApproval(true, messageID))
		return
	}
	p.Line("it stays on this machine until you approve it: ace outbox approve %s", messageID)
}

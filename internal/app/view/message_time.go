package view

import "github.com/ace-toolkit/ace/internal/app/mailbox"

// Deadline has the members of a received message whose sender has set a deadline.
type Deadline struct {
	ValidUntil int64 `json:"valid_until,omitempty"`
	Expired    bool  `json:"expired,omitempty"`
}

// NewDeadline returns the deadline of a message. It is zero for an outgoing one.
func NewDeadline(m mailbox.Message) Deadline {
	if m.Outgoing {
		return Deadline{}
	}
	return Deadline{ValidUntil: m.ValidUntil, Expired: m.Expired}
}

// Row writes the deadline, if there is one.
func (d Deadline) Row(p *Page) {
	switch {
	case d.Expired:
		p.Row("expired", p.Time(d.ValidUntil))
	case d.ValidUntil != 0:
		p.Row("expires", p.Time(d.ValidUntil))
	}
}

// NewReceivedResult is [NewMessageResult] for a stored message, which may have expired since it
// arrived.
func NewReceivedResult(m mailbox.Message) MessageResult {
	r := NewMessageResult(m.Received())
	r.Deadline = NewDeadline(m)
	return r
}

// times returns a message that has only what decides about the age of r.
func (r MessageResult) times() mailbox.Message {
	return mailbox.Message{At: r.ReceivedAt, WrittenAt: r.WrittenAt, Expired: r.Expired, Handled: r.Read}
}

// IsLate reports whether the message was already old when it arrived.
func (r MessageResult) IsLate() bool { return r.times().IsLate() }

// SayAge warns on standard error of an expired message, and tells an agent of an old one. It is
// for output whose form is fixed, such as the columns of a pipe.
func (r MessageResult) SayAge(p *Page) {
	warning := r.times().AgeWarning(p.Now())
	if warning != "" && (r.Expired || p.Automatic) {
		p.Say("message %s: %s", p.PostOrMessageID(r.PostID, r.MessageID), warning)
	}
}

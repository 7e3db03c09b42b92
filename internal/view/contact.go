package view

import (
	"github.com/ace-toolkit/ace/core"
)

// RequestResult is one contact request that waits.
type RequestResult struct {
	From       string `json:"from"`
	Profile    string `json:"profile"`
	ReceivedAt int64  `json:"received_at"`
	ExpiresAt  int64  `json:"expires_at"`
	// Damaged says that the stored request does not open; the profile and the note
	// are empty then.
	Damaged   bool          `json:"damaged"`
	Untrusted NoteUntrusted `json:"untrusted"`
}

type NoteUntrusted struct {
	Note string `json:"note"`
}

func NewRequestResult(r core.ContactRequest) RequestResult {
	return RequestResult{r.From, r.Profile, r.ReceivedAt, r.ExpiresAt, r.Damaged, NoteUntrusted{r.Note}}
}

// Note is what the requester wrote, fit to print.
func (r RequestResult) Note(p *Page) string {
	if r.Damaged {
		return Damaged
	}
	return p.Quote(r.Untrusted.Note)
}

// ContactResult is one row of the admission table. The permits are those that
// let each side send to the other; null is none.
type ContactResult struct {
	ACEID                 string  `json:"ace_id"`
	PeerName              *string `json:"peer_name"`
	State                 string  `json:"state"`
	Profile               *string `json:"profile"`
	SinceAt               *int64  `json:"since_at"`
	ExpiresAt             *int64  `json:"expires_at"`
	HeldPermitExpiresAt   *int64  `json:"held_permit_expires_at"`
	IssuedPermitExpiresAt *int64  `json:"issued_permit_expires_at"`
}

func NewContactResult(c core.Contact) ContactResult {
	if c.State == "" {
		c.State = StateRejected
	}
	return ContactResult{
		ACEID: c.ACEID, PeerName: OrNull(c.Name), State: c.State, Profile: OrNull(c.Profile),
		SinceAt: TimeOrNull(c.Since), ExpiresAt: TimeOrNull(c.ExpiresAt),
		HeldPermitExpiresAt: TimeOrNull(c.HeldPermit), IssuedPermitExpiresAt: TimeOrNull(c.IssuedPermit),
	}
}

func (r ContactResult) Render(p *Page) {
	p.Line("%s: %s", p.Peer(r.ACEID, r.PeerName), r.State)
	if r.State == StatePending {
		p.Line("the request waits until the peer decides; ace pull fetches the answer")
	}
}

// News tells what has become of a contact, whichever side has asked or decided.
func (r ContactResult) News(p *Page) string {
	peer := p.Peer(r.ACEID, r.PeerName)
	switch {
	case r.State == StateRejected:
		return peer + " declined the contact request"
	case r.HeldPermitExpiresAt != nil:
		return peer + " is in contact with you: the permit to send ends " + p.Time(*r.HeldPermitExpiresAt)
	}
	return peer + " is " + r.State
}

const (
	StatePending  = "pending"  // one side has asked
	StateAdmitted = "admitted" // each may send to the other
	StateBlocked  = "blocked"  // one side takes nothing from the other
	StateRejected = "rejected" // the other has declined, and the table forgot it
)

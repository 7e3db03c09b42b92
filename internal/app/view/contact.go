package view

import (
	"github.com/ace-toolkit/ace/core"
)

// RequestResult is one pending contact request.
type RequestResult struct {
	From       string `json:"from"`
	Profile    string `json:"profile"`
	ReceivedAt int64  `json:"received_at"`
	ExpiresAt  int64  `json:"expires_at"`
	// Damaged reports that the stored request cannot be decrypted. The profile and
	// the note are then empty.
	Damaged   bool          `json:"damaged"`
	Untrusted NoteUntrusted `json:"untrusted"`
}

// NoteUntrusted is the text that the requester wrote.
type NoteUntrusted struct {
	Note string `json:"note"`
}

// NewRequestResult converts a contact request.
func NewRequestResult(r core.ContactRequest) RequestResult {
	return RequestResult{r.From, r.Profile, r.ReceivedAt, r.ExpiresAt, r.Damaged, NoteUntrusted{r.Note}}
}

// Note returns the requester's note, sanitised.
func (r RequestResult) Note(p *Page) string {
	if r.Damaged {
		return Damaged
	}
	return p.Quote(r.Untrusted.Note)
}

// ContactResult is one row of the admission table. The held permit lets the owner
// send to the peer, and the issued one lets the peer send. Null means no permit.
type ContactResult struct {
	ACEID                 string  `json:"ace_id"`
	PeerName              *string `json:"peer_name"`
	State                 string  `json:"state"`
	Profile               *string `json:"profile"`
	SinceAt               *int64  `json:"since_at"`
	ExpiresAt             *int64  `json:"expires_at"`
	HeldPermitExpiresAt   *int64  `json:"held_permit_expires_at"`
	IssuedPermitExpiresAt *int64  `json:"issued_permit_expires_at"`
	// Untrusted has the reason of a peer that declined, if it gave one.
	Untrusted *NoteUntrusted `json:"untrusted,omitempty"`
}

// NewContactResult converts a contact. One without a state has declined.
func NewContactResult(c core.Contact) ContactResult {
	if c.State == "" {
		c.State = StateRejected
	}
	var reason *NoteUntrusted
	if c.Reason != "" {
		reason = &NoteUntrusted{c.Reason}
	}
	return ContactResult{
		ACEID: c.ACEID, PeerName: OrNull(c.Name), State: c.State, Profile: OrNull(c.Profile),
		SinceAt: TimeOrNull(c.Since), ExpiresAt: TimeOrNull(c.ExpiresAt),
		HeldPermitExpiresAt: TimeOrNull(c.HeldPermit), IssuedPermitExpiresAt: TimeOrNull(c.IssuedPermit), Untrusted: reason,
	}
}

// Render writes the peer and its state.
func (r ContactResult) Render(p *Page) {
	p.Line("%s: %s", p.Peer(r.ACEID, r.PeerName), r.State)
	peer := p.ID(r.ACEID)
	if r.PeerName != nil {
		peer = ShellQuote(p.PeerName(r.ACEID, r.PeerName))
	}
	switch held := r.HeldPermitExpiresAt; {
	case r.State != StatePending:
	case held != nil && *held > p.Now():
		p.Line("the peer answers at its next ace pull, and you can already write: %s", p.OwnCommand("send "+peer+" hello"))
	default:
		p.Line("the peer has not answered yet; wait for the answer: %s", p.OwnCommand("wait contact "+peer))
		p.Line("the peer answers with ace pull and ace contact accept")
	}
}

// News describes a change of a contact, whichever side made the request.
func (r ContactResult) News(p *Page) string {
	peer := p.Peer(r.ACEID, r.PeerName)
	switch {
	case r.Untrusted != nil:
		return peer + " declined the contact request: " + p.Quote(r.Untrusted.Note)
	case r.State == StateRejected:
		return peer + " declined the contact request"
	case r.HeldPermitExpiresAt != nil:
		return peer + " is in contact with you, so you can write to each other"
	}
	return peer + " is " + r.State
}

// The states of a contact.
const (
	StatePending  = "pending"  // one side has asked
	StateAdmitted = "admitted" // each may send to the other
	StateBlocked  = "blocked"  // the owner refuses the peer's packets
	StateRejected = "rejected" // the peer declined; this state is not stored
)

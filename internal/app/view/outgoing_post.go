package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// PostFields are the members that an [OutgoingResult] has only for a post in a room.
type PostFields struct {
	Room    string       `json:"room,omitempty"` // the local name
	RoomID  string       `json:"room_id,omitempty"`
	PostID  string       `json:"post_id,omitempty"` // the same at all members
	Members []CopyResult `json:"members,omitempty"`
	// Mentions is omitted in lists, and for a text without an @word.
	Mentions *MentionsResult `json:"mentions,omitempty"`
}

// CopyResult is the state of a post for one member.
type CopyResult struct {
	To        string       `json:"to"`
	PeerName  *string      `json:"peer_name"`
	MessageID *string      `json:"message_id"` // of this member's copy; null if the state is skipped
	State     string       `json:"state"`
	Reason    *string      `json:"reason"` // why it is delayed, rejected or skipped
	Cause     *CauseResult `json:"cause,omitempty"`
}

// NewPostFields converts the copies of a post. The result is zero for another message.
func NewPostFields(o core.Outgoing) (f PostFields) {
	f.PostID = o.PostID
	if id, ok := room.ParseAddress(o.To); ok {
		f.Room, f.RoomID = o.PeerName, id
	}
	for _, c := range o.Copies {
		member := CopyResult{To: c.To, PeerName: OrNull(c.PeerName), MessageID: OrNull(c.MessageID), State: c.State}
		if why := NewOutgoingResult(c).Why(); why != "-" {
			member.Reason = &why
		}
		f.Members = append(f.Members, member)
	}
	return f
}

// Audience says who sees a post: "room team (3 other members)".
func (f PostFields) Audience() string {
	return fmt.Sprintf("room %s (%s)", termtext.Line(f.Room), Count(len(f.Members)-f.count(room.StateSkipped), "other member"))
}

// Progress says how many members have a post: "delivered to 1 of 3".
func (f PostFields) Progress() string {
	return fmt.Sprintf("delivered to %d of %d", f.count(core.StateDelivered), len(f.Members)-f.count(room.StateSkipped))
}

func (f PostFields) count(state string) (n int) {
	for _, m := range f.Members {
		if m.State == state {
			n++
		}
	}
	return n
}

// ByState calls show for each state that a copy has, with the names of its members.
func (f PostFields) ByState(p *Page, show func(state, members string)) {
	var states []string
	names := map[string][]string{}
	for _, m := range f.Members {
		if OrDash(m.Reason) == delivery.ReasonApprovalExpired {
			m.State = p.Label(m.State, "undecided")
		}
		if !slices.Contains(states, m.State) {
			states = append(states, m.State)
		}
		name := p.Peer(m.To, m.PeerName)
		switch {
		case m.Reason != nil && p.TTY:
			name += " (" + m.whyInWords() + ")"
		case m.Reason != nil: // scripts get the code
			name += " (" + termtext.Line(*m.Reason) + ")"
		}
		names[m.State] = append(names[m.State], name)
	}
	for _, state := range states {
		show(state, strings.Join(names[state], ", "))
	}
}

// whyInWords explains Reason in a list of members, which must stay short when several are absent.
func (m CopyResult) whyInWords() string {
	switch *m.Reason {
	case string(fault.UnknownPeer):
		return "away"
	case delivery.ReasonNoPermit:
		return "not connected yet"
	case delivery.ReasonRevoked:
		if m.State == core.StateExpired { // a revocation by the owner abandons the copy
			return "you no longer share the room"
		}
		return "your contact has ended"
	}

	if m.Cause != nil {
		return m.Cause.Summary
	}
	return Cause(*m.Reason)
}

// Addressee shows the peer or the room that gets the message.
func (r OutgoingResult) Addressee(p *Page) string {
	if len(r.Members) > 0 {
		return r.Audience()
	}
	return p.Peer(r.To, r.PeerName)
}

// renderPost writes the state of a post and of its copies.
func (r OutgoingResult) renderPost(p *Page) {
	id := p.PostOrMessageID(r.PostID, r.MessageID)
	p.Line("%s %s to %s", r.ShownState(p), id, r.Audience())
	r.ByState(p, func(state, members string) { p.Line("  %s: %s", state, members) })
	if r.ValidUntil != 0 {
		p.Line("valid until %s", p.Time(r.ValidUntil))
	}
	for _, line := range r.Mentions.Lines() {
		p.Line("%s", line)
	}
	if r.State != core.StatePendingApproval {
		r.explainOverdue(p, id)
		return
	}
	if r.Secret != "" {
		p.Line("there is %s", r.Secret)
	}
	if r.count(core.StateQueued)+r.count(core.StateRelayed)+r.count(core.StateDelivered) > 0 { // a member has joined since
		p.Line("some members may already have it; for the others it %s", NeedsApproval(p.Automatic, id))
		return
	}
	p.staysHeld(id)
}

// IDRow writes the row with the ID of a message. A terminal gets that of a post instead, if postID is not "".
func (p *Page) IDRow(postID, messageID string) {
	if p.TTY && postID != "" {
		p.Row("post", postID)
		return
	}
	p.Row("message", messageID)
}

// PostOrMessageID is [Page.MessageID], but a terminal shows the ID of a post, which is the same at
// all members. Scripts keep getting the message ID. postID is "" for another message.
func (p *Page) PostOrMessageID(postID, messageID string) string {
	if p.TTY && postID != "" {
		return p.MessageID(postID)
	}
	return p.MessageID(messageID)
}

package view

import (
	"encoding/json"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// MessageResult is one received message.
type MessageResult struct {
	MessageID  string  `json:"message_id"`
	From       string  `json:"from"`
	PeerName   *string `json:"peer_name"`
	Type       string  `json:"type"`
	State      string  `json:"state"`
	WrittenAt  int64   `json:"written_at"` // the sender's claim
	SentAt     int64   `json:"sent_at"`    // when the attempt that arrived was signed
	ReceivedAt int64   `json:"received_at"`
	Read       bool    `json:"read"`
	InReplyTo  *string `json:"in_reply_to"` // the outgoing message, or the post, that this one answers
	RoomFields
	Deadline
	// Damaged says that the stored body does not open; it is null then.
	Damaged   bool          `json:"damaged"`
	Untrusted BodyUntrusted `json:"untrusted"`

	WrittenBy *WrittenBy `json:"written_by,omitempty"`
}

// RoomFields are the members that a result has only for a post in a room.
type RoomFields struct {
	Room   string `json:"room,omitempty"` // the local name
	RoomID string `json:"room_id,omitempty"`
	PostID string `json:"post_id,omitempty"` // the same at all members
}

// In adds the room of a post to the name of its author: "bob in team".
func (f RoomFields) In(author string) string {
	if f.Room == "" {
		return author
	}
	return author + " in " + termtext.Line(f.Room)
}

// Author shows who wrote the message, and in which room.
func (r MessageResult) Author(p *Page) string {
	if r.WrittenBy != nil && p.TTY {
		return r.WrittenBy.name
	}
	return r.In(p.Peer(r.From, r.PeerName))
}

type BodyUntrusted struct {
	ThreadID *string         `json:"thread_id"`
	Body     json.RawMessage `json:"body"`
}

// NewMessageResult converts a message that has just arrived, or that a handler is about to get.
func NewMessageResult(m core.Message) MessageResult {
	return MessageResult{
		MessageID: m.MessageID, From: m.From, PeerName: OrNull(m.PeerName), Type: m.Type, State: core.StateReceived,
		SentAt: m.SentAt, ReceivedAt: m.ReceivedAt, Read: m.Handled, InReplyTo: OrNull(m.InReplyTo), RoomFields: RoomFields{m.Room, m.RoomID, m.PostID},
		Damaged: m.Damaged, Untrusted: BodyUntrusted{OrNull(m.ThreadID), m.Body.Canonical()}, WrittenBy: NewWrittenBy(m.Writer),
		WrittenAt: m.WrittenAt,
		Deadline:  Deadline{ValidUntil: m.ValidUntil},
	}
}

// Preview is the text of a message, or its body as JSON, unsafe to print as it
// is.
func (r MessageResult) Preview() string {
	v, err := wire.Parse(r.Untrusted.Body, wire.MaxJSONDepth)
	if err == nil && r.Type == config.ProfileText {
		return profile.TextOf(v)
	}
	if err == nil && r.Type == file.ID {
		return mailbox.FileText(v)
	}
	return string(r.Untrusted.Body)
}

// Damaged replaces stored content that cannot be decrypted. It is shown unquoted.
const Damaged = "(damaged: cannot be decrypted)"

// PrunedResult says how many messages were removed.
type PrunedResult struct {
	Removed int64 `json:"removed"`
}

func (r PrunedResult) Render(p *Page) { p.Line("removed %s", Count(int(r.Removed), "message")) }

func (r MessageResult) Render(p *Page) {
	p.IDRow(r.PostID, r.MessageID)
	if r.WrittenBy != nil && r.WrittenBy.Agent != nil {
		p.Row("from", r.WrittenBy.name)
	} else {
		p.Row("from", p.PeerFull(r.From, r.PeerName))
	}
	if r.WrittenBy != nil {
		p.Row("written by", r.WrittenBy.Note())
	}
	if r.Room != "" {
		p.Row("room", termtext.Line(r.Room))
		p.Row("post", r.PostID)
	}
	p.Row("type", termtext.Line(r.Type))
	if id := r.Untrusted.ThreadID; id != nil && r.Room == "" {
		p.Row("thread", termtext.Line(*id))
	}
	if r.InReplyTo != nil {
		p.Row("answers", *r.InReplyTo)
	}
	p.Row("written", p.Time(r.WrittenAt))
	p.Row("signed", p.Time(r.SentAt))
	p.Row("received", p.Time(r.ReceivedAt))
	r.Deadline.Row(p)
	if warning := r.times().AgeWarning(p.Now()); warning != "" && p.Automatic {
		p.Row("note", warning)
	}
	if r.Type == file.ID {
		p.Row("to save it", "ace file save "+p.PostOrMessageID(r.PostID, r.MessageID))
	}
	p.Line("")
	for line := range strings.Lines(termtext.Text(r.Preview())) {
		p.Line("  %s", strings.TrimSuffix(line, "\n")) // no line of the body can pass for one of ours
	}
}

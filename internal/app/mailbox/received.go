package mailbox

import "github.com/ace-toolkit/ace/core"

// unnamedAgent is the stored recipient of an answer to the owner, or to an agent without a name.
const unnamedAgent = "-"

// Received converts a message that is not outgoing.
func (m Message) Received() core.Message {
	return core.Message{
		MessageID: m.MessageID, From: m.Peer.ID, PeerName: m.Peer.Petname, Type: m.Type, ThreadID: m.ThreadID, InReplyTo: m.InReplyTo,
		Body: m.Body, SentAt: m.SentAt, ReceivedAt: m.At, Handled: m.Handled, Damaged: m.Damaged,
		FromAgent: m.FromAgent, Writer: m.Writer, RoomID: m.Room.ID, Room: m.Room.Name, PostID: m.PostID,
		WrittenAt: m.WrittenAt, ValidUntil: m.ValidUntil,
	}
}

// OfWithheld converts a message in the quarantine. now is [core.Endpoint.DeadlineClock].
func OfWithheld(w core.Withheld, from Peer, now int64) Message {
	return Message{
		Peer:       from,
		Type:       w.Type,
		ThreadID:   w.ThreadID,
		Body:       w.Body,
		Damaged:    w.Damaged,
		At:         w.ReceivedAt,
		WrittenAt:  w.WrittenAt,
		ValidUntil: w.ValidUntil,
		Expired:    w.IsExpired(now),
	}
}

// RecipientName returns the name of the room, the peer or the own agent that an outgoing message is for.
func (m Message) RecipientName() string {
	if m.toAgent != "" && m.toAgent != unnamedAgent {
		return "+" + m.toAgent
	}
	return m.With().Name()
}

// AuthorName returns the name of whoever wrote a message.
func (m Message) AuthorName() string {
	switch {
	case m.FromAgent != "":
		return "+" + m.FromAgent
	case m.Writer.Program:
		return m.Writer.String()
	case m.Peer.Own || m.Outgoing:
		return "you"
	}
	return m.Peer.Name()
}

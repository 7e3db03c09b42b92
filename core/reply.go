package core

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// NewQuestion returns a text message in a new thread. The [Message.InReplyTo] of its
// answers is the ID that [Endpoint.Enqueue] gives it. Each call chooses another thread, so
// keep the result if you repeat it with a RequestID.
func NewQuestion(to string, body wire.Value) OutMessage {
	return OutMessage{To: to, ThreadID: threadid.NewQuestion(""), Body: body}
}

// Reply returns a text message that answers m. It continues m's thread, or else starts a
// thread that names m.
func (m Message) Reply(body wire.Value) OutMessage {
	return OutMessage{To: m.From, ThreadID: threadid.ForReply(m.MessageID, m.ThreadID), Body: body}
}

// linkedMessageOf is messageOf with the room of s and the message that it answers.
func linkedMessageOf(tx *store.Tx, s store.Message, name string) (Message, error) {
	m, malformed := messageOf(s, name)
	place, err := tx.PlaceOf(s.Peer, s.MessageID, s.ThreadID, store.FromPeer)
	m.InReplyTo, m.RoomID, m.Room = place.InReplyTo, place.RoomID, place.Room
	m.FromAgent, m.Writer, m.PostID = place.FromAgent, place.Writer, place.PostID
	if err == nil && place.RoomID != "" {
		m.PeerName, err = tx.NameIn(place.RoomID, s.Peer)
	}
	return m, cmp.Or(malformed, err)
}

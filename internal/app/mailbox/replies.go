package mailbox

import "github.com/ace-toolkit/ace/core/store"

func (m Message) side() store.Side {
	if m.Outgoing {
		return store.FromSelf
	}
	return store.FromPeer
}

func (m *Message) readPlace(tx *store.Tx) error {
	place, err := tx.PlaceOf(m.Peer.ID, m.MessageID, m.ThreadID, m.side())
	m.InReplyTo, m.Room, m.PostID = place.InReplyTo, Room{place.RoomID, place.Room}, place.PostID
	m.FromAgent, m.toAgent, m.Writer = place.FromAgent, place.ToAgent, place.Writer
	return err
}

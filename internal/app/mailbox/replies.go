package mailbox

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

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

// Placed sets Room and InReplyTo for a stored message that was not read from the mailbox.
// The author of a post gets its name in that room.
func (b *Mailbox) Placed(ctx context.Context, m Message) (Message, error) {
	_, generated := threadid.Parse(m.ThreadID)
	_, claimsPost := threadid.ParsePost(m.ThreadID)
	if !generated && !claimsPost || m.InReplyTo != "" && generated || m.IsPost() {
		return m, nil
	}
	err := b.store.View(ctx, func(tx *store.Tx) (err error) {
		if err = m.readPlace(tx); err == nil && m.IsPost() {
			m.Peer, err = readMember(tx, m.Room.ID, m.Peer.ID)
		}
		return err
	})
	return m, err
}

// InReplyTo returns m.InReplyTo, also for a message that was not read from the mailbox.
func (b *Mailbox) InReplyTo(ctx context.Context, m Message) (string, error) {
	m, err := b.Placed(ctx, m)
	return m.InReplyTo, err
}

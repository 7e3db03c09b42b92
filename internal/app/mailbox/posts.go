package mailbox

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
)

// Room is the room of a post. It is zero for another message.
type Room struct{ ID, Name string }

// Peer returns what stands for the room where a peer is expected.
func (r Room) Peer() Peer { return Peer{ID: roomPrefix + r.ID, Petname: r.Name} }

const roomPrefix = "room/"

// RoomID returns the ID of the room that k is the conversation of, or "".
func (k Key) RoomID() string { return store.Mail{Peer: k.Peer}.RoomID() }

// IsPost reports whether m was written to a room.
func (m Message) IsPost() bool { return m.Room.ID != "" }

// With returns the other side of m's conversation: its room, or else its peer.
func (m Message) With() Peer {
	if m.IsPost() {
		return m.Room.Peer()
	}
	return m.Peer
}

// MemberNames is [Mailbox.PeerNames] inside a room. roomID may be "".
func (b *Mailbox) MemberNames(ctx context.Context, roomID, aceID string) (p Peer, err error) {
	err = b.store.View(ctx, func(tx *store.Tx) error {
		p, err = readMember(tx, roomID, aceID)
		return err
	})
	return p, err
}

// readMember is readPeer inside a room. roomID may be "".
func readMember(tx *store.Tx, roomID, id string) (Peer, error) {
	p, err := readPeer(tx, id)
	if err == nil && roomID != "" {
		p.Petname, err = tx.NameIn(roomID, id)
	}
	return p, err
}

// PostID returns the ID of the post that a message from or to a peer is or delivers. It returns ""
// for another message, and if the store cannot be read.
func (b *Mailbox) PostID(ctx context.Context, peer, messageID string) (id string) {
	_ = b.store.View(ctx, func(tx *store.Tx) (err error) {
		id, err = tx.PostIDOf(peer, messageID)
		return err
	})
	return id
}

// Copy is the state of an outgoing post for one member.
type Copy struct {
	To               Peer
	MessageID, State string
}

// Delivered returns how many members have received an outgoing post.
func (m Message) Delivered() (n int) {
	for _, c := range m.Copies {
		if c.State == core.StateDelivered {
			n++
		}
	}
	return n
}

// readDelivery gives an own post its copies and its state.
func (b *Mailbox) readDelivery(tx *store.Tx, m *Message) error {
	now := b.now()
	post, _, err := tx.PostOfCopy(m.MessageID)
	if err != nil {
		return err
	}
	copies, err := tx.PostDeliveries(post)
	if err != nil || len(copies) == 0 {
		return err
	}
	for i := range copies {
		copies[i] = delivery.AsOf(copies[i], now)
		c := Copy{MessageID: copies[i].MessageID, State: core.OutgoingState(copies[i])}
		if c.To, err = readMember(tx, m.Room.ID, copies[i].Peer); err != nil {
			return err
		}
		m.Copies = append(m.Copies, c)
	}

	least := delivery.PostProgress(copies)
	lead := copies[least]
	m.ApprovalOverdue = isApprovalOverdue(lead, now)
	if cause := b.explain(tx, lead); cause != "" {
		m.Cause = m.Copies[least].To.Name() + ": " + cause
	}
	m.State, m.SettledAt, m.RemoteCode, m.LastError, m.Reason = core.OutgoingState(lead), lead.SettledAt, lead.RemoteCode, lead.LastError, lead.Reason
	return nil
}

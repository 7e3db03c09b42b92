// Package mailbox presents the messages in an endpoint's store as conversations
// in folders. It lists, searches and files them, and keeps drafts.
//
// Every front end reads stored mail as a [Message]. [Mailbox.Search] runs a [Query], and
// [Mailbox.Find] resolves a typed ID.
//
// It never uses the network and never changes delivery or handler state. Bodies
// and thread IDs come from peers; callers sanitise them for display.
package mailbox

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// Mailbox is a view of one store. It is safe for concurrent use.
type Mailbox struct {
	// DeadlineClock decides whether a received message has expired. [New] sets it to its clock.
	DeadlineClock func() int64

	store   *store.Store
	now     func() int64
	causeOf func(*store.Tx, store.OutboxEntry) (access.Cause, error) // may be nil
}

// New returns the mailbox of a store. The clock returns Unix seconds.
func New(s *store.Store, clock func() int64) *Mailbox {
	return &Mailbox{DeadlineClock: clock, store: s, now: clock}
}

// WithCauses makes the mailbox fill in [Message.Cause], and returns it.
func (b *Mailbox) WithCauses(causeOf func(*store.Tx, store.OutboxEntry) (access.Cause, error)) *Mailbox {
	b.causeOf = causeOf
	return b
}

// explain returns the cause of an entry in words, or "".
func (b *Mailbox) explain(tx *store.Tx, entry store.OutboxEntry) string {
	if b.causeOf == nil || entry.State == store.PendingApproval {
		return ""
	}
	cause, _ := b.causeOf(tx, entry) // a damaged record of the peer must not hide its mail
	return cause.Summary
}

// Counts returns the totals for a status bar. Its cost depends on the number of
// pending and quarantined messages, not on the size of the folders.
func (b *Mailbox) Counts(ctx context.Context) (c Counts, err error) {
	now := b.now()
	err = b.store.View(ctx, func(tx *store.Tx) (err error) {
		for folder, count := range map[Folder]*FolderCount{Inbox: &c.Inbox, Archive: &c.Archive, Trash: &c.Trash} {
			if count.Messages, count.Unseen, err = tx.CountFolder(string(folder)); err != nil {
				return err
			}
		}
		if c.Outbox, c.Approvals, err = tx.CountOutgoing(now); err != nil {
			return err
		}
		if c.ExpiredHolds, err = countExpiredHolds(tx, now); err != nil {
			return err
		}
		if c.Quarantine, err = tx.CountQuarantined(); err != nil {
			return err
		}
		requests, err := tx.RequestHeads(now - wire.ContactRequestTTLSeconds)
		c.Requests = len(requests)
		return err
	})
	return c, err
}

// PeerNames returns the names that the store has for an ACE ID.
func (b *Mailbox) PeerNames(ctx context.Context, aceID string) (p Peer, err error) {
	err = b.store.View(ctx, func(tx *store.Tx) error {
		p, err = readPeer(tx, aceID)
		return err
	})
	return p, err
}

// PeerWithHandle returns the ACE ID that is pinned for a handle address, or "".
func (b *Mailbox) PeerWithHandle(ctx context.Context, address string) (id string, err error) {
	name, host, _ := strings.Cut(strings.TrimPrefix(address, "@"), "@")
	err = b.store.View(ctx, func(tx *store.Tx) error {
		if id, err = tx.HandlePin("https://"+host, name); id == "" && err == nil {
			id, err = tx.HandlePin("http://"+host, name) // a development relay
		}
		return err
	})
	return id, err
}

// readPeer uses only a pinned handle. The handle in a card is the peer's own claim
// until its home relay has confirmed it (04#card-record).
func readPeer(tx *store.Tx, id string) (p Peer, err error) {
	p.ID = id
	if p.Petname, err = tx.Name(id); err != nil {
		return p, err
	}
	home, handle, err := tx.AnyPinnedHandle(id)
	if handle != "" {
		_, host, _ := strings.Cut(home, "://")
		p.Handle = descriptor.HandleAddress{Name: handle, Host: host}.String()
	}
	return p, err
}

// read decrypts the message of an index row and appends it to list if it matches.
func (b *Mailbox) read(tx *store.Tx, list []Message, row store.Mail, match matcher) (_ []Message, err error) {
	m := Message{
		Position: Position(row.Position), Peer: Peer{ID: row.Peer}, Outgoing: row.Outgoing(), Type: row.Type, ThreadID: row.ThreadID,
		At: row.At, Folder: Folder(row.Folder), TrashedAt: row.TrashedAt, Unseen: !row.Outgoing() && !row.Seen, Room: Room{ID: row.RoomID()},
	}
	if !match.header(m) {
		return list, nil
	}
	if m.Outgoing {
		err = b.readOutgoing(tx, &m, row)
	} else {
		err = m.readReceived(tx, row)
		m.Expired = m.ValidUntil != 0 && b.DeadlineClock() >= m.ValidUntil
	}
	if m.merged = m.ThreadID != row.ThreadID; err != nil || !match.message(m) {
		return list, err
	}
	if m.Outgoing && m.IsPost() {
		err = b.readDelivery(tx, &m)
	}
	if err != nil || !match.state(m) {
		return list, err
	}
	if err := m.readPlace(tx); err != nil || !match.agent(m) {
		return list, err
	}
	if !m.Outgoing && !m.Handled {
		handling, err := tx.Handling(m.Peer.ID, m.MessageID)
		if err != nil {
			return list, err
		}
		m.HandlerError = handling.LastError
	}
	m.Peer, err = readMember(tx, m.Room.ID, m.Peer.ID)
	m.Peer.Own = m.toAgent != ""
	return append(list, m), err
}

// readAll returns the messages of the rows that match.
func (b *Mailbox) readAll(tx *store.Tx, rows []store.Mail, match matcher) (list []Message, err error) {
	for _, row := range rows {
		if list, err = b.read(tx, list, row, match); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (m *Message) readReceived(tx *store.Tx, row store.Mail) error {
	stored, err := tx.ReceivedMail(row)
	if err != nil {
		return err
	}
	m.MessageID, m.State, m.SentAt, m.Handled = stored.MessageID, core.StateReceived, stored.SentAt, stored.Handled
	m.Peer.ID, m.ThreadID = stored.Peer, stored.ThreadID
	m.Arrival = Arrival(row.Arrival())
	m.WrittenAt = stored.TimeOfWriting()
	m.ValidUntil = stored.ValidUntil
	body, malformed := wire.Parse(stored.Body, wire.MaxJSONDepth)
	m.Body, m.Damaged = body, stored.Damaged != nil || malformed != nil
	return nil
}

func (b *Mailbox) readOutgoing(tx *store.Tx, m *Message, row store.Mail) error {
	entry, err := tx.OutgoingMail(row)
	if err != nil {
		return err
	}
	entry = delivery.AsOf(entry, b.now())
	if !m.IsPost() {
		m.Cause = b.explain(tx, entry)
	}
	m.MessageID, m.State, m.SettledAt = entry.MessageID, core.OutgoingState(entry), entry.SettledAt
	m.ThreadID, m.RemoteCode, m.LastError, m.Reason = entry.ThreadID, entry.RemoteCode, entry.LastError, entry.Reason
	m.WrittenAt = entry.TimeOfWriting()
	m.ValidUntil = entry.ValidUntil
	m.ApprovalOverdue = isApprovalOverdue(entry, b.now())
	content, malformed := wire.Parse(entry.Content, wire.MaxJSONDepth)
	m.Body, _ = content.Get("body")
	m.Damaged = entry.Damaged != nil || malformed != nil
	return nil
}

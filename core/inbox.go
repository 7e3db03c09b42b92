package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/shortid"
)

// Message is a received message. From is the sender's verified ACE ID, and
// PeerName its petname, if any. SentAt is by the sender's clock.
type Message struct {
	MessageID  string
	From       string
	PeerName   string
	FromAgent  string // the name of the own agent that wrote it, or ""
	Type       string
	ThreadID   string
	InReplyTo  string     // the outgoing message that this one answers, or ""; see [Message.Reply]
	Body       wire.Value // untrusted content; null if Damaged
	SentAt     int64
	ReceivedAt int64
	Handled    bool // set locally by [Endpoint.MarkHandled]
	Damaged    bool // the stored body cannot be decrypted
	// RoomID and Room are the ID and the local name of the room in which the message is a
	// post, or "". The InReplyTo of a post can also be another member's post.
	RoomID, Room string
	PostID       string // the ID that all members have for the post, or ""
	// Writer is the own token, agent or handler that wrote a message for an own agent.
	Writer store.Writer
	// WrittenAt is when the sender claims to have written the message. SentAt is the time of the
	// attempt that arrived, which can be days later. See Config.MessageTimes.
	WrittenAt int64
	// ValidUntil is the sender's deadline, or 0. Do not act on the message once
	// [Endpoint.DeadlineClock] has reached it.
	ValidUntil int64
}

// InboxFilter selects received messages. A zero field matches every message.
// From is an ACE ID, or "room/" and a room's ID for the posts of that room.
type InboxFilter struct {
	From, Type, ThreadID string
	Unhandled            bool
	Since                int64 // only messages received at or after this time
	Limit                int   // return only this many of the newest messages; 0 means all
}

// Inbox returns the stored messages that match f, oldest first, including
// damaged ones. It does not contact the relay or mark messages as handled.
func (e *Endpoint) Inbox(ctx context.Context, f InboxFilter) (list []Message, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		stored, err := tx.Messages(store.MessageFilter{
			Peer: f.From, Type: f.Type, ThreadID: f.ThreadID, Unhandled: f.Unhandled, Since: f.Since, Limit: f.Limit,
		})
		if err != nil {
			return err
		}
		names, err := tx.Names()
		if err != nil {
			return err
		}
		for _, s := range stored {
			m, err := linkedMessageOf(tx, s, names[s.Peer])
			if err != nil {
				return err
			}
			list = append(list, m)
		}
		return nil
	})
	return list, err
}

// NextMessage returns the oldest undamaged message that matches f, and reports
// whether there is one. It does not wait, and it ignores f.Limit.
// It suits polling: it reads a few indexed rows and does not block writers.
func (e *Endpoint) NextMessage(ctx context.Context, f InboxFilter) (m Message, ok bool, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		var found store.Message
		found, ok, err = tx.FirstMessage(store.MessageFilter{
			Peer: f.From, Type: f.Type, ThreadID: f.ThreadID, Unhandled: f.Unhandled, Since: f.Since,
		})
		if err != nil || !ok {
			return err
		}
		name, err := tx.Name(found.Peer)
		if err != nil {
			return err
		}
		m, err = linkedMessageOf(tx, found, name)
		return err
	})
	return m, ok, err
}

func messageOf(s store.Message, name string) (Message, error) {
	m := Message{
		MessageID: s.MessageID, From: s.Peer, PeerName: name, Type: s.Type, ThreadID: s.ThreadID,
		SentAt: s.SentAt, ReceivedAt: s.ReceivedAt, Handled: s.Handled, Damaged: s.Damaged != nil,
		WrittenAt: s.TimeOfWriting(), ValidUntil: s.ValidUntil,
	}
	if m.Damaged {
		return m, nil
	}
	body, err := wire.Parse(s.Body, wire.MaxJSONDepth)
	m.Body = body
	return m, fault.Wrapf(fault.StorageFailed, err, "message %s", s.MessageID)
}

// Message returns a received message by its ID or a unique prefix of at least 8
// characters. Two senders may choose the same ID, so from selects the sender; ""
// matches any.
//
// Codes: invalid_argument if no message or more than one matches, storage_failed
// if the message is damaged.
func (e *Endpoint) Message(ctx context.Context, id, from string) (m Message, err error) {
	m, damaged, err := e.find(ctx, id, from)
	if err == nil {
		err = damaged
	}
	return m, err
}

// FindMessage is like [Endpoint.Message] but returns a damaged message without
// an error. Use it when the body is not needed.
//
// Code: invalid_argument.
func (e *Endpoint) FindMessage(ctx context.Context, id, from string) (Message, error) {
	m, _, err := e.find(ctx, id, from)
	return m, err
}

func (e *Endpoint) find(ctx context.Context, id, from string) (m Message, damaged, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		lookup := func(prefix string) ([]store.Message, error) { return tx.MessagesWithPrefix(prefix, from, 2) }
		identify := func(m store.Message) (id, sender string) { return m.MessageID, m.Peer }
		found, err := shortid.Resolve(id, lookup, identify)
		if err != nil {
			return err
		}

		name, err := tx.Name(found.Peer)
		if err != nil {
			return err
		}

		damaged = found.Damaged
		m, err = linkedMessageOf(tx, found, name)
		return err
	})
	return m, damaged, err
}

// MarkHandled marks a received message as handled. The mark is local; the sender
// is not notified.
//
// Code: invalid_argument if the message is unknown.
func (e *Endpoint) MarkHandled(ctx context.Context, from, messageID string) error {
	now, err := e.now()
	if err != nil {
		return err
	}
	return e.store.Update(ctx, func(tx *store.Tx) error {
		found, err := tx.SetHandled(from, messageID, now)
		if err == nil && !found {
			err = fault.New(fault.InvalidArgument, "no message %.80q in the inbox", messageID)
		}
		return err
	})
}

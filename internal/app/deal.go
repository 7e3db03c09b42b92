package app

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/mailbox"
)

// CommerceThread returns the commerce thread or task of a conversation, if it has one.
func (s *Session) CommerceThread(ctx context.Context, k mailbox.Key) (t core.Thread, ok bool, err error) {
	if k.ThreadID == "" {
		return t, false, nil
	}
	defer s.hold()()
	t, _, err = s.Endpoint().Thread(ctx, k.Peer, k.ThreadID)
	if errors.Is(err, fault.InvalidArgument) {
		return t, false, nil
	}
	return t, err == nil, err
}

// Deal is a snapshot of a commerce thread or task, from which a person writes the next
// message. The zero value is a thread that has not started.
type Deal struct {
	core.Thread
	// Last is the newest message of the history, or nil if it is not in the mailbox.
	Last *mailbox.Message
	// Bodies are those of the history's stored messages, newest first.
	Bodies []wire.Value

	references map[string]wire.Member // by message type
}

// Refer adds the reference that a message needed at the time of the snapshot
// (commerce#references). If the thread has moved on, sending the result fails with
// bad_reference or stale_version, so nobody accepts an offer that they have not seen.
func (d Deal) Refer(messageType string, body wire.Value) wire.Value {
	if r, ok := d.references[messageType]; ok {
		return body.With(r.Key, r.Value)
	}
	return body
}

// Deal returns a snapshot of a conversation's commerce thread or task. Code:
// invalid_argument if there is none.
func (s *Session) Deal(ctx context.Context, k mailbox.Key) (d Deal, err error) {
	defer s.hold()()
	// The references are read first, so they are never newer than the messages shown.
	d.references = map[string]wire.Member{}
	for _, messageType := range threadTypes() {
		member, err := s.Endpoint().ReferenceMember(ctx, k.Peer, k.ThreadID, messageType)
		if err != nil {
			return d, err
		}
		if member.Key != "" {
			d.references[messageType] = member
		}
	}
	var history []core.ThreadEntry
	if d.Thread, history, err = s.Endpoint().Thread(ctx, k.Peer, k.ThreadID); err != nil {
		return d, err
	}
	err = s.Search(ctx, mailbox.Query{Conversation: k, Filter: mailbox.Filter{Folder: mailbox.All}}, func(m mailbox.Message) error {
		i := slices.IndexFunc(history, func(e core.ThreadEntry) bool {
			return e.MessageID == m.MessageID && (e.From != k.Peer) == m.Outgoing
		})
		if i < 0 {
			return nil
		}
		if d.Bodies = append(d.Bodies, m.Body); i == len(history)-1 {
			d.Last = &m
		}
		return nil
	})
	return d, err
}

// Package mailboxtest writes messages directly into a store, without a relay or
// signatures, for tests and benchmarks.
package mailboxtest

import (
	"context"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// Peer returns the ACE ID of the made-up peer number n.
func Peer(n int) string { return "ace:sha256:" + strings.Repeat(fmt.Sprintf("%04x", n), 16) }

// Text is a text message to store.
type Text struct {
	Peer, ThreadID, Text  string
	At                    int64
	WrittenAt, ValidUntil int64 // of a received message; 0 for none
	Outgoing              bool  // stored as delivered
}

// Add stores t and returns its message ID.
func Add(tx *store.Tx, t Text) (string, error) {
	id, body := suite.NewMessageID(), profile.TextBody(t.Text)
	if !t.Outgoing {
		return id, tx.AddMessage(store.Message{
			MessageID: id, Peer: t.Peer, Type: profile.TextType, ThreadID: t.ThreadID,
			Body: body.Canonical(), SentAt: t.At, ReceivedAt: t.At,
			WrittenAt: t.WrittenAt, ValidUntil: t.ValidUntil,
		})
	}
	content := packet.Content{
		Type: profile.TextType, SchemaDigest: strings.Repeat("0", 64), ThreadID: t.ThreadID, Body: body,
		Prekey: make([]byte, wire.PrekeyBytes),
	}
	return id, tx.AddOutbox(store.OutboxEntry{
		MessageID: id, Peer: t.Peer, Type: profile.TextType, ThreadID: t.ThreadID, RequestID: id,
		Content: content.Value().Without("prekey").Canonical(), CreatedAt: t.At, State: store.Delivered, SettledAt: t.At,
	})
}

// Fill stores n messages in one transaction, one per second up to now. They form
// n/2 conversations with 50 peers: an outgoing message and its unread answer each.
func Fill(ctx context.Context, s *store.Store, n int, now int64) error {
	return s.Update(ctx, func(tx *store.Tx) error {
		for i := range n {
			_, err := Add(tx, Text{
				Peer: Peer(i / 2 % 50), ThreadID: fmt.Sprintf("job-%d", i/2), At: now - int64(n-1-i), Outgoing: i%2 == 0,
				Text: fmt.Sprintf("Report %06d: the build is ready for review.", i),
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

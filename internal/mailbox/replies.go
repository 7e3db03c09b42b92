package mailbox

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/threadid"
)

func (m Message) side() store.Side {
	if m.Outgoing {
		return store.FromSelf
	}
	return store.FromPeer
}

// InReplyTo returns m.InReplyTo, also for a message that was not read from the mailbox.
func (b *Mailbox) InReplyTo(ctx context.Context, m Message) (id string, err error) {
	if _, generated := threadid.Parse(m.ThreadID); !generated || m.InReplyTo != "" {
		return m.InReplyTo, nil
	}
	err = b.store.View(ctx, func(tx *store.Tx) error {
		id, err = tx.InReplyTo(m.Peer.ID, m.ThreadID, m.side())
		return err
	})
	return id, err
}

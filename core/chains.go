package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// longChain is the number of automatic replies from which a chain is reported.
const longChain = 10

// ReplyChain is an exchange in which an agent or a handler keeps answering one peer.
// If the peer answers automatically too, the two are in a loop. A chain ends when the
// owner writes to the peer or approves a message to it, or after a pause of an hour.
type ReplyChain struct {
	Peer              string
	PeerName          string
	Replies           int64
	StartedAt, LastAt int64
}

// ReplyChains returns the current chains of at least 10 replies, longest first. It
// counts the messages of every endpoint whose Policy.Sender is an agent or a handler.
func (e *Endpoint) ReplyChains(ctx context.Context) (chains []ReplyChain, err error) {
	now, err := e.now()
	if err != nil {
		return nil, err
	}
	err = e.store.View(ctx, func(tx *store.Tx) error {
		stored, err := tx.ReplyChains(longChain, now)
		for i := 0; err == nil && i < len(stored); i++ {
			c := ReplyChain{Peer: stored[i].Peer, Replies: stored[i].Replies, StartedAt: stored[i].StartedAt, LastAt: stored[i].LastAt}
			c.PeerName, err = tx.Name(c.Peer)
			chains = append(chains, c)
		}
		return err
	})
	return chains, err
}

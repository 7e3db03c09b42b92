package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/prekey"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// A peer deletes a prekey seven days after it last offered or published it (04#prekey,
// 04#peer-prekeys). A first attempt therefore uses only a prekey that the peer still offered
// within the last day. The packet then opens for six days, even if the sender never runs
// again.

const (
	youngSeconds = 86400
	// recheckSeconds is the time between lookups of a peer whose descriptor stays old.
	recheckSeconds = 3600
)

// isYoung reports whether a first attempt may encrypt to the prekey held from a peer.
func isYoung(held prekey.Held, p peers.Peer, now int64) bool {
	return held.Usable(now, p.Pin.LastHash()) && now-held.Timestamp < youngSeconds
}

// needsYoungPrekey reports whether a first attempt should look up a peer whose descriptor is
// usable, because neither the descriptor nor the held prekey is young.
func (n *Node) needsYoungPrekey(ctx context.Context, peer peers.Peer, now int64) (bool, error) {
	descriptorIsYoung := now-peer.Agent.IssuedAt < youngSeconds
	if descriptorIsYoung || n.rechecks.IsRecent(peer.ID, now, recheckSeconds) || n.Linked(ctx, peer.ID) {
		return false, nil
	}

	var held prekey.Held
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		held, err = peers.LoadHeldPrekey(tx, peer.ID)
		return err
	})
	if err != nil {
		return false, err
	}
	return !isYoung(held, peer, now), nil
}

// withYoungPrekey returns the peer of a first attempt, after a lookup if it needs one. If no
// relay responds within [SlowRelay], the attempt uses the cached descriptor.
func (n *Node) withYoungPrekey(ctx context.Context, peer peers.Peer, now int64) (peers.Peer, error) {
	needsLookup, err := n.needsYoungPrekey(ctx, peer, now)
	if err != nil {
		return peer, err
	}
	if !needsLookup {
		return peer, nil
	}

	lookupCtx, cancel := progress.WithTimeout(ctx, SlowRelay)
	defer cancel()
	refreshed, err := n.peers.Refresh(lookupCtx, peer, now)
	if err != nil {
		return n.stillUsable(ctx, peer.ID, now)
	}

	n.rechecks.Add(peer.ID, now)
	return refreshed, nil
}

package delivery

import (
	"context"
	"sync"

	"github.com/ace-toolkit/ace/core/prekey"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/base/lru"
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
	maxRechecks    = 4096
)

// isYoung reports whether a first attempt may encrypt to the prekey held from a peer.
func isYoung(held prekey.Held, p peer, now int64) bool {
	return held.Usable(now, p.pin.LastHash()) && now-held.Timestamp < youngSeconds
}

// needsYoungPrekey reports whether a first attempt should look up a peer whose descriptor is
// usable, because neither the descriptor nor the held prekey is young.
func (n *Node) needsYoungPrekey(ctx context.Context, p peer, now int64) (bool, error) {
	if now-p.agent.IssuedAt < youngSeconds || n.rechecks.isRecent(p.id, now, recheckSeconds) || n.Linked(ctx, p.id) {
		return false, nil
	}
	var held prekey.Held
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		held, err = loadHeld(tx, p.id)
		return err
	})
	return err == nil && !isYoung(held, p, now), err
}

// withYoungPrekey returns the peer of a first attempt, after a lookup if it needs one. If no
// relay responds soon, the cached descriptor serves.
func (n *Node) withYoungPrekey(ctx context.Context, p peer, now int64) (peer, error) {
	if needed, err := n.needsYoungPrekey(ctx, p, now); !needed {
		return p, err
	}
	limited, cancel := progress.WithTimeout(ctx, SlowRelay)
	defer cancel()
	refreshed, err := n.refreshed(limited, p, now)
	if err != nil {
		return n.stillUsable(ctx, p.id, now)
	}
	n.rechecks.add(p.id, now)
	return refreshed, nil
}

// lookupTimes remembers when this process last looked up each peer.
type lookupTimes struct {
	mu sync.Mutex
	at lru.Cache[string, int64]
}

func (r *lookupTimes) isRecent(peer string, now, seconds int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.at.Get(peer)
	return ok && at <= now && now-at < seconds
}

func (r *lookupTimes) remove(peer string) { r.add(peer, 0) }

func (r *lookupTimes) add(peer string, now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.at.Limit = maxRechecks
	r.at.Put(peer, now)
}

package peers

import (
	"sync"

	"github.com/ace-toolkit/ace/internal/base/lru"
)

// maxLookupTimes limits the peers that a LookupTimes remembers.
const maxLookupTimes = 4096

// LookupTimes remembers when this process last looked up each peer.
type LookupTimes struct {
	mu sync.Mutex
	at lru.Cache[string, int64]
}

// IsRecent reports whether the peer was looked up within the given number of seconds.
func (r *LookupTimes) IsRecent(peer string, now, seconds int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.at.Get(peer)
	return ok && at <= now && now-at < seconds
}

// Add records a lookup of the peer.
func (r *LookupTimes) Add(peer string, now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.at.Limit = maxLookupTimes
	r.at.Put(peer, now)
}

// WasUnknown reports whether a lookup within the given number of seconds found no descriptor
// for the peer.
func (d *Directory) WasUnknown(id string, now, seconds int64) bool {
	return d.unknown.IsRecent(id, now, seconds)
}

// ForgetUnknown resets [Directory.WasUnknown] for a peer that has returned.
func (d *Directory) ForgetUnknown(id string) { d.unknown.Add(id, 0) }

package relaysvc

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// banPoll is the interval at which an instance reads the bans of a shared store.
const banPoll = 2 * time.Second

// banRetry is the Retry-After of a banned client, in seconds. A ban is rate_limited
// and not not_permitted, so that senders keep their messages until it is lifted.
const banRetry = 300

// bans is this process's copy of the banned networks.
type bans struct {
	set atomic.Pointer[networkSet] // nil if there are none

	mu    sync.Mutex // held while loading, so that an older list never replaces a newer one
	stale bool       // the last load failed; guarded by mu
}

// networkSet finds an address with one lookup per distinct prefix length.
type networkSet struct {
	networks map[netip.Prefix]bool
	lengths  []int
}

// newNetworkSet returns nil for an empty list.
func newNetworkSet(entries []relaydb.AccessEntry) *networkSet {
	if len(entries) == 0 {
		return nil
	}
	set := &networkSet{networks: make(map[netip.Prefix]bool, len(entries))}
	for _, e := range entries {
		if p, err := netip.ParsePrefix(e.Value); err == nil {
			set.networks[p] = true
			if !slices.Contains(set.lengths, p.Bits()) {
				set.lengths = append(set.lengths, p.Bits())
			}
		}
	}
	return set
}

func (s *networkSet) contains(addr netip.Addr) bool {
	return s != nil && slices.ContainsFunc(s.lengths, func(bits int) bool {
		p, err := addr.Prefix(bits)
		return err == nil && s.networks[p]
	})
}

// check refuses a banned address. Code: rate_limited.
func (b *bans) check(addr netip.Addr) error {
	if !b.set.Load().contains(addr) {
		return nil
	}
	return &fault.Error{Code: relayapi.RateLimited, Msg: relayapi.MessageBanned, RetryAfter: banRetry}
}

// checkBan refuses a request from a banned network. Health checks are exempt, so
// that a ban cannot make a load balancer drop the relay.
func (s *Server) checkBan(r *http.Request) error {
	if s.bans.set.Load() == nil {
		return nil
	}
	err := s.bans.check(s.clientAddress(r))
	if err != nil && operations[r.Method+" "+s.routePath(r)] != nil {
		return nil
	}
	return err
}

// loadBans reads the bans from the store and ends the streams that they cover. After
// a failure, the previous bans stay in force.
func (s *Server) loadBans(ctx context.Context) error {
	s.bans.mu.Lock()
	defer s.bans.mu.Unlock()
	entries, err := s.db.Access(ctx, relaydb.Banned)
	if err != nil && !s.bans.stale && ctx.Err() == nil {
		s.log.Warn("cannot read the banned networks; keeping the current ones", "error", err)
	}
	s.bans.stale = err != nil
	if err != nil {
		return err
	}
	set := newNetworkSet(entries)
	s.bans.set.Store(set)
	if set != nil {
		s.hub.cutNetworks(set)
	}
	return nil
}

// followBans applies other instances' changes, and retries a failed load, until ctx
// is cancelled.
func (s *Server) followBans(ctx context.Context) {
	ticker := time.NewTicker(banPoll)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		s.bans.mu.Lock()
		due := s.bans.stale || s.cluster != nil
		s.bans.mu.Unlock()
		if due {
			_ = s.loadBans(ctx) // it has been logged
		}
	}
}

// cutNetworks ends the streams of clients in the given networks.
func (h *hub) cutNetworks(set *networkSet) {
	var banned []*stream
	h.mu.Lock()
	for _, t := range h.topics {
		for st := range t.streams {
			if set.contains(st.client) {
				banned = append(banned, st)
			}
		}
	}
	h.mu.Unlock()
	for _, st := range banned {
		st.end()
	}
}

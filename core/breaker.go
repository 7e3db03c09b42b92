package core

import (
	"cmp"
	"slices"
	"sync"
)

const (
	// slowSeconds is how long a request may take before its route's circuit opens.
	slowSeconds = 10
	// maxOpenRoutes limits the open circuits that are remembered.
	maxOpenRoutes = 4096
)

// breaker is the circuit breaker for routes, which are peers' relay lists. Outbox passes
// share it. A route whose last request was slow goes last and gets one probe per pass. A
// quick probe closes the circuit.
type breaker struct {
	clock     func() int64
	maxProbes int // per pass, and in flight

	mu       sync.Mutex
	trips    int64
	open     map[string]int64   // by route, the value of trips when it last opened
	inFlight map[string]request // by peer
}

// request is the work in flight for one peer.
type request struct {
	route string
	since int64 // when it last made progress
}

func newBreaker(clock func() int64, maxProbes int) *breaker {
	return &breaker{clock: clock, maxProbes: maxProbes, open: map[string]int64{}, inFlight: map[string]request{}}
}

// sort orders peers round-robin across routes. Open routes go last, starting with the
// one that was probed longest ago.
func (b *breaker) sort(peers []string, route map[string]string) {
	count, rank := map[string]int{}, map[string]int{}
	for _, peer := range peers {
		count[route[peer]]++
		rank[peer] = count[route[peer]]
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	slices.SortStableFunc(peers, func(x, y string) int {
		return cmp.Or(cmp.Compare(b.open[route[x]], b.open[route[y]]), cmp.Compare(rank[x], rank[y]))
	})
}

// acquire reports whether a pass may send to a peer now. If so, the pass must call
// release. probed holds the open routes that the pass has tried, and is guarded by mu.
func (b *breaker) acquire(peer, route string, probed map[string]bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now, open, shared, probes := b.clock(), b.open[route] != 0, false, 0
	for other, r := range b.inFlight {
		if other == peer {
			return false
		}
		if r.route == route {
			shared, open = true, open || now-r.since >= slowSeconds
		}
		if b.open[r.route] != 0 {
			probes++
		}
	}
	if open {
		if shared || probed[route] || max(probes, len(probed)) >= b.maxProbes {
			return false
		}
		probed[route] = true
	}
	b.inFlight[peer] = request{route, now}
	return true
}

// observe records that a request to an acquired peer has ended, and reports whether it
// was slow.
func (b *breaker) observe(peer string, probed map[string]bool) (slow bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r, now := b.inFlight[peer], b.clock()
	b.inFlight[peer] = request{r.route, now}
	if now-r.since < slowSeconds {
		delete(b.open, r.route)
		return false
	}
	if len(b.open) >= maxOpenRoutes {
		clear(b.open)
	}
	b.trips++
	b.open[r.route], probed[r.route] = b.trips, true
	return true
}

func (b *breaker) release(peer string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.inFlight, peer)
}

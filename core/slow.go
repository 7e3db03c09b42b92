package core

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// slowSeconds is how long an attempt may take before its route counts as slow.
	slowSeconds = 10
	// maxSlowRoutes bounds the routes that are remembered.
	maxSlowRoutes = 4096
)

// slowRoutes are the routes to peers by which it took long the last time, or does
// now, as by a relay that is connected to and says nothing. A pass serves few peers
// at a time, and some that wait for such relays would keep all others from theirs:
// however many there are, few of them are waited for at a time, and behind the
// others. Passes may overlap.
type slowRoutes struct {
	clock func() int64
	most  int // how many slow ones are waited for at a time, and tried in a pass

	mu       sync.Mutex
	turn     int64               // guarded by mu, as what follows
	served   map[string]int64    // turn of the last time that was slow, by route
	underWay map[string]underWay // by peer
}

// underWay is what is being done for a peer.
type underWay struct {
	route string
	since int64
}

func newSlowRoutes(clock func() int64, most int) *slowRoutes {
	return &slowRoutes{clock: clock, most: most, served: map[string]int64{}, underWay: map[string]underWay{}}
}

// sort puts peers with slow routes behind the others, the one first that has waited
// longest, and of each route its first peer before the second one of any: many peers
// behind one relay keep nobody from another one.
func (s *slowRoutes) sort(peers []string, route map[string]string) {
	among, place := map[string]int{}, map[string]int{}
	for _, peer := range peers {
		among[route[peer]]++
		place[peer] = among[route[peer]]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.SortStableFunc(peers, func(a, b string) int {
		return cmp.Or(cmp.Compare(s.served[route[a]], s.served[route[b]]), cmp.Compare(place[a], place[b]))
	})
}

// begin reports whether a pass, which has tried some slow routes, is to serve a peer
// now, and takes down that it does. Two passes serve nobody at once. By a slow route
// a pass serves one peer, while nobody else is served by it, and few wait for others.
func (s *slowRoutes) begin(peer, route string, tried map[string]bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, under := s.underWay[peer]; under {
		return false
	}
	if s.isSlow(route) {
		if tried[route] || len(tried) >= s.most || s.waiting(route) {
			return false
		}
		tried[route] = true
	}
	s.underWay[peer] = underWay{route: route, since: s.clock()}
	return true
}

// isSlow reports whether it took long by a route the last time, or does now.
func (s *slowRoutes) isSlow(route string) bool {
	if s.served[route] != 0 {
		return true
	}
	for _, u := range s.underWay {
		if u.route == route && s.clock()-u.since >= slowSeconds {
			return true
		}
	}
	return false
}

// waiting reports whether somebody waits for a slow route, or enough do for others.
func (s *slowRoutes) waiting(route string) bool {
	slow := 0
	for _, u := range s.underWay {
		if u.route == route {
			return true
		}
		if s.served[u.route] != 0 {
			slow++
		}
	}
	return slow >= s.most
}

// note remembers how it went by a route.
func (s *slowRoutes) note(route string, slow bool, tried map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slow {
		delete(s.served, route)
		return
	}
	if len(s.served) >= maxSlowRoutes {
		clear(s.served)
	}
	s.turn++
	s.served[route], tried[route] = s.turn, true
}

func (s *slowRoutes) end(peer string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.underWay, peer)
}

// eachPeerInReach is eachPeer for what goes to a peer's relays, and reports whether
// that was slow. It leaves peers to a later pass that another one is at, or by whose
// slow route enough is being done, and wait returns how many: what is due to them
// stays due.
func (e *Endpoint) eachPeerInReach(ctx context.Context, peers []string, do func(ctx context.Context, peer string, step func()) (slow bool, err error)) (wait func() (left int, err error)) {
	routes := make(map[string]string, len(peers))
	for _, peer := range peers {
		routes[peer] = e.route(ctx, peer)
	}
	e.slow.sort(peers, routes)
	tried := map[string]bool{} // slow routes, once in a pass; guarded by e.slow
	var leaves atomic.Int64
	rest := e.eachPeer(ctx, peers, func(ctx context.Context, peer string, step func()) error {
		route := routes[peer]
		if !e.slow.begin(peer, route, tried) {
			leaves.Add(1)
			return nil
		}
		defer e.slow.end(peer)
		slow, err := do(ctx, peer, step)
		if ctx.Err() == nil {
			e.slow.note(route, slow, tried)
		}
		return err
	})
	return func() (int, error) {
		err := rest()
		return int(leaves.Load()), err
	}
}

// route is that of a peer. One that cannot be told now is that of nobody else.
func (e *Endpoint) route(ctx context.Context, peer string) string {
	route, err := e.node.Route(ctx, peer)
	if err != nil || route == "" {
		return peer
	}
	return route
}

// timed does something and reports whether that took long.
func (e *Endpoint) timed(do func()) (slow bool) {
	began := e.config.Clock()
	do()
	return e.config.Clock()-began >= slowSeconds
}

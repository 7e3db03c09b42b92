package relaysvc

import (
	"net/http"
	"net/netip"
	"sync"
)

// forwarded detects a proxy that is missing from the trusted proxies. All
// clients behind it would count as one client network (07#client-networks). The
// sign is an untrusted peer that forwards for two different clients. Anyone can
// fake that, so the only effect is a single warning.
type forwarded struct {
	mu     sync.Mutex
	warned bool       // mu guards this and the fields below
	peer   netip.Addr // last peer that sent X-Forwarded-For
	hop    string     // the value that it sent
}

// notice records the header of one request. It returns true once, when it
// detects a proxy.
func (f *forwarded) notice(peer netip.Addr, hop string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.warned {
		return false
	}
	f.warned = f.peer == peer && f.hop != hop
	f.peer, f.hop = peer, hop
	return f.warned
}

// watchForwarding warns of a proxy that is not trusted.
func (s *Server) watchForwarding(r *http.Request) {
	hop := r.Header.Get(headerForwarded)
	if hop == "" {
		return
	}
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || s.trusted(peer.Addr().Unmap()) {
		return
	}
	if s.forwarded.notice(peer.Addr(), hop) {
		s.log.Warn("an untrusted address forwards requests for several clients; if it is your proxy, add it to trusted_proxies")
	}
}

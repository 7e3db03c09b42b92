package mcp

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

const (
	// SessionHeader names the run of a client for which a hook asks: 32 hex digits, or
	// [LatestSession]. It is a header because earlier servers refuse an unknown argument.
	SessionHeader = "Ace-Session"
	// LatestSession stands for the session of the token that has begun last.
	LatestSession = "latest"

	// reconnectSeconds is how long a hook may take to repeat its request.
	reconnectSeconds = 10
	// maxHookSessions limits the sessions that are remembered for one token.
	maxHookSessions = 64
)

// hookSession is what the requests of its hooks show of one run of a client.
type hookSession struct {
	began, seen time.Time
	requests    int  // in flight
	working     bool // its hook has exited, and the client starts the next one later
}

// hookSessions infers which sessions of a token still run. The server cannot see their processes.
type hookSessions struct {
	started time.Time // sessions from before that have not been seen

	mu     sync.Mutex
	all    map[string]*hookSession
	latest string
}

func newHookSessions(now time.Time) *hookSessions {
	return &hookSessions{started: now, all: map[string]*hookSession{}}
}

// enter records the start of a request, and returns the ID of its session. That is "" if no hook
// of the token has named one.
func (h *hookSessions) enter(header string, now time.Time) (id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if id = h.latest; len(header) == 32 && strings.Trim(header, "0123456789abcdef") == "" {
		id = header
	}
	if h.all[id] == nil {
		if len(h.all) >= maxHookSessions { // the server limits the requests in flight
			maps.DeleteFunc(h.all, func(_ string, s *hookSession) bool { return s.requests == 0 })
		}
		h.all[id], h.latest = &hookSession{began: now}, id
	}
	h.all[id].requests++
	return id
}

// leave records the end of a request. working says that its hook exits now. It reports whether the
// token has no other sign of life than the next request of a waiting hook.
func (h *hookSessions) leave(id string, working bool, now time.Time) (allWait bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.all[id]
	s.requests, s.seen, s.working = s.requests-1, now, working
	for _, other := range h.all {
		if other.working && (other == s || other.runsFor(s, now)) {
			return false
		}
	}
	return true
}

// runsFor reports whether s counts as running for another session. One that works makes no requests,
// so it counts as replaced by a session that has begun since.
func (s *hookSession) runsFor(other *hookSession, now time.Time) bool {
	silent := now.Sub(s.seen)
	return s.requests > 0 || silent < reconnectSeconds*failpoint.Second() ||
		s.working && !other.began.After(s.seen) && silent < consumerIdleSeconds*failpoint.Second()
}

// others is which sessions run at one moment, for one of them.
type others struct {
	running, ended []string // sorted
	unseen         bool     // sessions that have made no request may still do so
}

func (h *hookSessions) othersOf(id string, now time.Time) (o others) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, other := range slices.Sorted(maps.Keys(h.all)) {
		if h.all[other].runsFor(h.all[id], now) {
			o.running = append(o.running, other)
		} else {
			o.ended = append(o.ended, other)
		}
	}
	o.unseen = now.Sub(h.started) < reconnectSeconds*failpoint.Second()
	return o
}

// runs reports whether a session runs. The session "" also stands for the token's event streams.
func (o others) runs(id string) bool {
	return slices.Contains(o.running, id) || (o.unseen || id == "") && !slices.Contains(o.ended, id)
}

func (o others) equal(p others) bool { return o.unseen == p.unseen && slices.Equal(o.ended, p.ended) }

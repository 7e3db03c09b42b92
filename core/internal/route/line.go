package route

import (
	"context"
	"sync"
	"time"
)

const (
	// targetTime is how long the bytes in flight should take to leave.
	targetTime = 4 * time.Second
	// smallRequest is the size up to which a request never waits, so that texts and
	// receipts pass files.
	smallRequest = 64 << 10
	maxWindow    = 32 << 20
	// minRelays is the number of relays that may have a large request whatever the window
	// is, because a slow relay looks like a slow line.
	minRelays = 3
)

// line limits the bytes in flight to what the machine's uplink has recently carried in
// targetTime.
type line struct {
	mu       sync.Mutex
	window   int
	inFlight int
	byRelay  map[string]int // large requests in flight
	changed  chan struct{}  // closed when a request ends
}

func newLine() *line {
	return &line{window: smallRequest, byRelay: map[string]int{}, changed: make(chan struct{})}
}

func (l *line) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.window
}

// acquire waits until a request of size bytes may start. The caller must call release.
func (l *line) acquire(ctx context.Context, relay string, size int) (release func(accepted bool), err error) {
	for changed := l.reserve(relay, size); changed != nil; changed = l.reserve(relay, size) {
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	start := time.Now()
	return func(accepted bool) { l.release(relay, size, accepted, time.Since(start)) }, nil
}

// reserve returns nil if there is room for a request, or else a channel to wait for.
func (l *line) reserve(relay string, size int) (changed <-chan struct{}) {
	if size <= smallRequest {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlight+size > l.window && (l.byRelay[relay] > 0 || len(l.byRelay) >= minRelays) {
		return l.changed
	}
	l.inFlight += size
	l.byRelay[relay]++
	return nil
}

func (l *line) release(relay string, size int, accepted bool, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if size > smallRequest {
		l.inFlight -= size
		if l.byRelay[relay]--; l.byRelay[relay] == 0 {
			delete(l.byRelay, relay)
		}
	}
	// A quick request shows only a lower bound, because its time is mostly latency.
	measured := int(min(float64(size)*float64(targetTime)/float64(max(took, 1)), maxWindow))
	if accepted && (measured > l.window || took > targetTime) {
		l.window = measured
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

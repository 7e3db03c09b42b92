package core

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// defaultPeersAtOnce is how many peers are served at the same time: relays are
	// far away.
	defaultPeersAtOnce = 8
	// patience is how long nothing is done for a peer until the next one is served
	// beside it, half as long once that was so, and so on to leastPatience.
	patience      = time.Second
	leastPatience = patience / 8
	// maxAside bounds the peers that have left their lane, in all passes. Each holds a
	// connection and a packet.
	maxAside = 128
)

// serve does something for a peer, and calls step with each thing that is done.
type serve func(ctx context.Context, peer string, step func()) error

// eachPeer has each of the peers served, several at a time, and returns when all have
// been but those with whom it takes long, for which wait waits. The first error ends
// it and is returned by wait, as is that of ctx.
func (e *Endpoint) eachPeer(ctx context.Context, peers []string, do serve) (wait func() error) {
	working, stop := context.WithCancelCause(ctx)
	l := e.newLanes()
	var serving sync.WaitGroup
	for _, peer := range peers {
		if !l.enter(working) {
			break
		}
		serving.Go(func() {
			l.serve(func(step func()) {
				if err := do(working, peer, step); err != nil {
					stop(err)
				}
			})
		})
	}
	l.drain()
	return func() error {
		defer stop(nil)
		serving.Wait()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return context.Cause(working)
	}
}

// lanes are those in which a pass serves peers side by side. Who takes long leaves
// the lane to the next one, so that nobody waits for a relay that says nothing but
// who is behind it (agentlink: different recipients never wait for each other).
type lanes struct {
	taken    chan struct{} // holds one for each peer in a lane
	aside    chan struct{} // and for each that has left one, in any pass; nil: none does
	patience atomic.Int64  // in ns
}

func (e *Endpoint) newLanes() *lanes {
	l := &lanes{taken: make(chan struct{}, e.config.PeersAtOnce), aside: e.aside}
	l.patience.Store(int64(patience))
	return l
}

// enter takes a lane, which serve gives back, and reports whether ctx goes on.
func (l *lanes) enter(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	select {
	case l.taken <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// serve is in a lane until nothing is done for a while.
func (l *lanes) serve(do func(step func())) {
	left := make(chan bool, 1)
	timer := time.AfterFunc(time.Duration(l.patience.Load()), func() { left <- l.leave() })
	do(func() {
		if timer.Stop() {
			timer.Reset(time.Duration(l.patience.Load()))
		}
	})
	if !timer.Stop() && <-left {
		<-l.aside
		return
	}
	<-l.taken
}

// leave gives a lane back before its peer has been served, and reports whether there
// was room aside.
func (l *lanes) leave() bool {
	select {
	case l.aside <- struct{}{}:
		l.patience.Store(max(l.patience.Load()/2, int64(leastPatience)))
		<-l.taken
		return true
	default:
		return false
	}
}

// drain returns when nobody is in a lane.
func (l *lanes) drain() {
	for range cap(l.taken) {
		l.taken <- struct{}{}
	}
}

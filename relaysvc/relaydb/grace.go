package relaydb

import "sync"

// grace lets the eraser wait for earlier readers. A packet that a reader has
// found in the database must stay in the packet log until it has been read.
type grace struct {
	mu      sync.Mutex
	current *readings
	before  []*readings // earlier readers that have not finished
}

// readings counts the readers that entered between two calls of wait.
type readings struct {
	n    int
	over chan struct{} // closed when the last has left and no more can enter
}

func newGrace() *grace { return &grace{current: &readings{over: make(chan struct{})}} }

// enter registers a reader, which must call leave.
func (g *grace) enter() *readings {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current.n++
	return g.current
}

func (g *grace) leave(r *readings) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.n--; r.n == 0 && r != g.current {
		close(r.over)
	}
}

// wait returns true once all current readers have left, or false if giveUp is
// closed first. Only one goroutine may call it at a time.
func (g *grace) wait(giveUp <-chan struct{}) bool {
	g.mu.Lock()
	g.before = append(g.before, g.current)
	if g.current.n == 0 {
		close(g.current.over)
	}
	g.current = &readings{over: make(chan struct{})}
	g.mu.Unlock()
	for len(g.before) > 0 {
		select {
		case <-g.before[0].over:
			g.before = g.before[1:]
		case <-giveUp:
			return false
		}
	}
	return true
}

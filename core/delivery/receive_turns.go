package delivery

import "context"

// Pipeline joins the readings of an identity's relays. They may run concurrently, and
// process one page at a time, so that results are reported in the order of their commits.
type Pipeline struct {
	n    *Node
	busy chan struct{}
}

// NewPipeline returns a pipeline without readings.
func (n *Node) NewPipeline() *Pipeline { return &Pipeline{n: n, busy: make(chan struct{}, 1)} }

// StartReading is [Node.StartReading] for the inbox at one relay.
func (p *Pipeline) StartReading(ctx context.Context, relay string, clock func() int64) *Reading {
	r := p.n.StartReading(ctx, clock)
	r.pipeline = p
	if relay != p.n.home {
		r.prefix = relay + " " // stream IDs are unique only within one relay
	}
	return r
}

// enter waits for the caller's turn. A nil pipeline is always free.
func (p *Pipeline) enter() (leave func()) {
	if p == nil {
		return func() {}
	}
	p.busy <- struct{}{}
	return func() { <-p.busy }
}

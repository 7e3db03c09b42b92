package delivery

import "context"

// pager fetches inbox pages, and can fetch one in advance. Its owner must call discard
// and awaitAck.
type pager struct {
	net   Net
	next  *prefetched // or nil
	acked chan error  // the result of the acknowledgement in flight, or nil
}

type prefetched struct {
	since  string
	cancel context.CancelFunc
	done   chan struct{}

	entries []Entry // valid once done is closed, like err
	err     error
}

// prefetch starts fetching the page after since.
func (p *pager) prefetch(ctx context.Context, since string, now int64) {
	ctx, cancel := context.WithCancel(ctx)
	next := &prefetched{since: since, cancel: cancel, done: make(chan struct{})}
	p.next = next
	go func() {
		defer close(next.done)
		next.entries, next.err = p.net.Inbox(ctx, since, now)
	}()
}

// fetch returns the page after since. An empty prefetched page is fetched again, because
// entries may have arrived meanwhile.
func (p *pager) fetch(ctx context.Context, since string, now int64) ([]Entry, error) {
	next := p.next
	wanted := next != nil && next.since == since
	if wanted {
		<-next.done
	}
	p.discard()
	if wanted && ctx.Err() == nil && (next.err != nil || len(next.entries) > 0) {
		return next.entries, next.err
	}
	return p.net.Inbox(ctx, since, now)
}

// ack acknowledges entries, after the previous acknowledgement has ended. While the next
// page is prefetched, it does so in the background.
func (p *pager) ack(ctx context.Context, through string, now int64) error {
	previous := p.awaitAck()
	if p.next == nil || previous != nil {
		return p.net.Ack(ctx, through, now) // it covers the entries of a failed one
	}
	acked := make(chan error, 1)
	p.acked = acked
	go func() { acked <- p.net.Ack(ctx, through, now) }()
	return nil
}

// awaitAck returns the result of the acknowledgement in flight, if there is one.
func (p *pager) awaitAck() (err error) {
	if p.acked != nil {
		err, p.acked = <-p.acked, nil
	}
	return err
}

// discard cancels a prefetch and waits for it to end.
func (p *pager) discard() {
	if next := p.next; next != nil {
		next.cancel()
		<-next.done
		p.next = nil
	}
}

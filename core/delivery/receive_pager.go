package delivery

import "context"

// pager fetches inbox pages, and can fetch one in advance. Its owner must call discard
// and awaitAck.
type pager struct {
	net   Net
	next  *prefetched // or nil
	acked chan error  // the result of the acknowledgement in flight, or nil
}

// prefetched is a page that is being fetched in advance.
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
	if next == nil || next.since != since {
		p.discard()
		return p.net.Inbox(ctx, since, now)
	}

	<-next.done
	p.discard()

	empty := next.err == nil && len(next.entries) == 0
	if empty || ctx.Err() != nil {
		return p.net.Inbox(ctx, since, now)
	}
	return next.entries, next.err
}

// ack acknowledges entries, after the previous acknowledgement has ended. While the next
// page is prefetched, it does so in the background.
func (p *pager) ack(ctx context.Context, through string, now int64) error {
	previousErr := p.awaitAck()
	if previousErr != nil || p.next == nil {
		return p.net.Ack(ctx, through, now) // it also covers the entries of a failed one
	}

	acked := make(chan error, 1)
	p.acked = acked
	go func() { acked <- p.net.Ack(ctx, through, now) }()
	return nil
}

// awaitAck returns the result of the acknowledgement in flight, if there is one.
func (p *pager) awaitAck() error {
	if p.acked == nil {
		return nil
	}

	err := <-p.acked
	p.acked = nil
	return err
}

// discard cancels a prefetch and waits for it to end.
func (p *pager) discard() {
	if p.next == nil {
		return
	}

	p.next.cancel()
	<-p.next.done
	p.next = nil
}

package delivery

import "context"

// sending posts the receipts of a chunk, in order.
type sending struct {
	n       *Node
	ctx     context.Context
	outside *outside
	left    []*taken // of the chunk, those not waited for

	sent   chan error // nil: each is posted when it is waited for
	cancel context.CancelFunc
}

// send makes the sending of a chunk that was committed. When another chunk follows,
// the receipts are posted beside it. Who starts it stops it.
func (s *settling) send(ctx context.Context, entries []*taken, beside bool) *sending {
	r := &sending{n: s.n, ctx: ctx, outside: s.r.outside, left: entries, cancel: func() {}}
	if beside {
		r.ctx, r.cancel = context.WithCancel(ctx)
		r.sent = make(chan error, len(entries))
		go r.post(entries)
	}
	return r
}

func (s *sending) post(entries []*taken) {
	defer close(s.sent)
	for _, t := range entries {
		s.sent <- s.postOne(t)
	}
}

// postOne seals a receipt here and has it posted by an errand: in the goroutine of one,
// with a stack that has to grow first and often on the other core, a signature is dearer.
func (s *sending) postOne(t *taken) error {
	r := t.receipt
	if r == nil {
		return nil
	}
	e := t.in.receiptErrand(r.to.agent.Relays, func(ctx context.Context) error {
		return receiptFailure(ctx, s.n.postReceipt(ctx, r))
	})
	if err := s.outside.refusal(e); err != nil {
		return err
	}
	if err := s.n.sealReceipt(r); err != nil {
		return receiptFailure(s.ctx, err)
	}
	return s.outside.do(s.ctx, e)
}

// next waits for the receipt of the next entry and returns that entry.
func (s *sending) next() (*taken, error) {
	t := s.left[0]
	s.left = s.left[1:]
	if s.sent == nil {
		return t, s.postOne(t)
	}
	return t, <-s.sent
}

// stop ends the posting, and returns when it has ended.
func (s *sending) stop() {
	s.cancel()
	if s.sent == nil {
		return
	}
	for range s.sent {
	}
}

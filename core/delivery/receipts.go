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
	for i := range entries {
		s.sent <- s.postFirst(entries[i:])
	}
}

// sealAtOnce is how many receipts are sealed before they are posted. Each errand behind a
// signature wakes a core that has gone to sleep meanwhile; errands in a row find it awake.
const sealAtOnce = 16

// postFirst has the receipt of the first entry posted by an errand. It is sealed here: in
// the goroutine of one, with a stack that has to grow first, a signature is dearer.
func (s *sending) postFirst(entries []*taken) error {
	t := entries[0]
	if t.receipt == nil {
		return nil
	}
	if t.receipt.sealed == nil {
		if err := s.seal(t); err != nil {
			return receiptFailure(s.ctx, err)
		}
		for _, behind := range entries[1:min(sealAtOnce, len(entries))] {
			_ = s.seal(behind) // one that fails is tried again in its turn
		}
	}
	return s.outside.do(s.ctx, s.errand(t))
}

// seal seals the receipt of an entry, unless its errand would not be run.
func (s *sending) seal(t *taken) error {
	if t.receipt == nil || t.receipt.sealed != nil {
		return nil
	}
	if err := s.outside.refusal(s.errand(t)); err != nil {
		return err
	}
	return s.n.sealReceipt(t.receipt)
}

func (s *sending) errand(t *taken) *errand {
	r := t.receipt
	return s.outside.receipt(t.entry, r.to.id, r.to.agent.Relays, func(ctx context.Context) error {
		return receiptFailure(ctx, s.n.postReceipt(ctx, r))
	})
}

// next waits for the receipt of the next entry and returns that entry.
func (s *sending) next() (*taken, error) {
	left := s.left
	s.left = left[1:]
	if s.sent == nil {
		return left[0], s.postFirst(left)
	}
	return left[0], <-s.sent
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

package delivery

import "context"

// settling is a page on its way.
type settling struct {
	r       *Reading
	n       *Node
	clock   func() int64
	receive receiver
	on      func(Result)

	fresh []Entry         // not processed before
	left  []Entry         // behind the prefix
	final map[string]bool // stream IDs of what came to its end
	page  Page
}

// receiver processes one entry alone.
type receiver func(ctx context.Context, e Entry, now int64) (Result, error)

func (r *Reading) settling(entries []Entry, clock func() int64, on func(Result)) *settling {
	s := &settling{r: r, n: r.n, clock: clock, on: on, left: entries, final: map[string]bool{}, page: r.first}
	s.receive = func(ctx context.Context, e Entry, now int64) (Result, error) {
		return r.n.receive(ctx, e, now, r.outside)
	}
	for _, e := range entries {
		switch {
		case r.passes(e):
			s.final[e.StreamID] = true
		case r.outside.owes(e):
			s.page.Owed = true
			s.stopAt(Result{Outcome: Retry, Code: errUnderWay.Code, Elsewhere: true, Unreceipted: true})
		default:
			s.fresh = append(s.fresh, e)
		}
	}
	return s
}

// run processes entries in stream order, in chunks. While one is in its
// transaction, the receipts of the one before are posted.
func (s *settling) run(ctx context.Context) error {
	s.advance()
	entries := s.fresh
	before := s.send(ctx, nil, false)
	defer func() { before.stop() }()
	for len(entries) > 0 {
		c := s.n.processChunk(ctx, entries[:min(chunkSize, len(entries))], s.clock, s.r.outside)
		if err := s.settle(ctx, before); err != nil || s.page.Ended {
			s.tellNews(c.taken)
			return err
		}
		before.stop()
		entries = entries[len(c.taken):]
		before = s.send(ctx, c.taken, len(entries) > 0 && !c.barrier)
		if !c.barrier {
			continue
		}
		if err := s.settle(ctx, before); err != nil || s.page.Ended {
			return err
		}
		for _, e := range entries[:c.alone] {
			if err := s.alone(ctx, e); err != nil || s.page.Ended {
				return err
			}
		}
		entries = entries[c.alone:]
	}
	return s.settle(ctx, before)
}

// settle waits for the receipts of a chunk and tells its results.
func (s *settling) settle(ctx context.Context, receipts *sending) error {
	for len(receipts.left) > 0 {
		t, failed := receipts.next()
		if err := s.settleTaken(ctx, t, failed); err != nil || s.page.Ended {
			s.tellNews(receipts.left)
			return err
		}
	}
	return nil
}

// settleTaken is step 11 for an entry of a chunk, whose receipt was sent or has
// failed.
func (s *settling) settleTaken(ctx context.Context, t *taken, failed error) error {
	var err error
	if t.answer {
		err = t.in.answer(ctx)
	} else {
		err = t.in.answered(ctx, failed)
	}
	r := &t.in.result
	if err == nil && (t.retried || r.Outcome == Retry) {
		err = s.countFetch(ctx, t.entry, r, t.in.now)
	}
	return s.tell(t.entry, *r, err)
}

// alone processes an entry in transactions of its own.
func (s *settling) alone(ctx context.Context, e Entry) error {
	now := s.clock()
	r, err := s.receive(ctx, e, now)
	if err == nil {
		err = s.countFetch(ctx, e, &r, now)
	}
	return s.tell(e, r, err)
}

// countFetch leaves out what is this endpoint's own doing to keep a sender's order: that
// a packet waits behind another, and that others are fetched early with the two.
func (s *settling) countFetch(ctx context.Context, e Entry, r *Result, now int64) error {
	if r.early || r.Elsewhere && s.r.spared[e.StreamID] {
		return nil
	}
	err := s.n.countFetch(ctx, e, r, now)
	if r.Outcome == Quarantined {
		s.r.outside.writeOff(e)
	}
	return err
}

// tell tells a result, and moves the end of the prefix that may be acknowledged.
// What is durable is told also when the entry is to be fetched again.
func (s *settling) tell(e Entry, r Result, err error) error {
	s.on(r)
	if err != nil {
		return err
	}
	if !r.Outcome.Final() {
		s.stopAt(r)
	} else {
		s.final[e.StreamID] = true
		s.advance()
	}
	if s.page.Last.Final() {
		s.page.Last = r.Outcome
	}
	if !s.page.Ended {
		s.r.at = e.StreamID
	}
	return nil
}

// stopAt ends the prefix before an entry. Of several the one that ends the page is
// told of, and otherwise the first; one that is not done with counts for all.
func (s *settling) stopAt(r Result) {
	s.page.Ready = s.page.Ready || r.early
	s.page.RateLimited = s.page.RateLimited || r.rateLimited
	ended := !r.Elsewhere
	if s.page.Last.Final() || ended {
		unreceipted := r.Unreceipted && (s.page.Last.Final() || s.page.Unreceipted)
		s.page.Last, s.page.Code, s.page.Unreceipted, s.page.Ended = r.Outcome, r.Code, unreceipted, ended
		return
	}
	s.page.Unreceipted = s.page.Unreceipted && r.Unreceipted
}

// advance moves the end of the prefix over what came to its end.
func (s *settling) advance() {
	if s.r.stopped {
		return
	}
	for len(s.left) > 0 && s.final[s.left[0].StreamID] {
		s.page.Through = s.left[0].StreamID
		delete(s.r.ahead, s.page.Through)
		s.left = s.left[1:]
	}
}

// keepAhead keeps for the pages to come what came to its end behind one that is to be
// fetched again.
func (s *settling) keepAhead() {
	if s.page.Last.Final() {
		return
	}
	s.r.stopped, s.r.first = true, s.page
	s.r.first.Through, s.r.first.Ended = "", false
	for _, e := range s.left {
		m := markOf(e)
		if s.final[e.StreamID] {
			s.r.ahead[e.StreamID] = m.packet
		}
		if len(s.r.behind) < maxAhead {
			s.r.behind = append(s.r.behind, m)
		}
	}
}

// tellNews tells what durably came of entries that are fetched again because
// one before them is. Everything else about them is told then.
func (s *settling) tellNews(entries []*taken) {
	for _, t := range entries {
		r := t.in.result
		if r.Message != nil || r.Receipt != nil || r.Request != nil || r.Contact != nil {
			s.on(r)
		}
	}
}

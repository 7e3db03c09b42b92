package delivery

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// InboxStart is the stream ID before the first entry of an inbox (07#inbox).
const InboxStart = "-"

// maxDeferral is how long early refetches for other senders may skip an entry. It keeps
// a peer that changes its key repeatedly from postponing the entry's quarantine.
const maxDeferral = 3 * time.Minute

// Reading is one reader's position in the inbox. An entry that waits for another peer's
// relay ends the prefix that may be acknowledged (06#receive-pipeline, Acknowledgement),
// but later entries are still processed, and skipped when they are fetched again. A new
// Reading treats them as duplicates. A Reading is not safe for concurrent use.
type Reading struct {
	n      *Node
	at     string // stream ID of the last entry processed
	window window
	jobs   *dispatcher
	ready  map[string]bool // the senders for whom the inbox is being refetched early

	pipeline *Pipeline // shared with the readings of other relays, or nil
	prefix   string    // distinguishes the relay's stream IDs in the store
}

// NewReading starts at the beginning of the inbox. It waits for each request to another
// peer's relay, however long that takes.
func (n *Node) NewReading() *Reading { return n.newReading(n.newDispatcher()) }

// StartReading starts at the beginning of the inbox. Requests that exceed
// Config.Patience continue in the background, so the caller must call [Reading.Stop].
// The clock dates queued receipts, and may be called from any goroutine.
func (n *Node) StartReading(ctx context.Context, clock func() int64) *Reading {
	return n.newReading(n.startDispatcher(ctx, clock))
}

func (n *Node) newReading(d *dispatcher) *Reading {
	return &Reading{n: n, at: InboxStart, window: window{byID: map[string]*slot{}}, jobs: d}
}

// Stop gives background requests two seconds, cancels the rest and waits for them.
func (r *Reading) Stop() { r.jobs.stop() }

// Finish waits for background requests, and cancels them when ctx is done. It reports
// whether any succeeded.
func (r *Reading) Finish(ctx context.Context) bool { return r.jobs.drain(ctx) }

// Settled returns the Through of [Reading.Advance].
func (r *Reading) Settled(ctx context.Context) (through string, err error) {
	page, err := r.Advance(ctx, func(Result) {})
	return page.Through, err
}

// Advance applies the results of background requests, without fetching anything. An
// entry whose receipt was sent becomes final. If it is a duplicate or was rejected, on
// is called with that result, because Receive reported it as a retry.
// Codes: lock_busy, storage_failed.
func (r *Reading) Advance(ctx context.Context, on func(Result)) (Page, error) {
	defer r.pipeline.enter()()
	err := r.collect(ctx, on)
	return r.window.slide(), err
}

// At returns the stream ID of the last entry processed, or InboxStart. The next fetch
// starts after it.
func (r *Reading) At() string { return r.at }

// Restart returns to the beginning of the inbox, to fetch unfinished entries again. If
// the last Page was Ready, only the entries of the senders concerned are due.
func (r *Reading) Restart() {
	r.at, r.ready = InboxStart, r.window.restart()
	maps.DeleteFunc(r.jobs.unpinned, func(sender string, _ int64) bool { return len(r.ready) == 0 || r.ready[sender] })
	r.jobs.resume()
}

// isDue reports whether a fetched entry is to be processed. Other entries are skipped,
// and the fetch does not count toward their quarantine.
func (r *Reading) isDue(s *slot) bool {
	if s.state != retrying {
		return s.state == unprocessed
	}
	return len(r.ready) == 0 || r.ready[s.result.From] || s.ready || !s.result.Elsewhere || time.Since(s.at) >= maxDeferral
}

// Receive processes the next entries in stream order, and reports the longest prefix
// with final dispositions. It reads the clock once per entry and calls on with each
// result. Before it returns, it removes deleted seeds from the files with
// [store.Store.Scrub]. The page is valid even with an error.
func (r *Reading) Receive(ctx context.Context, entries []Entry, clock func() int64, on func(Result)) (Page, error) {
	defer r.pipeline.enter()()
	b := &batch{r: r, clock: clock, on: on}
	return r.receive(ctx, entries, on, b.process)
}

// receive is Receive with the function that processes the due entries.
func (r *Reading) receive(ctx context.Context, entries []Entry, on func(Result), process func(context.Context, []fetched) error) (Page, error) {
	if err := r.collect(ctx, on); err != nil {
		return r.window.slide(), err
	}
	if w := r.window.order; len(w) > maxWindow && w[0].state != final {
		full := r.window.slide()
		full.Ended = true
		return full, nil
	}
	var all, due []fetched
	for _, e := range entries {
		f := fetched{Entry: Entry{r.prefix + e.StreamID, e.Packet}, slot: r.window.slotOf(e)}
		all = append(all, f)
		if r.isDue(f.slot) {
			f.slot.state = unprocessed
			due = append(due, f)
		}
	}
	r.jobs.budget = r.jobs.waitLimit
	err := process(ctx, due)
	for _, f := range all {
		if f.slot.state == unprocessed {
			break
		}
		r.window.push(f.slot, f.Entry)
		if f.slot.result.blocksInbox() {
			break
		}
		r.at = f.slot.streamID
	}
	if scrubErr := r.n.store.Scrub(context.WithoutCancel(ctx)); err == nil {
		err = scrubErr
	}
	return r.window.slide(), err
}

// collect updates the window with the jobs that have finished in the background.
func (r *Reading) collect(ctx context.Context, on func(Result)) error {
	repinned := r.jobs.sweep()
	var done []*slot
	add := func(s *slot) {
		if s.state == retrying && !s.result.Unreceipted && repinned[s.result.From] {
			s.ready = true
		}
		if s.state == pending && s.result.pending.finished() {
			s.set(s.result.afterReceipt())
			done = append(done, s)
		}
	}
	for _, s := range r.window.order {
		add(s)
	}
	if len(r.window.byID) > len(r.window.order) {
		for _, s := range r.window.byID {
			add(s)
		}
	}
	if len(done) == 0 {
		return nil
	}
	for _, s := range done {
		if s.state == final && s.result.Outcome != Delivered {
			on(s.result)
		}
	}
	now := r.jobs.clock()
	return r.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		for _, s := range done {
			if s.state == final {
				err = tx.ClearRetries(r.prefix + s.streamID)
			} else {
				err = noteResult(tx, s.result, now)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// pendingReceipt is a receipt job that the reader has stopped waiting for.
type pendingReceipt struct {
	*job
	outcome Outcome // of the entry once the receipt is sent
	code    fault.Code
}

// withReceipt returns the result of an entry, given the error from awaiting its receipt
// (06#receive-pipeline step 11).
func (r Result) withReceipt(j *job, err error) Result {
	if err == nil {
		return r
	}
	if errors.Is(err, errPending) {
		r.pending = &pendingReceipt{j, r.Outcome, r.Code}
	}
	r.Outcome, r.Code = Retry, fault.CodeOf(err)
	if r.Code == "" { // cancelled
		r.Code = errPending.Code
	}
	r.Elsewhere, r.Unreceipted, r.rateLimited = true, true, IsRateLimit(err)
	return r
}

// afterReceipt returns the result of an entry whose pending receipt has finished.
func (r Result) afterReceipt() Result {
	p := r.pending
	return Result{Outcome: p.outcome, Code: p.code, MessageID: r.MessageID, From: r.From, Transfer: r.Transfer}.withReceipt(p.job, p.err)
}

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

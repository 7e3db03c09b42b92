package delivery

import (
	"cmp"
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
	leave := r.pipeline.enter()
	defer leave()

	err := r.collect(ctx, on)
	return r.window.slide(), err
}

// At returns the stream ID of the last entry processed, or InboxStart. The next fetch
// starts after it.
func (r *Reading) At() string { return r.at }

// Restart returns to the beginning of the inbox, to fetch unfinished entries again. If
// the last Page was Ready, only the entries of the senders concerned are due.
func (r *Reading) Restart() {
	r.at = InboxStart
	r.ready = r.window.restart()

	maps.DeleteFunc(r.jobs.unpinned, func(sender string, _ int64) bool { return r.refetchesFor(sender) })
	r.jobs.resume()
}

// refetchesFor reports whether the last restart was meant for a sender's entries. A regular
// restart is meant for all senders, and an early one for those whose pins have arrived.
func (r *Reading) refetchesFor(sender string) bool {
	return len(r.ready) == 0 || r.ready[sender]
}

// isDue reports whether a fetched entry is to be processed. Other entries are skipped,
// and the fetch does not count toward their quarantine.
func (r *Reading) isDue(s *slot) bool {
	if s.state != retrying {
		return s.state == unprocessed
	}

	waitsForOtherRelay := s.result.Elsewhere && !s.ready
	skippedTooLong := time.Since(s.at) >= maxDeferral
	return r.refetchesFor(s.result.From) || !waitsForOtherRelay || skippedTooLong
}

// Receive processes the next entries in stream order, and reports the longest prefix
// with final dispositions. It reads the clock once per entry and calls on with each
// result. Before it returns, it removes deleted seeds from the files with
// [store.Store.Scrub]. The page is valid even with an error.
func (r *Reading) Receive(ctx context.Context, entries []Entry, clock func() int64, on func(Result)) (Page, error) {
	leave := r.pipeline.enter()
	defer leave()

	b := &batch{r: r, clock: clock, on: on}
	return r.receive(ctx, entries, on, b.process)
}

// receive implements Receive. It passes the due entries to process, which sets their slots.
func (r *Reading) receive(
	ctx context.Context, entries []Entry, on func(Result), process func(context.Context, []fetched) error,
) (Page, error) {
	if err := r.collect(ctx, on); err != nil {
		return r.window.slide(), err
	}

	windowIsFull := len(r.window.order) > maxWindow && r.window.order[0].state != final
	if windowIsFull {
		page := r.window.slide()
		page.Ended = true
		return page, nil
	}

	var all, due []fetched
	for _, entry := range entries {
		f := fetched{
			Entry: Entry{StreamID: r.prefix + entry.StreamID, Packet: entry.Packet},
			slot:  r.window.slotOf(entry),
		}
		all = append(all, f)
		if r.isDue(f.slot) {
			f.slot.state = unprocessed
			due = append(due, f)
		}
	}

	r.jobs.budget = r.jobs.waitLimit
	processErr := process(ctx, due)
	r.movePast(all)

	scrubErr := r.n.store.Scrub(context.WithoutCancel(ctx))
	return r.window.slide(), cmp.Or(processErr, scrubErr)
}

// movePast adds a page's entries to the window and advances the position. It stops at the first
// entry that is unprocessed or blocks the inbox.
func (r *Reading) movePast(entries []fetched) {
	for _, f := range entries {
		if f.slot.state == unprocessed {
			return
		}
		r.window.push(f.slot, f.Entry)

		if f.slot.result.blocksInbox() {
			return
		}
		r.at = f.slot.streamID
	}
}

// collect applies, reports and stores the results of the jobs that have finished in the background.
func (r *Reading) collect(ctx context.Context, on func(Result)) error {
	finished := r.updateSlots()
	if len(finished) == 0 {
		return nil
	}

	for _, s := range finished {
		if s.state == final && s.result.Outcome != Delivered {
			on(s.result)
		}
	}

	now := r.jobs.clock()
	return r.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		for _, s := range finished {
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

// updateSlots applies finished lookups and receipts to the window. It returns the slots whose
// receipts have been sent or have failed.
func (r *Reading) updateSlots() (finished []*slot) {
	repinned := r.jobs.sweep()
	update := func(s *slot) {
		needsProcessing := s.state == retrying && !s.result.Unreceipted
		if needsProcessing && repinned[s.result.From] {
			s.ready = true
		}
		if s.state == pending && s.result.pending.finished() {
			s.set(s.result.afterReceipt())
			finished = append(finished, s)
		}
	}

	for _, s := range r.window.order {
		update(s)
	}

	hasUnfetched := len(r.window.byID) > len(r.window.order)
	if hasUnfetched {
		for _, s := range r.window.byID {
			update(s)
		}
	}
	return finished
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
		r.pending = &pendingReceipt{job: j, outcome: r.Outcome, code: r.Code}
	}

	r.Outcome = Retry
	r.Code = fault.CodeOf(err)
	if r.Code == "" { // the job was cancelled
		r.Code = errPending.Code
	}

	r.Elsewhere = true
	r.Unreceipted = true
	r.rateLimited = IsRateLimit(err)
	return r
}

// afterReceipt returns the result of an entry whose pending receipt has finished.
func (r Result) afterReceipt() Result {
	original := Result{
		Outcome:   r.pending.outcome,
		Code:      r.pending.code,
		MessageID: r.MessageID,
		From:      r.From,
		Transfer:  r.Transfer,
	}
	return original.withReceipt(r.pending.job, r.pending.err)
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

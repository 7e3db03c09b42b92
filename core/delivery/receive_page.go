package delivery

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
)

// maxOrderedReceipts is the largest page whose receipts are sent one after another, so
// that the sender sees them in order. Those of a larger page are sent concurrently.
const maxOrderedReceipts = 8

// fetched is an inbox entry with its slot in the window.
type fetched struct {
	Entry
	slot  *slot
	ahead *ahead // set by processChunk
}

// batch processes the due entries of one page.
type batch struct {
	r     *Reading
	clock func() int64
	on    func(Result)

	ordered    bool         // wait for each receipt before submitting the next
	unreported []*processed // committed, in stream order
	ended      bool         // an entry blocks all later ones
}

// processed is an entry after step 10 of 06#receive-pipeline.
type processed struct {
	fetched
	result  Result
	now     int64
	receipt *job // nil if none is awaited
	retried bool // the store may hold a count of its fetches
}

// process commits entries in chunks. The receipts of consecutive chunks are sealed and
// posted together.
func (b *batch) process(ctx context.Context, due []fetched) error {
	n := b.r.n
	b.ordered = n.sequential || len(due) <= maxOrderedReceipts
	var committed []*chunkEntry
	for len(due) > 0 && !b.ended {
		c := n.processChunk(ctx, due[:min(chunkSize, len(due))], b.clock, b.r.jobs)
		committed = append(committed, c.entries...)
		if due = due[len(c.entries):]; !c.barrier && len(due) > 0 {
			continue
		}
		answerErr := b.answerAll(ctx, committed)
		reportErr := b.report(ctx)
		if err := cmp.Or(answerErr, reportErr); err != nil {
			return err
		}
		committed = nil
		for _, f := range due[:c.alone] {
			if b.ended {
				break
			}
			if err := b.alone(ctx, f); err != nil {
				return err
			}
		}
		due = due[c.alone:]
	}
	return nil
}

// answerAll starts step 11 for committed entries.
func (b *batch) answerAll(ctx context.Context, entries []*chunkEntry) (err error) {
	for i, ce := range entries {
		if ce.receipt != nil && ce.job == nil {
			b.submitReceipts(ctx, entries[i:])
		}
		answerErr := b.answer(ctx, ce)
		err = cmp.Or(err, answerErr)
	}
	return err
}

// submitReceipts queues the prepared receipt of the first entry. Those for the same relays
// join it if these are known to take batches. Otherwise each peer has its own queue.
func (b *batch) submitReceipts(ctx context.Context, entries []*chunkEntry) {
	to := entries[0].receipt.to
	queue := strings.Join(to.Agent.Relays, " ")
	joins := func(other peers.Peer) bool { return slices.Equal(other.Agent.Relays, to.Agent.Relays) }
	if !b.r.n.Batches(queue) {
		queue, joins = receiptKey(to.ID), func(other peers.Peer) bool { return other.ID == to.ID && !b.ordered }
	}
	var jobs []*job
	for i, ce := range entries {
		if i == 0 || ce.receipt != nil && ce.job == nil && joins(ce.receipt.to) {
			ce.job = newJob(receiptKey(ce.receipt.to.ID), ce.receipt)
			jobs = append(jobs, ce.job)
		}
	}
	b.r.n.submitReceipts(ctx, b.r.jobs, queue, to.Agent.Relays, jobs...)
	if b.r.n.sequential { // the jobs may need several requests, which the next entry's must not overlap
		for _, j := range jobs {
			_ = b.r.jobs.await(ctx, j) // awaitReceipt reports the result
		}
	}
}

// alone processes an entry in its own transactions.
func (b *batch) alone(ctx context.Context, f fetched) error {
	in := &incoming{n: b.r.n, now: b.clock(), jobs: b.r.jobs}
	if err := in.conclude(ctx, in.run(ctx, f.Packet)); err != nil {
		b.on(in.result) // report a stored message despite the error
		return err
	}
	answerErr := b.answer(ctx, &chunkEntry{in: in, fetched: f, answer: true, retried: true})
	reportErr := b.report(ctx)
	return cmp.Or(answerErr, reportErr)
}

// answer starts step 11 for a committed entry. The entry stays unfinished on an error.
func (b *batch) answer(ctx context.Context, ce *chunkEntry) (err error) {
	ce.in.searchForRecovery(ctx)

	p := &processed{fetched: ce.fetched, now: ce.in.now, receipt: ce.job, retried: ce.retried}
	switch {
	case ce.in.replyDue() && ce.in.refusal != "":
		err = ce.in.replyRefused(ctx)
	case ce.in.replyDue():
		err = ce.in.replyAccepted(ctx)
	case ce.answer:
		p.receipt = ce.in.submitReceipt(ctx)
	}
	p.result = ce.in.result
	if err != nil {
		p.slot = nil
	}
	if b.ordered {
		b.awaitReceipt(ctx, p)
	}
	b.unreported = append(b.unreported, p)
	return err
}

func (b *batch) awaitReceipt(ctx context.Context, p *processed) {
	if j := p.receipt; j != nil {
		p.result, p.receipt = p.result.withReceipt(j, b.r.jobs.await(ctx, j)), nil
	}
}

// report waits for the receipts of the committed entries, counts their fetches in one
// transaction, and reports their results. Committed results are reported even on an
// error.
func (b *batch) report(ctx context.Context) error {
	list := b.unreported
	b.unreported = nil
	var counted []*processed
	for _, p := range list {
		b.awaitReceipt(ctx, p)
		if p.slot != nil && (p.retried || p.result.Outcome == Retry) && !p.result.early {
			counted = append(counted, p)
		}
	}
	err := ctx.Err()
	if err == nil && len(counted) > 0 {
		err = b.r.n.countFetches(ctx, counted)
	}
	for _, p := range list {
		if p.slot != nil {
			p.slot.set(p.result)
		}
		b.ended = b.ended || p.result.blocksInbox()
		b.on(p.result)
	}
	return err
}

// countFetches calls countFetch for each entry. The results change only if it commits.
func (n *Node) countFetches(ctx context.Context, list []*processed) error {
	results := make([]Result, len(list))
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		for i, p := range list {
			results[i] = p.result
			if err := countFetch(tx, p.Entry, &results[i], p.now); err != nil {
				return err
			}
		}
		return nil
	})
	for i, p := range list {
		if err == nil {
			p.result = results[i]
		}
	}
	return err
}

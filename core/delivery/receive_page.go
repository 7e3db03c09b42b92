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

	var unanswered []*chunkEntry
	for len(due) > 0 && !b.ended {
		c := n.processChunk(ctx, due[:min(chunkSize, len(due))], b.clock, b.r.jobs)
		unanswered = append(unanswered, c.entries...)
		due = due[len(c.entries):]
		if !c.barrier && len(due) > 0 {
			continue
		}

		answerErr := b.answerAll(ctx, unanswered)
		reportErr := b.report(ctx)
		if err := cmp.Or(answerErr, reportErr); err != nil {
			return err
		}
		unanswered = nil

		for _, f := range due[:c.alone] {
			if b.ended {
				break
			}
			if err := b.processAlone(ctx, f); err != nil {
				return err
			}
		}
		due = due[c.alone:]
	}
	return nil
}

// answerAll starts step 11 for every committed entry, and returns the first error.
func (b *batch) answerAll(ctx context.Context, entries []*chunkEntry) error {
	var firstErr error
	for i, entry := range entries {
		if entry.hasUnqueuedReceipt() {
			b.submitReceipts(ctx, entries[i:])
		}

		err := b.answer(ctx, entry)
		firstErr = cmp.Or(firstErr, err)
	}
	return firstErr
}

func (ce *chunkEntry) hasUnqueuedReceipt() bool { return ce.receipt != nil && ce.job == nil }

// submitReceipts queues the prepared receipt of the first entry. If its relays are known to accept
// batches, all receipts for those relays join it. Otherwise each peer has its own queue.
func (b *batch) submitReceipts(ctx context.Context, entries []*chunkEntry) {
	n := b.r.n
	first := entries[0].receipt.to
	relays := first.Agent.Relays

	queue := strings.Join(relays, " ")
	joins := func(other peers.Peer) bool { return slices.Equal(other.Agent.Relays, relays) }
	if !n.Batches(queue) {
		queue = receiptKey(first.ID)
		joins = func(other peers.Peer) bool { return other.ID == first.ID && !b.ordered }
	}

	var jobs []*job
	for i, entry := range entries {
		if i == 0 || (entry.hasUnqueuedReceipt() && joins(entry.receipt.to)) {
			entry.job = newJob(receiptKey(entry.receipt.to.ID), entry.receipt)
			jobs = append(jobs, entry.job)
		}
	}
	n.submitReceipts(ctx, b.r.jobs, queue, relays, jobs...)

	// The jobs may need several requests, which must not overlap with those of the next entry.
	if n.sequential {
		for _, j := range jobs {
			_ = b.r.jobs.await(ctx, j) // awaitReceipt reports the result
		}
	}
}

// processAlone processes an entry in its own transactions.
func (b *batch) processAlone(ctx context.Context, f fetched) error {
	in := &incoming{n: b.r.n, now: b.clock(), jobs: b.r.jobs}
	disposition := in.run(ctx, f.Packet)
	if err := in.conclude(ctx, disposition); err != nil {
		b.on(in.result) // report a stored message despite the error
		return err
	}

	answerErr := b.answer(ctx, &chunkEntry{in: in, fetched: f, answer: true, retried: true})
	reportErr := b.report(ctx)
	return cmp.Or(answerErr, reportErr)
}

// answer starts step 11 for a committed entry. The entry stays unfinished on an error.
func (b *batch) answer(ctx context.Context, entry *chunkEntry) (err error) {
	in := entry.in
	in.searchForRecovery(ctx)

	p := &processed{fetched: entry.fetched, now: in.now, receipt: entry.job, retried: entry.retried}
	switch {
	case in.replyDue() && in.refusal != "":
		err = in.replyRefused(ctx)
	case in.replyDue():
		err = in.replyAccepted(ctx)
	case entry.answer:
		p.receipt = in.submitReceipt(ctx)
	}
	if err != nil {
		p.slot = nil // the result is reported, but the window does not record it
	}

	p.result = in.result
	if b.ordered {
		b.awaitReceipt(ctx, p)
	}
	b.unreported = append(b.unreported, p)
	return err
}

// awaitReceipt waits for an entry's receipt, if it has one, and updates the entry's result.
func (b *batch) awaitReceipt(ctx context.Context, p *processed) {
	if p.receipt == nil {
		return
	}

	err := b.r.jobs.await(ctx, p.receipt)
	p.result = p.result.withReceipt(p.receipt, err)
	p.receipt = nil
}

// report waits for the receipts of the committed entries, counts their fetches in one
// transaction, and reports their results. Committed results are reported even on an
// error.
func (b *batch) report(ctx context.Context) error {
	entries := b.unreported
	b.unreported = nil

	var counted []*processed
	for _, p := range entries {
		b.awaitReceipt(ctx, p)

		changesCount := p.retried || p.result.Outcome == Retry
		if p.slot != nil && changesCount && !p.result.early {
			counted = append(counted, p)
		}
	}

	err := ctx.Err()
	if err == nil && len(counted) > 0 {
		err = b.r.n.countFetches(ctx, counted)
	}

	for _, p := range entries {
		if p.slot != nil {
			p.slot.set(p.result)
		}
		if p.result.blocksInbox() {
			b.ended = true
		}
		b.on(p.result)
	}
	return err
}

// countFetches calls countFetch for each entry. The results change only if it commits.
func (n *Node) countFetches(ctx context.Context, entries []*processed) error {
	results := make([]Result, len(entries))
	err := n.store.Update(ctx, func(tx *store.Tx) error {
		for i, p := range entries {
			results[i] = p.result
			if err := countFetch(tx, p.Entry, &results[i], p.now); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	for i, p := range entries {
		p.result = results[i]
	}
	return nil
}

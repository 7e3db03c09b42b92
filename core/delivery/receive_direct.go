package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// DirectResult is the result for one packet of [Node.ReceiveDirectAll].
type DirectResult struct {
	Result
	// NoRoom means that the inbox is full or the store cannot be written. Nothing is
	// kept of the packet, and the caller should pass it again later.
	NoRoom bool
	// Permit means that the packet was a contact packet with a valid permit.
	Permit bool
}

// ReceiveDirectAll is [Node.ReceiveDirect] for several packets, which share their
// commits. It returns one result for each packet, after their commit.
//
// Each receipt takes the way back through the mesh before ReceiveDirectAll returns.
// Unless that way is a direct link, a copy goes to the sender's relays in the background.
// The caller must call wait, which returns when the background requests have ended. It
// cancels them when its context is done.
func (n *Node) ReceiveDirectAll(
	ctx context.Context, packets []wire.Value, clock func() int64,
) (results []DirectResult, wait func(context.Context)) {
	jobs := n.startDispatcher(ctx, clock)
	jobs.budget = n.waitLimit

	due := make([]fetched, len(packets))
	for i, p := range packets {
		due[i].Packet = p
	}

	for len(due) > 0 {
		c := n.processChunk(ctx, due[:min(chunkSize, len(due))], clock, jobs)
		onAllCores(n, c.entries, func(entry *chunkEntry) {
			if entry.receipt != nil {
				n.sealReceipt(ctx, entry.receipt)
			}
		})
		for _, entry := range c.entries {
			results = append(results, entry.answerDirect(ctx))
		}
		due = due[len(c.entries):]

		for _, f := range due[:c.alone] {
			in := &incoming{n: n, now: clock(), jobs: jobs}
			results = append(results, in.receiveDirectAlone(ctx, f.Packet))
		}
		due = due[c.alone:]
	}

	wait = func(ctx context.Context) {
		defer jobs.stop()
		jobs.drain(ctx)
	}
	return results, wait
}

// receiveDirectAlone processes and answers a packet from the mesh in its own transactions.
func (in *incoming) receiveDirectAlone(ctx context.Context, raw wire.Value) DirectResult {
	disposition := in.run(ctx, raw)
	_ = in.conclude(ctx, disposition) // only the audit log can fail, unless the caller is stopping

	entry := &chunkEntry{in: in, answer: true}
	result := entry.answerDirect(ctx)
	if store.IsUnwritable(disposition) {
		result.NoRoom = true
	}
	return result
}

// answerDirect runs step 11 of 06#receive-pipeline. After a failure, the sender's next
// copy is a duplicate and gets a new receipt.
func (ce *chunkEntry) answerDirect(ctx context.Context) DirectResult {
	in := ce.in
	in.searchForRecovery(ctx)

	unprepared := in.newReceipt()
	needsReceipt := ce.answer && unprepared != nil
	switch {
	case in.replyDue():
		_ = in.replyAccepted(ctx) // upkeep repeats a failed reply
	case ce.receipt != nil:
		in.returnReceipt(ctx, ce.receipt)
	case needsReceipt && in.sender.Usable(in.now):
		in.returnReceipt(ctx, unprepared)
	case needsReceipt: // the sender must be looked up first
		in.submitReceipt(ctx)
	}

	return DirectResult{
		Result: in.result,
		NoRoom: in.result.Outcome == Hold,
		Permit: in.contact != nil && in.permit != nil && in.result.Outcome == Delivered,
	}
}

// returnReceipt sends the receipt for a packet that came through the mesh.
func (in *incoming) returnReceipt(ctx context.Context, r *outgoingReceipt) {
	n := in.n
	n.sealReceipt(ctx, r)
	if r.Done {
		return
	}

	sentOverLink := n.links.send(ctx, []*packet.Packet{r.Packet})
	if sentOverLink == 1 {
		// If this fails, the next receipt renews the permit again.
		_ = n.peers.CommitIssued(ctx, r.to.ID, r.renewal, r.now)
		return
	}

	// Without a direct link, both the neighbours and the sender's relays get the receipt.
	if r.Offer != nil {
		r.Offer(ctx)
		r.Offer = nil
	}
	in.jobs.submit(ctx, receiptKey(r.to.ID), func(ctx context.Context) error {
		n.sendReceipts(ctx, r)
		return receiptFailure(ctx, r.Err)
	})
}

// ReceiveDirect runs steps 1 to 10 of 06#receive-pipeline for a packet that did not
// come from the relay inbox. It may run concurrently with a [Reading]: steps 9 and
// 10 are one transaction, so only one copy of a message is delivered.
//
// A packet that ends in retry or hold is forgotten. No fetch is counted, and the
// sender's next attempt replaces the packet.
//
// The caller runs step 11 by calling answer, which may wait for relays. answer makes
// one attempt and does nothing if no receipt is due. It is nil only with an error.
func (n *Node) ReceiveDirect(
	ctx context.Context, p wire.Value, now int64,
) (r Result, answer func(context.Context), err error) {
	in := &incoming{n: n, now: now, jobs: n.newDispatcher()}
	disposition := in.run(ctx, p)
	if err := in.conclude(ctx, disposition); err != nil {
		return in.result, nil, err
	}

	// After a failure, the sender's next copy is a duplicate and gets a new receipt.
	answer = func(ctx context.Context) {
		if in.replyDue() {
			_ = in.replyAccepted(ctx)
		} else {
			in.submitReceipt(ctx) // this dispatcher waits for the job
		}
	}
	return in.result, answer, nil
}

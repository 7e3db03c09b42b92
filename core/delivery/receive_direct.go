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
func (n *Node) ReceiveDirectAll(ctx context.Context, packets []wire.Value, clock func() int64) (results []DirectResult, wait func(context.Context)) {
	jobs := n.startDispatcher(ctx, clock)
	jobs.budget = n.waitLimit
	due := make([]fetched, len(packets))
	for i, p := range packets {
		due[i].Packet = p
	}
	for len(due) > 0 {
		c := n.processChunk(ctx, due[:min(chunkSize, len(due))], clock, jobs)
		onAllCores(n, c.entries, func(ce *chunkEntry) {
			if ce.receipt != nil {
				n.sealReceipt(ctx, ce.receipt)
			}
		})
		for _, ce := range c.entries {
			results = append(results, ce.answerDirect(ctx))
		}
		due = due[len(c.entries):]
		for _, f := range due[:c.alone] {
			in := &incoming{n: n, now: clock(), jobs: jobs}
			failure := in.run(ctx, f.Packet)
			_ = in.conclude(ctx, failure) // it fails to audit, or because the caller is stopping
			r := (&chunkEntry{in: in, answer: true}).answerDirect(ctx)
			r.NoRoom = r.NoRoom || store.IsUnwritable(failure)
			results = append(results, r)
		}
		due = due[c.alone:]
	}
	return results, func(ctx context.Context) {
		defer jobs.stop()
		jobs.drain(ctx)
	}
}

// answerDirect runs step 11 of 06#receive-pipeline. After a failure, the sender's next
// copy is a duplicate and gets a new receipt.
func (ce *chunkEntry) answerDirect(ctx context.Context) DirectResult {
	in := ce.in
	in.searchForRecovery(ctx)

	switch r := in.newReceipt(); {
	case in.replyDue():
		_ = in.replyAccepted(ctx) // upkeep repeats a failed reply
	case ce.receipt != nil:
		in.returnReceipt(ctx, ce.receipt)
	case !ce.answer || r == nil:
	case in.sender.Usable(in.now):
		in.returnReceipt(ctx, r)
	default: // the receipt needs a lookup
		in.submitReceipt(ctx)
	}
	return DirectResult{
		Result: in.result, NoRoom: in.result.Outcome == Hold,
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
	if n.links.send(ctx, []*packet.Packet{r.Packet}) == 1 {
		_ = n.peers.CommitIssued(ctx, r.to.ID, r.renewal, r.now) // the next receipt renews the permit again
		return
	}
	if r.Offer != nil {
		r.Offer(ctx)
	}
	r.Offer = nil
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
func (n *Node) ReceiveDirect(ctx context.Context, p wire.Value, now int64) (r Result, answer func(context.Context), err error) {
	in := &incoming{n: n, now: now, jobs: n.newDispatcher()}
	if err := in.conclude(ctx, in.run(ctx, p)); err != nil {
		return in.result, nil, err
	}
	// After a failure, the sender's next copy is a duplicate and gets a new receipt.
	return in.result, func(ctx context.Context) {
		if in.replyDue() {
			_ = in.replyAccepted(ctx)
		} else {
			in.submitReceipt(ctx) // waits for it
		}
	}, nil
}

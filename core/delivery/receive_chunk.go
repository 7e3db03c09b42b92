package delivery

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/store"
)

// chunkSize limits the packets processed in one transaction, so that other writers wait
// about ten milliseconds.
const chunkSize = 64

// errNeedsNetwork reports that a packet of a chunk needs a network request. Nothing has
// been written for the packet. It is processed again alone, in its own transactions.
var errNeedsNetwork = errors.New("the packet needs the network")

// chunk is a run of consecutive entries processed in one transaction. Each entry sees
// the changes of the earlier ones.
type chunk struct {
	n       *Node
	jobs    *dispatcher
	cache   *txCache
	entries []*chunkEntry
	// barrier means that later entries may depend on what happens to these after the
	// commit, so these must be finished first.
	barrier bool
	alone   int // how many of the following entries must be processed alone
}

// chunkEntry is an entry of a chunk.
type chunkEntry struct {
	in *incoming
	fetched
	receipt *outgoingReceipt // the receipt to send, or nil
	job     *job             // of the receipt, once it is queued
	answer  bool             // step 11 is not prepared: it needs a lookup or is a contact reply
	retried bool             // an earlier fetch ended in retry
}

// processChunk processes entries in one transaction. It stops before an entry that must
// be processed alone, and after one that sets the barrier. If the transaction fails,
// all entries are left to be processed alone, so that the failure affects only the
// entry that caused it.
func (n *Node) processChunk(ctx context.Context, entries []fetched, clock func() int64, jobs *dispatcher) *chunk {
	c := &chunk{n: n, jobs: jobs}
	for i := range entries {
		entries[i].ahead = cmp.Or(entries[i].ahead, &ahead{}) // it is kept for the next chunk
	}
	err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
		if c.cache, err = n.takeCache(tx); err != nil {
			return err
		}
		if len(entries) > 1 && !n.sequential {
			c.workAhead(tx, entries, clock())
		}
		for _, e := range entries {
			if err := c.add(ctx, tx, e, clock()); err != nil {
				return err
			}
			if c.barrier {
				break
			}
		}
		c.cache.version, err = tx.Version()
		return err
	})
	if err != nil {
		return &chunk{n: n, barrier: true, alone: len(entries)}
	}
	c.cache.seen.tx = nil
	n.lastCache.Store(c.cache)
	for _, ce := range c.entries {
		ce.in.tx, ce.in.cache = nil, nil
	}
	return c
}

// add runs steps 1 to 10 for one entry and prepares step 11.
func (c *chunk) add(ctx context.Context, tx *store.Tx, e fetched, now int64) error {
	c.cache.at(now)
	in := &incoming{n: c.n, now: now, jobs: c.jobs, tx: tx, cache: c.cache, ahead: *e.ahead}
	err := in.run(ctx, e.Packet)
	var s *stop
	switch {
	case errors.Is(err, errNeedsNetwork):
		c.barrier, c.alone = true, 1
		return nil
	case err != nil && !errors.As(err, &s):
		return err
	}
	if err := in.conclude(ctx, err); err != nil {
		return err
	}
	ce := &chunkEntry{in: in, fetched: e}
	if ce.retried, err = tx.Retried(e.StreamID); err != nil {
		return err
	}
	c.entries = append(c.entries, ce)
	if in.changesPeer() {
		c.cache.forget(in.packet.From)
	}
	ce.releasePart()
	return c.prepareAnswer(tx, ce)
}

// releasePart drops the decoded copies of a file's part, which step 11 does not need. They
// are three times the size of the packet, and would stay until the page's receipts are sent.
func (ce *chunkEntry) releasePart() {
	if in := ce.in; in.content != nil && in.content.Type == filepart.PartType {
		in.packet.Payload, in.plaintext, in.content = nil, nil, &packet.Content{Type: filepart.PartType}
		in.ahead, *ce.ahead = ahead{}, ahead{}
	}
}

// prepareAnswer prepares the receipt of step 11 in tx. A contact reply, or a receipt
// that needs a refreshed descriptor, is left until after the commit.
func (c *chunk) prepareAnswer(tx *store.Tx, ce *chunkEntry) error {
	in := ce.in
	if !in.result.Outcome.Final() {
		c.barrier = true
		return nil
	}
	if in.replyDue() {
		ce.answer, c.barrier = true, true
		return nil
	}
	r := in.newReceipt()
	if r == nil {
		return nil
	}
	p, err := in.loadPeer(tx)
	if err != nil {
		return err
	}
	if !p.Usable(in.now) {
		ce.answer, c.barrier = true, true
		return nil
	}
	switch err = c.n.prepareReceipt(tx, c.cache.of(p.ID), p, r); {
	case isTransient(err):
		return err
	case err != nil: // there is no route: no receipt is sent
		return noteUnsent(tx, p.ID, r.body.MessageID, err, in.now)
	case r.renewal != nil:
		c.barrier = true // the renewal is recorded only after it is sent
	}
	ce.receipt = r
	return nil
}

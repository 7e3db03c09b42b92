package delivery

import (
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
	// An entry that this chunk does not reach keeps its results for the next chunk.
	for i := range entries {
		if entries[i].ahead == nil {
			entries[i].ahead = &ahead{}
		}
	}

	c := &chunk{n: n, jobs: jobs}
	err := n.store.Update(ctx, func(tx *store.Tx) error { return c.fill(ctx, tx, entries, clock) })
	if err != nil {
		return &chunk{n: n, barrier: true, alone: len(entries)}
	}

	// The transaction has ended, so nothing may refer to it any more.
	c.cache.seen.tx = nil
	n.lastCache.Store(c.cache)
	for _, entry := range c.entries {
		entry.in.tx = nil
		entry.in.cache = nil
	}
	return c
}

// fill adds entries to the chunk until one of them sets the barrier.
func (c *chunk) fill(ctx context.Context, tx *store.Tx, entries []fetched, clock func() int64) (err error) {
	c.cache, err = c.n.takeCache(tx)
	if err != nil {
		return err
	}
	if len(entries) > 1 && !c.n.sequential {
		c.workAhead(tx, entries, clock())
	}

	for _, entry := range entries {
		if err := c.add(ctx, tx, entry, clock()); err != nil {
			return err
		}
		if c.barrier {
			break
		}
	}

	c.cache.version, err = tx.Version()
	return err
}

// add runs steps 1 to 10 for one entry and prepares step 11.
func (c *chunk) add(ctx context.Context, tx *store.Tx, f fetched, now int64) error {
	c.cache.at(now)
	in := &incoming{
		n:     c.n,
		now:   now,
		jobs:  c.jobs,
		tx:    tx,
		cache: c.cache,
		ahead: *f.ahead,
	}

	disposition := in.run(ctx, f.Packet)
	if errors.Is(disposition, errNeedsNetwork) {
		c.barrier = true
		c.alone = 1
		return nil
	}
	if isLocalFailure(disposition) {
		return disposition
	}
	if err := in.conclude(ctx, disposition); err != nil {
		return err
	}

	retried, err := tx.Retried(f.StreamID)
	if err != nil {
		return err
	}
	entry := &chunkEntry{in: in, fetched: f, retried: retried}
	c.entries = append(c.entries, entry)

	if in.changesPeer() {
		c.cache.forget(in.packet.From)
	}
	entry.releasePart()
	return c.prepareAnswer(tx, entry)
}

// releasePart drops the decoded copies of a file's part, which step 11 does not need. They
// are three times the size of the packet, and would stay until the page's receipts are sent.
func (ce *chunkEntry) releasePart() {
	in := ce.in
	if in.content == nil || in.content.Type != filepart.PartType {
		return
	}

	in.packet.Payload = nil
	in.plaintext = nil
	in.content = &packet.Content{Type: filepart.PartType}
	in.ahead = ahead{}
	*ce.ahead = ahead{}
}

// prepareAnswer prepares the receipt of step 11 in tx. A contact reply, or a receipt
// that needs a refreshed descriptor, is left until after the commit.
func (c *chunk) prepareAnswer(tx *store.Tx, entry *chunkEntry) error {
	in := entry.in
	if !in.result.Outcome.Final() {
		c.barrier = true
		return nil
	}
	if in.replyDue() {
		c.answerAfterCommit(entry)
		return nil
	}

	receipt := in.newReceipt()
	if receipt == nil {
		return nil
	}
	sender, err := in.loadPeer(tx)
	if err != nil {
		return err
	}
	if !sender.Usable(in.now) {
		c.answerAfterCommit(entry)
		return nil
	}

	err = c.n.prepareReceipt(tx, c.cache.of(sender.ID), sender, receipt)
	if isTransient(err) {
		return err
	}
	if err != nil { // there is no route, so no receipt is sent
		return noteUnsent(tx, sender.ID, receipt.body.MessageID, err, in.now)
	}

	if receipt.renewal != nil {
		c.barrier = true // the renewal is recorded only after it is sent
	}
	entry.receipt = receipt
	return nil
}

// answerAfterCommit ends the chunk at an entry whose answer cannot be prepared in the transaction.
func (c *chunk) answerAfterCommit(entry *chunkEntry) {
	entry.answer = true
	c.barrier = true
}

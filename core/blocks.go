package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// BlockDecision is a decision to block or unblock a peer, with its status at the
// home relay.
type BlockDecision struct {
	ACEID, Name string
	Blocked     bool
	Revision    int64 // increases with each decision about the peer
	Confirmed   bool  // the relay has recorded the decision
	Superseded  bool  // the relay holds a later decision instead
}

// Block blocks a peer (05#blocks). The endpoint drops the peer's packets
// immediately, and the home relay refuses them once it has recorded the block.
//
// If the result's ACEID is set, the block is in effect locally even when an
// error is returned. Upkeep then retries sending it to the relay.
//
// Codes: invalid_argument and the relay codes (07#client-rules).
func (e *Endpoint) Block(ctx context.Context, aceID string) (BlockDecision, error) {
	return e.decideBlock(ctx, aceID, e.node.Block)
}

// Unblock removes a block. The peer becomes a stranger, but a valid permit that
// it still holds admits it again (05#blocks). Results and errors are as for
// [Endpoint.Block].
func (e *Endpoint) Unblock(ctx context.Context, aceID string) (BlockDecision, error) {
	return e.decideBlock(ctx, aceID, e.node.Unblock)
}

func (e *Endpoint) decideBlock(ctx context.Context, aceID string, decide func(context.Context, string, int64) (store.Block, error)) (BlockDecision, error) {
	now, err := e.now()
	if err != nil {
		return BlockDecision{}, err
	}
	b, err := decide(ctx, aceID, now)
	if err != nil {
		return BlockDecision{}, err
	}
	return e.registerDecision(ctx, b, now)
}

func (e *Endpoint) registerDecision(ctx context.Context, b store.Block, now int64) (BlockDecision, error) {
	b, failure := e.registerBlock(ctx, b, now)
	d := BlockDecision{
		ACEID: b.Peer, Blocked: b.Blocked, Revision: b.Revision,
		Confirmed: e.settled(b) && !b.Superseded, Superseded: b.Superseded,
	}
	err := e.store.View(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		d.Name, err = tx.Name(b.Peer)
		return err
	})
	if failure == nil {
		failure = err
	}
	return d, failure
}

func (e *Endpoint) settled(b store.Block) bool {
	return e.config.Relay != "" && b.Settled == e.config.Relay
}

// registerBlock sends a decision and its revision to the home relay (07#blocks),
// and returns the updated decision.
//
// A stale_revision response means that the relay holds a later decision, unless
// this one was sent before. In that case the first response was lost.
func (e *Endpoint) registerBlock(ctx context.Context, b store.Block, now int64) (store.Block, error) {
	relay := e.config.Relay
	if relay == "" {
		return b, fault.New(fault.InvalidArgument, "the decision is saved only locally because no relay is configured")
	}
	again := b.Posted == relay
	b.Posted = relay
	if err := e.saveBlock(ctx, b); err != nil {
		return b, err
	}
	err := e.onceRegistered(ctx, now, func() error {
		return e.client.Block(ctx, relay, relayapi.Block{Peer: b.Peer, Blocked: b.Blocked, Revision: b.Revision}, now)
	})
	stale := remoteError(err) == string(relayapi.StaleRevision)
	if err != nil && !stale {
		return b, err
	}
	b.Settled, b.Superseded = relay, stale && !again
	return b, e.saveBlock(context.WithoutCancel(ctx), b)
}

// saveBlock stores the status of a decision, unless a newer one has replaced it.
func (e *Endpoint) saveBlock(ctx context.Context, b store.Block) error {
	return e.store.Update(ctx, func(tx *store.Tx) error {
		current, _, err := tx.Block(b.Peer)
		if err != nil || current.Revision != b.Revision {
			return err
		}
		return tx.SetBlock(b)
	})
}

func (e *Endpoint) unsettledBlocks(ctx context.Context) (due []store.Block, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		due, err = tx.UnsettledBlocks(e.config.Relay)
		return err
	})
	return due, err
}

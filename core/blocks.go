package core

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core/store"
)

// BlockDecision is a decision to block or unblock a peer, with its status at the
// identity's relays.
type BlockDecision struct {
	ACEID, Name string
	Blocked     bool
	Revision    int64 // increases with each decision about the peer
	Confirmed   bool  // every relay has recorded the decision
	Superseded  bool  // the home relay holds a later decision instead
}

// Block blocks a peer (05#blocks). The endpoint drops the peer's packets
// immediately, and each relay refuses them once it has recorded the block.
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
	d, err := e.decideBlock(ctx, aceID, e.node.Unblock)
	if err == nil {
		_ = e.FeatureHost().Turn(ctx) // a feature may restore the contact; the next pull repeats what fails
	}
	return d, err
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
	b, failure := e.presence.Begin(now).RegisterBlock(ctx, b)
	d := BlockDecision{ACEID: b.Peer, Blocked: b.Blocked, Revision: b.Revision, Superseded: b.Superseded}
	err := e.store.View(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		lacking, err := e.presence.RelaysLacking(tx, b)
		if err != nil {
			return err
		}
		d.Confirmed = len(lacking) == 0 && !b.Superseded
		d.Name, err = tx.Name(b.Peer)
		return err
	})
	return d, cmp.Or(failure, err)
}

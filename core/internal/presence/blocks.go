package presence

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// RelaysLacking returns those of askedRelays that have not settled a decision.
func (s *Service) RelaysLacking(tx *store.Tx, b store.Block) (lacking []string, err error) {
	for _, relay := range s.askedRelays() {
		has := relay != "" && b.Settled == relay
		if relay != s.config.Relay {
			if has, err = tx.HasBlockAt(relay, b); err != nil {
				return nil, err
			}
		}
		if !has {
			lacking = append(lacking, relay)
		}
	}
	return lacking, nil
}

// RegisterBlock sends a decision to the relays that lack it (07#blocks), and returns the
// updated decision.
func (p *Publication) RegisterBlock(ctx context.Context, b store.Block) (store.Block, error) {
	if p.config.Relay == "" {
		return b, fault.New(fault.InvalidArgument, "the decision is saved only locally because no relay is configured")
	}
	var lacking []string
	err := p.store.View(ctx, func(tx *store.Tx) (err error) {
		lacking, err = p.RelaysLacking(tx, b)
		return err
	})
	if err != nil {
		return b, err
	}
	updated := b
	err = p.at(ctx, lacking, func(ctx context.Context, relay string) (err error) {
		if relay == p.config.Relay {
			updated, err = p.registerBlockAtHome(ctx, b, p.now)
			return err
		}
		if _, err := p.postBlock(ctx, relay, b, p.now); err != nil {
			return err
		}
		return p.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return tx.SetBlockAt(relay, b) })
	})
	return updated, err
}

// registerBlockAtHome is RegisterBlock for the home relay. A stale revision means that
// the relay holds a later decision, unless this one was sent before. In that case the
// first response was lost.
func (s *Service) registerBlockAtHome(ctx context.Context, b store.Block, now int64) (store.Block, error) {
	relay := s.config.Relay
	again := b.Posted == relay
	b.Posted = relay
	if err := s.saveBlock(ctx, b); err != nil {
		return b, err
	}
	stale, err := s.postBlock(ctx, relay, b, now)
	if err != nil {
		return b, err
	}
	b.Settled, b.Superseded = relay, stale && !again
	return b, s.saveBlock(context.WithoutCancel(ctx), b)
}

// postBlock sends a decision to a relay, and reports whether its revision is stale there.
func (s *Service) postBlock(ctx context.Context, relay string, b store.Block, now int64) (stale bool, err error) {
	err = s.OnceRegistered(ctx, relay, now, func() error {
		return s.client.Block(ctx, relay, relayapi.Block{Peer: b.Peer, Blocked: b.Blocked, Revision: b.Revision}, now)
	})
	if relayerr.Remote(err) == string(relayapi.StaleRevision) {
		return true, nil
	}
	return false, err
}

// saveBlock stores the status of a decision, unless a newer one has replaced it.
func (s *Service) saveBlock(ctx context.Context, b store.Block) error {
	return s.store.Update(ctx, func(tx *store.Tx) error {
		current, _, err := tx.Block(b.Peer)
		if err != nil || current.Revision != b.Revision {
			return err
		}
		return tx.SetBlock(b)
	})
}

// UnsettledBlocks returns the decisions that a working relay lacks.
func (p *Publication) UnsettledBlocks(ctx context.Context) (due []store.Block, err error) {
	err = p.store.View(ctx, func(tx *store.Tx) error {
		due, err = p.blocksMissingAt(tx, p.working()...)
		return err
	})
	return due, err
}

// UnconfirmedBlocks counts the decisions that at least one relay has not settled.
func (s *Service) UnconfirmedBlocks(tx *store.Tx) (int, error) {
	due, err := s.blocksMissingAt(tx, s.askedRelays()...)
	return len(due), err
}

// blocksMissingAt returns the decisions that one of the relays has not settled.
func (s *Service) blocksMissingAt(tx *store.Tx, relays ...string) (due []store.Block, err error) {
	listed := map[string]bool{}
	for _, relay := range relays {
		missingAt := tx.BlocksMissingAt
		if relay == s.config.Relay {
			missingAt = tx.UnsettledBlocks
		}
		missing, err := missingAt(relay)
		if err != nil {
			return nil, err
		}
		for _, b := range missing {
			if !listed[b.Peer] {
				listed[b.Peer], due = true, append(due, b)
			}
		}
	}
	return due, nil
}

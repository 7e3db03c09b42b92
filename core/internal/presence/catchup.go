package presence

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/store"
)

// RelaysBehind returns those of an identity's several relays that have missed a key
// change, a document or a block, for example because they were down.
func (s *Service) RelaysBehind(ctx context.Context) (behind []string) {
	if len(s.relays) <= 1 {
		return nil
	}
	// After a store error, the next upkeep updates every relay.
	_ = s.store.View(ctx, func(tx *store.Tx) error {
		states, err := s.StoredRelayStates(tx, s.config.Clock())
		if err != nil {
			return err
		}
		card, _, err := tx.Own(store.OwnCard)
		if err != nil {
			return err
		}
		for _, r := range states {
			if !r.Published || r.UnconfirmedBlocks > 0 || r.Home && !s.isCardCurrent(card) {
				behind = append(behind, r.URL)
			}
		}
		return nil
	})
	return behind
}

// CatchUp updates the relays if one that is behind is among those that work. It skips
// the others.
func (s *Service) CatchUp(ctx context.Context, failures map[string]error) error {
	if s.config.TemporaryRelay || !slices.ContainsFunc(s.RelaysBehind(ctx), func(relay string) bool { return failures[relay] == nil }) {
		return nil
	}
	now, err := s.now()
	if err != nil {
		return err
	}
	p := &Publication{Service: s, now: now, failures: failures}
	if err := p.publish(ctx, PublishOptions{Unasked: true}); err != nil {
		return err
	}
	due, err := p.UnsettledBlocks(ctx)
	for _, b := range due {
		if _, err := p.RegisterBlock(ctx, b); err != nil && !IsPartial(err) {
			return err
		}
	}
	return err
}

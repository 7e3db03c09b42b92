package presence

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
)

// FormerRelays returns the relays other than the current ones at which packets may wait.
func (s *Service) FormerRelays(m store.Move, now int64) []store.FormerRelay {
	return stillFormer(m, s.relays, now)
}

func stillFormer(m store.Move, current []string, now int64) []store.FormerRelay {
	return slices.DeleteFunc(slices.Clone(m.Former), func(f store.FormerRelay) bool { return f.Until <= now || slices.Contains(current, f.URL) })
}

// OwnRelays returns the current relays and the recent former ones. The owner chose them
// all, so they are exempt from the blocked-address policy.
func OwnRelays(ctx context.Context, db *store.Store, current []string, now int64) []string {
	relays := slices.Clone(current)
	// An unreadable record exempts nothing. The operation that needs it reports it.
	_ = db.View(ctx, func(tx *store.Tx) error {
		m, err := tx.Move()
		if err != nil {
			return err
		}
		for _, former := range stillFormer(m, current, now) {
			relays = append(relays, former.URL)
		}
		relays = append(relays, m.Also...)
		own, _, err := tx.Own(store.OwnDescriptor)
		if known := cmp.Or(m.Leaving, own.Relay); known != "" {
			relays = append(relays, known)
		}
		return err
	})
	return relays
}

// ForwardCard uploads the card record that names the new home to a former relay. That
// relay then stops listing the identity, and peers that look there find the new home
// (04#card-record). It returns the issuedAt of the last record that the relay accepted
// or permanently refused.
func (s *Service) ForwardCard(ctx context.Context, former store.FormerRelay, card store.Document) int64 {
	if card.Relay != s.config.Relay || card.IssuedAt == former.Card {
		return former.Card
	}
	if err := s.client.PutCard(ctx, former.URL, card.Raw); ctx.Err() != nil || err != nil && fault.CodeOf(err).Retryable() {
		return former.Card
	}
	return card.IssuedAt
}

// SaveFormer updates the record of a former relay, unless another move has changed it.
func (s *Service) SaveFormer(ctx context.Context, old, updated store.FormerRelay) error {
	return s.store.Update(ctx, func(tx *store.Tx) error {
		m, err := tx.Move()
		i := slices.Index(m.Former, old)
		if err != nil || i < 0 {
			return err
		}
		m.Former[i] = updated
		return tx.SetMove(m)
	})
}

package presence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// ErrWithdrawn is wrapped by operations that need a registration after Unregister.
var ErrWithdrawn = errors.New("the identity was unregistered from its relay and must be published again")

// Unregister removes the identity from its relays (07#registration), and reports whether
// it was registered. The identity must have a relay, and the caller holds the receive lock.
func (s *Service) Unregister(ctx context.Context) (registered bool, err error) {
	now, err := s.now()
	if err != nil {
		return false, err
	}
	// Set the mark first. A concurrent registration whose timestamp falls below
	// the relay's barrier must reserve a new one, and then sees the mark.
	before, err := s.withdraw(ctx, true)
	if err != nil {
		return false, err
	}
	was := make([]bool, len(s.relays))
	errs := s.AtRelays(ctx, s.relays, func(ctx context.Context, relay string, _ func()) (err error) {
		was[slices.Index(s.relays, relay)], err = s.unregister(ctx, relay, now)
		return err
	})
	registered, failed := slices.Contains(was, true), s.JoinRelayErrors(s.relays, errs)
	// Record what the relays have done, even if another one has used up the deadline.
	ctx = context.WithoutCancel(ctx)
	var left []string
	for i, relay := range s.relays {
		if errs[i] != nil {
			continue
		}
		left = append(left, relay)
		err := s.store.Update(ctx, func(tx *store.Tx) error {
			if err := tx.AddAudit(store.Audit{At: now, Event: audit.RelayUnregistered, Relay: relay}); err != nil {
				return err
			}
			return s.forgetPublication(tx, relay)
		})
		if err != nil {
			return registered, err
		}
	}
	switch {
	case failed == nil:
		return registered, nil
	case len(left) == 0:
		_, undo := s.withdraw(ctx, before)
		return false, errors.Join(failed, undo)
	}
	return registered, fmt.Errorf("unregistered at %s, but not at %w", strings.Join(left, ", "), failed)
}

// Withdrawn reports whether the owner has unregistered the identity and not published it
// since.
func (s *Service) Withdrawn(ctx context.Context) (withdrawn bool, err error) {
	err = s.store.View(ctx, func(tx *store.Tx) error {
		withdrawn, err = tx.Withdrawn()
		return err
	})
	return withdrawn, err
}

// withdraw sets the unregistered mark and returns its previous value.
func (s *Service) withdraw(ctx context.Context, withdrawn bool) (before bool, err error) {
	before, err = s.Withdrawn(ctx)
	if err != nil || before == withdrawn {
		return before, err
	}
	return before, s.store.Update(ctx, func(tx *store.Tx) error { return tx.SetWithdrawn(withdrawn) })
}

// errWithdrawn returns ErrWithdrawn with its code.
func errWithdrawn() error { return fault.Wrap(fault.NotRegistered, ErrWithdrawn) }

// unregister sends the request. The relay requires a timestamp after the last
// registration (07#registration), and must already have the current log.
func (s *Service) unregister(ctx context.Context, relay string, now int64) (registered bool, err error) {
	err = s.tryUnregister(ctx, relay, now)
	if !errors.Is(err, fault.NotRegistered) && s.NeedsRegistration(ctx, relay, err) {
		// The registration after a key change did not reach the relay.
		if _, err = s.registerWith(ctx, relay, now, true); err == nil {
			err = s.tryUnregister(ctx, relay, now)
		}
	}
	if errors.Is(err, fault.NotRegistered) {
		return false, nil
	}
	return err == nil, err
}

func (s *Service) tryUnregister(ctx context.Context, relay string, now int64) (err error) {
	for _, ahead := range conflictSteps {
		var at int64
		if at, err = s.reserveTimestamp(ctx, relay, now+ahead, true); err != nil {
			return err
		}
		if err = s.client.Unregister(ctx, relay, at); relayerr.Remote(err) != string(relayapi.IdentityConflict) {
			break
		}
	}
	return err
}

// forgetPublication records that nothing is published at a relay. It
// keeps the last timestamp, because the next registration must be later than the
// relay's barrier.
func (s *Service) forgetPublication(tx *store.Tx, relay string) error {
	last, _, err := tx.Registration(relay)
	if err != nil {
		return err
	}
	if err := tx.SetRegistration(relay, store.Registration{Timestamp: last.Timestamp}); err != nil {
		return err
	}
	if relay != s.config.Relay {
		return s.markRelayStateLost(tx, relay)
	}
	if err := tx.ForgetRelay(relay); err != nil {
		return err
	}
	for _, kind := range []store.DocumentKind{store.OwnDescriptor, store.OwnCard} {
		own, ok, err := tx.Own(kind)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		own.Relay = ""
		if err := tx.SetOwn(kind, own); err != nil {
			return err
		}
	}
	return nil
}

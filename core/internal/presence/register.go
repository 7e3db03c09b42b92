package presence

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
)

// relayHasLog reports whether, according to the store, the relay has accepted
// the current log.
func (s *Service) relayHasLog(ctx context.Context, relay string) (bool, error) {
	var known store.Registration
	err := s.store.View(ctx, func(tx *store.Tx) (err error) {
		known, _, err = tx.Registration(relay)
		return err
	})
	return known.KELEnd == s.config.Identity.State().LastHash(), err
}

// conflictSteps are the offsets, in seconds, tried for a registration's
// timestamp when the relay holds a newer one, for example after the local store
// was lost. All are within TIMESTAMP_WINDOW_SECONDS.
var conflictSteps = []int64{0, 2, 20, 120, 280}

// NeedsRegistration reports whether err shows that the relay lacks the identity
// or its current log, for example because registration failed after a key
// change. Requests then fail with future_seq, and documents with kel_conflict. A
// recovery replaces events, so requests may also fail with stale_seq, or with
// invalid_signature if another key had the same seq (07#errors).
func (s *Service) NeedsRegistration(ctx context.Context, relay string, err error) bool {
	if errors.Is(err, fault.NotRegistered) {
		return true
	}
	switch relayerr.Remote(err) {
	case string(relayapi.FutureSeq), string(fault.KELConflict):
		return true
	case string(relayapi.StaleSeq), string(fault.InvalidSignature):
		shown, err := s.relayHasLog(ctx, relay)
		return err == nil && !shown
	}
	return false
}

// OnceRegistered runs f. If the relay requires a registration, it registers and
// retries once.
func (s *Service) OnceRegistered(ctx context.Context, relay string, now int64, f func() error) error {
	err := f()
	if !s.NeedsRegistration(ctx, relay, err) {
		return err
	}
	if _, err := s.Register(ctx, relay, now); err != nil {
		return err
	}
	return f()
}

// Register registers the identity at a relay. Timestamps increase
// strictly, across processes (07#registration step 6). Code: not_registered if
// the owner has unregistered the identity.
func (s *Service) Register(ctx context.Context, relay string, now int64) (relayapi.Status, error) {
	return s.registerWith(ctx, relay, now, false)
}

// registerWith implements Register. unregistering allows a registration made only in
// order to unregister.
func (s *Service) registerWith(ctx context.Context, relay string, now int64, unregistering bool) (status relayapi.Status, err error) {
	for _, ahead := range conflictSteps {
		var at int64
		if at, err = s.reserveTimestamp(ctx, relay, now+ahead, unregistering); err != nil {
			return "", err
		}
		status, err = s.client.Register(ctx, relay, at)
		if err == nil {
			return status, s.recordRegistration(ctx, relay, status, at, now)
		}
		if relayerr.Remote(err) != string(relayapi.IdentityConflict) {
			return "", err
		}
	}
	return "", err
}

// reserveTimestamp reserves a timestamp for registering or unregistering.
func (s *Service) reserveTimestamp(ctx context.Context, relay string, now int64, unregistering bool) (at int64, err error) {
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		withdrawn, err := tx.Withdrawn()
		if err == nil && withdrawn && !unregistering {
			err = errWithdrawn()
		}
		if err != nil {
			return err
		}
		last, ok, err := tx.Registration(relay)
		if err != nil {
			return err
		}
		at = now
		if ok && !tooFarAhead(last.Timestamp, now) {
			at = max(now, last.Timestamp+1)
		}
		return tx.SetRegistration(relay, store.Registration{Timestamp: at, KELEnd: last.KELEnd})
	})
	return at, err
}

// recordRegistration records that the relay accepted the current log with
// timestamp at.
func (s *Service) recordRegistration(ctx context.Context, relay string, status relayapi.Status, at, now int64) error {
	log := s.config.Identity.State()
	err := s.store.Update(ctx, func(tx *store.Tx) error {
		if err := tx.AddAudit(store.Audit{At: now, Event: audit.RelayRegistered, Relay: relay, KELSeq: log.Seq()}); err != nil {
			return err
		}
		if status == relayapi.Registered {
			if err := s.markRelayStateLost(tx, relay); err != nil {
				return err
			}
		}
		last, _, err := tx.Registration(relay)
		if err != nil {
			return err
		}
		return tx.SetRegistration(relay, store.Registration{Timestamp: max(at, last.Timestamp), KELEnd: log.LastHash()})
	})
	if err == nil && status == relayapi.Registered {
		s.RequestUpkeep()
	}
	return err
}

// markRelayStateLost records that the relay has none of this identity's blocks and
// no descriptor. The card record stays marked as published, because its handle
// is fixed while the home relay is unchanged (04#card-record).
func (s *Service) markRelayStateLost(tx *store.Tx, relay string) error {
	if err := tx.ForgetSettledBlocks(relay); err != nil {
		return err
	}
	if err := tx.ForgetRelay(relay); err != nil {
		return err
	}
	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil || !ok || own.Relay != relay {
		return err
	}
	own.Relay = ""
	for _, other := range s.relays {
		if at, err := tx.DescriptorAt(other); err != nil {
			return err
		} else if at == own.IssuedAt {
			own.Relay = other
		}
	}
	return tx.SetOwn(store.OwnDescriptor, own)
}

// Registered asks the home relay whether the identity is registered with its current log.
func (s *Service) Registered(ctx context.Context) (bool, error) {
	now, err := s.now()
	if err != nil {
		return false, err
	}
	err = s.client.CheckInbox(ctx, s.config.Relay, now)
	if s.NeedsRegistration(ctx, s.config.Relay, err) {
		return false, nil
	}
	return err == nil, err
}

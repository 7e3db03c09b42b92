package relaysvc

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// denial is a not_permitted whose message reaches the client. Only the holder of an
// identity's key can provoke one, so it reveals nothing about other identities.
type denial string

func (d denial) Error() string { return string(d) }

// startRegistration applies [Config.Closed] or [Config.Reopen], or else reports
// what the store remembers.
func (s *Server) startRegistration(ctx context.Context) error {
	if s.config.Closed || s.config.Reopen {
		return s.setClosed(ctx, s.config.Closed)
	}
	closed, err := s.readClosed(ctx)
	switch {
	case closed:
		s.log.Warn("registration stays closed, because this relay was private or has invited or allowed identities; to let anyone register, set registration to open")
	case err == nil:
		s.log.Info("registration is open to anyone; for a private relay, set registration to closed")
	}
	return err
}

// SetClosed closes or reopens registration while the relay runs, also for the
// instances that have no setting of their own.
func (s *Server) SetClosed(closed bool) {
	if err := s.setClosed(context.Background(), closed); err != nil {
		s.log.Error("cannot store the mode of registration; reload again", "error", err)
	}
}

func (s *Server) setClosed(ctx context.Context, closed bool) error {
	s.closed.Store(closed)
	was, err := s.readClosed(ctx)
	if err != nil || was == closed {
		return err
	}
	if was {
		s.log.Warn("registration was closed and is now open to anyone")
	}
	if err := s.db.SetRegistrationClosed(ctx, closed); err != nil {
		return err
	}
	s.storeClosed.Store(closed)
	return nil
}

// readClosed reads the mode of registration, which another instance may have changed.
func (s *Server) readClosed(ctx context.Context) (bool, error) {
	closed, err := s.db.RegistrationClosed(ctx)
	if err == nil {
		s.storeClosed.Store(closed)
	}
	return closed, err
}

// Closed reports whether new identities need the operator's consent. It has
// another instance's change after the next [Operator.Status].
func (o Operator) Closed() bool { return o.server.closed.Load() || o.server.storeClosed.Load() }

// admit decides whether a verified registration may go on to 07#registration step
// 6. code is the value of [relayapi.HeaderRegistrationCode], which is used only if
// the identity needs it.
func (s *Server) admit(ctx context.Context, aceID, code string, now int64) error {
	if !s.closed.Load() {
		if closed, err := s.readClosed(ctx); !closed || err != nil {
			return err
		}
	}
	account, err := s.db.Account(ctx, aceID)
	known := !errors.Is(err, relaydb.Unknown)
	// An identity that has registered before is a member, unless the operator has
	// removed it: then it is both suspended and unregistered.
	if known && (err != nil || account.Registered || !account.Suspended) {
		return err
	}
	if allowed, err := s.db.HasAccess(ctx, relaydb.Allowed, aceID); allowed || err != nil {
		return err
	}
	if code == "" {
		return denial(relayapi.MessageClosed)
	}
	parsed, err := relayapi.ParseRegistrationCode(code)
	if err != nil {
		return denial(relayapi.MessageCodeRefused)
	}
	if known {
		if err := s.checkNewConsent(ctx, account, parsed.Digest()); err != nil {
			return err
		}
	}
	if err := s.db.Redeem(ctx, parsed.Digest(), aceID, now); !errors.Is(err, relaydb.Unknown) {
		return err
	}
	return s.redeemOtherPlace(ctx, parsed.Digest(), aceID, now)
}

// placesOf returns the invitations of the code with a digest.
func (s *Server) placesOf(ctx context.Context, digest string) ([]relaydb.Invitation, error) {
	all, err := s.db.Invitations(ctx)
	keys := storerule.Places(digest, storerule.MaxPlaces)
	return slices.DeleteFunc(all, func(i relaydb.Invitation) bool { return !slices.Contains(keys, i.Digest) }), err
}

// redeemOtherPlace spends one place of a code for several identities. An identity whose
// registration has failed keeps the place that it has.
func (s *Server) redeemOtherPlace(ctx context.Context, digest, aceID string, now int64) error {
	places, err := s.placesOf(ctx, digest)
	if err != nil {
		return err
	}
	for _, holder := range []string{aceID, ""} {
		for _, place := range places {
			if place.UsedBy != holder || place.ExpiresAt <= now {
				continue
			}
			if err := s.db.Redeem(ctx, place.Digest, aceID, now); !errors.Is(err, relaydb.Unknown) {
				return err
			}
		}
	}
	return denial(relayapi.MessageCodeRefused)
}

// checkNewConsent refuses a code that a removed member used before its removal.
// The store lets an identity redeem a code again, in case its registration fails.
func (s *Server) checkNewConsent(ctx context.Context, removed relaydb.Account, digest string) error {
	all, err := s.placesOf(ctx, digest)
	if slices.ContainsFunc(all, func(i relaydb.Invitation) bool {
		return i.UsedBy == removed.ACEID && i.CreatedAt <= removed.RetiredAt
	}) {
		return denial(relayapi.MessageCodeRefused)
	}
	return err
}

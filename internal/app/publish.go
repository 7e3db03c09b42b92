package app

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// Publish registers the identity and publishes its descriptor and card.
func (s *Session) Publish(ctx context.Context, o core.PublishOptions) (core.Published, error) {
	defer s.hold()()
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	p, err := s.Endpoint().Publish(ctx, o)
	if HandleTaken(err) {
		err = apperr.Hintf(err, "choose another one: ace --as %s publish --handle NAME", s.Identity().Name)
	}
	return p, err
}

// HandleTaken reports whether a relay refused a handle because somebody else has
// it, which is for good.
func HandleTaken(err error) bool {
	return apperr.RemoteIs(err, relayapi.HandleTaken)
}

// publishIfLost publishes for a store that never has, although peers have a descriptor:
// the store with its prekey is lost, and no retry opens until they find another
// (05#admission-recovery).
func (a *App) publishIfLost(ctx context.Context, s *Session) error {
	status, err := s.Endpoint().Status(ctx, core.StatusOptions{Offline: true})
	if err != nil || status.DescriptorAt != "" {
		return err
	}
	if _, err := s.Publish(ctx, core.PublishOptions{Unasked: true}); err != nil {
		return err
	}
	a.Warn("packets came for a prekey that this store never had: a new one is published, and their senders will try again")
	return nil
}

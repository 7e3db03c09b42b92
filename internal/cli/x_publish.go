package cli

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// publishNow registers the identity and publishes its descriptor and card.
func (s *session) publishNow(ctx context.Context, o core.PublishOptions) (core.Published, error) {
	defer s.hold()()
	ctx, cancel := s.app.deadline(ctx)
	defer cancel()
	p, err := s.Endpoint().Publish(ctx, o)
	if handleTaken(err) {
		err = hintf(err, "choose another one: ace --as %s publish --handle NAME", s.Identity().name)
	}
	return p, err
}

// handleTaken reports whether a relay refused a handle because somebody else has
// it, which is for good.
func handleTaken(err error) bool {
	return remoteIs(err, relayapi.HandleTaken)
}

// publishIfLost publishes for a store that never has, although peers have a descriptor:
// the store with its prekey is lost, and no retry opens until they find another
// (05#admission-recovery).
func (a *App) publishIfLost(ctx context.Context, s *session) error {
	status, err := s.Endpoint().Status(ctx, core.StatusOptions{Offline: true})
	if err != nil || status.DescriptorAt != "" {
		return err
	}
	if _, err := s.publishNow(ctx, core.PublishOptions{Unasked: true}); err != nil {
		return err
	}
	a.warn("packets came for a prekey that this store never had: a new one is published, and their senders will try again")
	return nil
}

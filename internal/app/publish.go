package app

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// Publish registers the identity and publishes its descriptor and card. It warns if
// some of several relays could not be updated.
func (s *Session) Publish(ctx context.Context, o core.PublishOptions) (core.Published, error) {
	p, err := s.publish(ctx, o)
	if p.Missed != nil {
		s.app.Warn("not every relay was updated, and ace tries again by itself: %v", p.Missed)
	}
	return p, err
}

func (s *Session) publish(ctx context.Context, o core.PublishOptions) (core.Published, error) {
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	p, err := s.Endpoint().Publish(ctx, o)
	if err == nil && p.Missed == nil {
		s.dropCode()
	}
	if HandleTaken(err) {
		err = apperr.SetHint(err, "choose another handle: %s", s.app.CommandLine(s.Identity().Name, "publish --handle NAME"))
	}
	return p, s.app.explainRelayAddress(s.Relay(), err)
}

// HandleTaken reports whether a relay refused a handle because another identity owns
// it. The failure is permanent.
func HandleTaken(err error) bool {
	return apperr.RemoteIs(err, relayapi.HandleTaken)
}

// publishIfLost publishes a descriptor if this store has never done so. After a
// store is lost, peers still encrypt to its prekey until they find a new one
// (05#admission-recovery).
func (a *App) publishIfLost(ctx context.Context, s *Session) error {
	status, err := s.Endpoint().Status(ctx, core.StatusOptions{Offline: true})
	if err != nil || status.DescriptorAt != "" {
		return err
	}
	if _, err := s.Publish(ctx, core.PublishOptions{Unasked: true}); err != nil {
		return err
	}
	a.Warn("some messages were encrypted to a key that this machine does not have; a new key is published, and the senders will retry")
	return nil
}

// ExpectedRequests returns why the card is open although the owner's setting is closed.
func (s *Session) ExpectedRequests(ctx context.Context) view.ExpectedRequests {
	counts, err := s.Endpoint().ExpectedRequests(context.WithoutCancel(ctx))
	if err != nil || s.Identity().Settings.Contact == descriptor.ContactOpen { // the caller's other reads report a broken store
		return view.ExpectedRequests{}
	}
	return counts
}

// DraftToPublish is [core.Endpoint.Draft] with a card that is open while requests are
// expected. Use it for a comparison with what the relay serves.
func (s *Session) DraftToPublish(ctx context.Context) (core.Draft, error) {
	d, err := s.Endpoint().Draft()
	if err == nil && len(s.ExpectedRequests(ctx)) > 0 {
		d.Card.Contact = descriptor.ContactOpen
	}
	return d, err
}

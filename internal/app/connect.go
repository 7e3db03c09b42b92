package app

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

// ConnectRequest is a contact request to send.
type ConnectRequest struct {
	Peer    string // an ACE ID; see [Session.ResolveOther]
	Profile string // profile ID; "" selects text
	Note    string // shown to the peer
}

// Connect sends a contact request and says, when it fails, what helps: a contact
// packet is never sent again by itself (05#contact-requests), and asking again is
// of no use where the peer does not hear it.
func (s *Session) Connect(ctx context.Context, r ConnectRequest) (core.Contact, error) {
	defer s.hold()()
	peer, profile := r.Peer, cmp.Or(r.Profile, config.ProfileText)
	c, err := s.Endpoint().Connect(ctx, peer, profile, r.Note)
	if err != nil {
		return c, s.notAsked(ctx, peer, profile, err)
	}
	events := len(s.Keys().Identity.State().Events())
	if c.State == string(admission.Pending) && c.HeldPermit <= s.Now() && events > wire.MaxStrangerKELEvents {
		s.app.Warn("your log has %d events, and of a stranger a peer takes at most %d: unless the peer holds you as admitted it drops the request, and only its invitation helps", events, wire.MaxStrangerKELEvents)
	}
	return c, nil
}

func (s *Session) notAsked(ctx context.Context, peer, profile string, failed error) error {
	code := fault.CodeOf(failed)
	if code.Category() == fault.Transient && ctx.Err() == nil {
		return apperr.Hintf(failed, "a contact request is never sent again by itself: run the command again later")
	}
	if code == fault.InvalidArgument && !slices.Contains(s.Identity().Settings.Profiles, profile) {
		return apperr.Hintf(failed, "enable it here: ace profile install %s && ace publish", profile)
	}
	if code == fault.InvalidArgument {
		return apperr.Hintf(failed, "the peer does not list it so: ace lookup shows the profiles of a peer")
	}
	if code != fault.NotPermitted {
		return failed
	}
	if s.Blocks(ctx, peer) {
		return apperr.Hintf(failed, "you have blocked the peer yourself: ace contact unblock lifts that")
	}
	return apperr.Hintf(failed, "ask the peer for an invitation, which ace contact import takes in, or to open contact")
}

// Blocks reports whether the identity itself has blocked a peer.
func (s *Session) Blocks(ctx context.Context, peer string) bool {
	defer s.hold()()
	k, err := s.Endpoint().KnownPeer(ctx, peer)
	return err == nil && k.State == view.StateBlocked
}

// AwaitPermit receives until the peer, who has been asked, has given a permit
// to send to it and is in one of the states: that of an invitation is held before any
// answer. A refusal takes the peer out of the admission table.
func (s *Session) AwaitPermit(ctx context.Context, peer string, states ...string) (core.Contact, error) {
	var found core.Contact
	err := s.Await(ctx, func(ctx context.Context) (done bool, err error) {
		found, done, err = s.Permitted(ctx, peer)
		if err == nil && found.State == "" {
			err = fault.New(fault.DeliveryRejected, "the peer declined the contact request")
		}
		return done && slices.Contains(states, found.State), err
	})
	return found, err
}

// Permitted reports whether a valid permit of the peer is held. The contact is zero
// for a peer that is not in the admission table.
func (s *Session) Permitted(ctx context.Context, peer string) (core.Contact, bool, error) {
	defer s.hold()()
	may, err := s.Endpoint().Permitted(ctx, peer)
	if err != nil {
		return core.Contact{}, false, err
	}
	c, _, err := s.Endpoint().Contact(ctx, peer)
	return c, may, err
}

package peers

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/pasted"
)

// ConnectRequest is a contact request to send.
type ConnectRequest struct {
	Peer    string // an ACE ID; see [Service.ResolveOther]
	Profile string // profile ID; "" selects text
	Note    string // shown to the peer
}

// Connect sends a contact request. It is repeated only if the relay's allowance for strangers
// has refused it, which is a warning. Errors carry a hint for the next step.
func (s *Service) Connect(ctx context.Context, r ConnectRequest) (core.Contact, error) {
	if err := s.LeaveLinkToOwner(ctx, r.Peer); err != nil {
		return core.Contact{}, err
	}
	if err := s.ReleaseBody(ctx, wire.NewString(r.Note)); err != nil {
		return core.Contact{}, err
	}
	peer, profile := r.Peer, cmp.Or(r.Profile, config.ProfileText)
	c, err := s.Endpoint().Connect(ctx, peer, profile, r.Note)
	if errors.Is(err, delivery.ErrRequestRepeated) {
		s.app.Warn("%v until the peer fetches the earlier ones; %s or a listener repeats yours", delivery.ErrRequestRepeated, s.Command("pull"))
		c, _, err = s.Endpoint().Contact(ctx, peer)
	}
	if err != nil {
		return c, s.connectError(ctx, peer, profile, err)
	}
	events := len(s.Keys().Identity.State().Events())
	if c.State == string(admission.Pending) && c.HeldPermit <= s.Now() && events > wire.MaxStrangerKELEvents {
		s.app.Warn("the history of your keys has %d entries, but peers accept at most %d from a stranger; unless this peer has already admitted you, it will drop the request and you need an invitation", events, wire.MaxStrangerKELEvents)
	}
	return c, nil
}

func (s *Service) connectError(ctx context.Context, peer, profile string, failed error) error {
	if app.RefusedByPolicy(failed) {
		return app.NoteRefused(failed)
	}
	code := fault.CodeOf(failed)
	if code.Category() == fault.Transient && ctx.Err() == nil {
		return apperr.SetHint(failed, "contact requests are not retried automatically; run the command again later")
	}
	if code == fault.InvalidArgument && !slices.Contains(s.Identity().Settings.Profiles, profile) {
		return apperr.SetHint(failed, "enable the profile first: ace profile install %s && ace publish", profile)
	}
	if code == fault.InvalidArgument {
		return apperr.SetHint(failed, "see which profiles the peer supports: %s; if this one is missing, the peer must install and publish it; "+
			"if it is listed, get the peer's manifest and run %s", s.Command("lookup "+peer), s.Command("profile install --replace FILE"))
	}
	if code != fault.NotPermitted {
		return failed
	}
	if d, err := s.Decide(ctx, peer, access.Queue); err == nil && d.Reason == access.Blocked {
		return apperr.Advise(failed, s.Reader(), s.Steps(ctx, d))
	}
	return apperr.SetHint(failed, "ask the peer to run ace pair and give you the link for ace join; an invitation for ace contact import works too")
}

// Blocks reports whether the identity itself has blocked a peer.
func (s *Service) Blocks(ctx context.Context, peer string) bool {
	c, _, err := s.Endpoint().Contact(ctx, peer)
	return err == nil && c.State == view.StateBlocked
}

// AwaitPermit receives until the peer has issued a permit and is in one of states.
// The state matters because an invitation provides a permit before any reply. A peer
// that declines disappears from the admission table.
func (s *Service) AwaitPermit(ctx context.Context, peer string, states ...string) (core.Contact, error) {
	var found core.Contact
	err := s.Await(ctx, func(ctx context.Context) (done bool, err error) {
		found, done, err = s.Permitted(ctx, peer)
		if err == nil && found.State == "" {
			err = s.DeclinedError(ctx, peer)
		}
		return done && slices.Contains(states, found.State), err
	})
	return found, err
}

// Permitted reports whether a valid permit of the peer is held. The contact is zero
// for a peer that is not in the admission table.
func (s *Service) Permitted(ctx context.Context, peer string) (core.Contact, bool, error) {
	may, err := s.Endpoint().Permitted(ctx, peer)
	if err != nil {
		return core.Contact{}, false, err
	}
	c, _, err := s.Endpoint().Contact(ctx, peer)
	return c, may, err
}

// FetchIfAwaited fetches before a message to a peer whose first permit may be waiting at
// the relay: in the request of an invitee, or in the answer to a request. The next permit of
// a lapsed contact may be waiting in its descriptor.
func (s *Service) FetchIfAwaited(ctx context.Context, peer string) {
	c, permitted, err := s.Permitted(ctx, peer)
	switch {
	case err != nil || permitted:
	case c.HeldPermit == 0 && (c.State == view.StatePending || c.State == view.StateAdmitted):
		s.fetchAwaited(ctx)
	case c.State == view.StateAdmitted:
		ctx, cancel := app.ShareOf(ctx, app.BeforeSendTimeout)
		defer cancel()
		_, _ = s.Endpoint().Lookup(ctx, peer) // the send reports a missing permit
	}
}

// ImportInvitation imports the invitation in a text that mail or chat may have wrapped,
// quoted or put words around.
func (s *Service) ImportInvitation(ctx context.Context, text []byte) (from core.Contact, err error) {
	readings := FindInvitation(text)
	if len(readings) == 0 {
		readings = [][]byte{text} // the strict parser says what is wrong
	}
	for _, text = range readings {
		if from, err = s.Endpoint().ImportInvitation(ctx, text); err == nil {
			return from, nil
		}
	}
	switch i, malformed := admission.DecodeInvitation(text); {
	case malformed == nil && i.Permit.Subject != s.ACEID():
		wrong := fault.New(fault.InvalidAuthorization, "this invitation was made for someone else, not for %s", s.Identity().Name)
		return from, apperr.SetHint(wrong, "select the invited identity with --as, or ask the peer for a new invitation")
	case fault.CodeOf(err).Category() == fault.Local:
		return from, err
	}
	return from, apperr.SetHint(err, "ask the peer for a new invitation, which lasts seven days, or for a short link from ace pair")
}

// FindInvitation returns the possible readings of the invitation in a pasted text.
func FindInvitation(text []byte) [][]byte { return pasted.Objects(string(text), `{"agent":`) }

package peers

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// ParseLink is [pairing.Parse] with a hint.
func ParseLink(text string) (pairing.Link, error) {
	link, err := pairing.Parse(text)
	switch {
	case err == nil:
		return link, nil
	case errors.Is(err, pairing.ErrNoLink):
		return link, apperr.SetHint(app.AsUsage(err), "a link looks like https://relay.example/join#..., and the other person makes it with ace pair or ace room invite")
	case errors.Is(err, pairing.ErrSeveral):
		return link, apperr.SetHint(app.AsUsage(err), "paste only the newest link")
	}
	return link, apperr.SetHint(app.AsUsage(err), "copy the whole link again; if a chat has wrapped it, run ace join alone and paste the whole message")
}

// JoinRequest is the argument of [Service.Join].
type JoinRequest struct {
	Link pairing.Link
	core.PairingNames
	// Alone says that [app.Session.Run] is not running, so Join may reopen the endpoint.
	Alone bool
}

// Join asks the maker of a link for contact. If the request cannot be sent yet, Join
// warns and returns the waiting pairing. The error for a link that no longer works names
// the cause.
func (s *Service) Join(ctx context.Context, r JoinRequest) (core.Pairing, error) {
	if r.Link.ForRoom {
		r.DisplayName = cmp.Or(userinput.Trim(r.DisplayName), s.NameForRoom(ctx))
	}
	r.Petname, r.DisplayName = userinput.Trim(r.Petname), cmp.Or(userinput.Trim(r.DisplayName), s.DisplayName())
	if s.Relay() == "" {
		return core.Pairing{}, s.app.ErrNoRelay(s.Identity())
	}
	if err := s.LeaveLinkToOwner(ctx, r.Link.Inviter); err != nil {
		return core.Pairing{}, err
	}
	if err := wire.CheckRelayURL(r.Link.Relay, s.app.URLPolicy(s.Identity())); err != nil {
		return core.Pairing{}, apperr.SetHint(apperr.Usagef("the link is for the development relay %s", r.Link.Relay), "join it with a new identity: ace --as NAME join")
	}
	if err := s.CheckLinkAddress(ctx, r.Link); err != nil {
		return core.Pairing{}, err
	}
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	warn := s.lostRules(ctx, r.Link.Inviter, r.Petname)
	if c, _, _ := s.Endpoint().Contact(ctx, r.Link.Inviter); c.State == view.StatePending {
		s.fetchAwaited(ctx)
	}
	p, err := s.Endpoint().Join(ctx, r.Link, r.PairingNames)
	if relayclient.IsUntrusted(err) && s.TrustLinkRelay(ctx, r.Link) {
		if !r.Alone { // Run follows the settings, and then sends the request
			s.warnIfUnreachable(r.Link)
			return p, nil
		}
		if err := s.ReloadSettings(ctx); err != nil {
			return p, err
		}
		p, err = s.Endpoint().Join(ctx, r.Link, r.PairingNames)
	}
	if !r.Link.ForRoom && (err == nil || p.Unfinished()) {
		warn()
	}
	if r.Replace {
		s.WarnOfPolicy(ctx) // a rule may use the inviter's old name
	}
	switch {
	case err == nil:
		if p.Unfinished() {
			s.warnIfUnreachable(r.Link)
		}
		return p, s.PairingError(p)
	case errors.Is(err, fault.BlockedAddress):
		return p, apperr.SetHint(err, "the link's relay has a private address and is not yours; a person can join it with a new identity: ace --as NAME join")
	case errors.As(err, new(*core.NameConflict)):
		return p, apperr.SetHint(app.AsUsage(err), "choose another name, or add --replace to move the name %s to the maker of this link", r.Petname)
	case errors.Is(err, fault.InvalidArgument):
		return p, app.AsUsage(err)
	case errors.Is(err, delivery.ErrChangesPolicy):
		return p, err
	case s.Blocks(ctx, r.Link.Inviter):
		return p, apperr.SetHint(err, "to undo that: %s", s.Command("contact unblock "+s.PeerArgument(ctx, r.Link.Inviter)))
	case errors.Is(err, fault.NotPermitted): // the relay does not reveal a block (07#send)
		return p, apperr.SetHint(fault.New(fault.NotPermitted, "the person who made the link does not accept your request"),
			"ask them for a new link; if they have blocked you, they must first run ace contact unblock")
	case !p.Unfinished() || apperr.NetworkHint(err) != "" || errors.Is(context.Cause(ctx), context.Canceled):
		return p, err
	case errors.Is(err, fault.UnknownPeer):
		s.app.Warn("the person who made the link has been offline for a week; your request follows when they are back")
	case isInboxFull(err):
		s.app.Warn("the relay has no room for your request until the person who made the link fetches the earlier ones")
	default:
		s.app.Warn("your request has not reached the relay yet, and is repeated: %v", err)
	}
	return p, nil
}

// warnIfUnreachable names the step that lets the maker of a link answer an identity whose
// relays are all self-signed. Only the members of such a relay know its key, and its
// address is often private. The step also completes a pairing that has already begun.
func (s *Service) warnIfUnreachable(link pairing.Link) {
	keys := s.Identity().Settings.RelayKeys
	if slices.ContainsFunc(s.Relays(), func(own string) bool { return own == link.Relay || keys[own] == "" }) {
		return
	}
	s.app.Warn("your relay is self-signed, so the person who made the link can answer only if they use or trust it; otherwise receive at their relay too: %s",
		s.Command("identity relay add "+link.Relay))
}

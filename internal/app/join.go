package app

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/userinput"
	"github.com/ace-toolkit/ace/internal/view"
)

// ParseLink is [pairing.Parse] with a hint.
func ParseLink(text string) (pairing.Link, error) {
	link, err := pairing.Parse(text)
	switch {
	case err == nil:
		return link, nil
	case errors.Is(err, pairing.ErrNoLink):
		return link, apperr.Hintf(AsUsage(err), "a link looks like https://relay.example/join#..., and the other person makes it with ace pair")
	case errors.Is(err, pairing.ErrSeveral):
		return link, apperr.Hintf(AsUsage(err), "paste only the newest link")
	}
	return link, apperr.Hintf(AsUsage(err), "copy the whole link again; if a chat has wrapped it, run ace join alone and paste the whole message")
}

// AdoptLink prepares the App for making a link's relay the home relay of an identity that
// has none, or of a new one. That is a person's decision, because the relay may have a
// private address. AdoptLink fails if the link no longer works, so that no identity is
// created for it.
func (a *App) AdoptLink(ctx context.Context, link pairing.Link) error {
	address, err := a.checkLink(ctx, link)
	if err == nil {
		a.Options.Relay = address
	}
	return err
}

// checkLink returns the address of a link's relay, if the link still works.
func (a *App) checkLink(ctx context.Context, link pairing.Link) (string, error) {
	if a.Now() >= link.ExpiresAt {
		return "", LinkError(core.PairingExpired, link.ExpiresAt)
	}
	address := a.LinkAddress(link)
	if dev, err := a.FindDevRelay(); err == nil && dev == link.Relay {
		address = RelayDev
	}
	if _, err := a.RelayURL(address, a.Options.AllowLoopback); err != nil {
		return "", err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	served, err := a.LookupOwn(ctx, link.Relay, link.Inviter, wire.Development, a.Now())
	if err != nil {
		return "", apperr.WithHint(err, "nothing was created; check that this machine can reach %s, and try again", link.Relay)
	}
	if served.Card != nil && served.Card.Contact != descriptor.ContactOpen {
		return "", LinkError(core.PairingClosed, link.ExpiresAt)
	}
	return address, nil
}

// JoinRequest is the argument of [Session.Join].
type JoinRequest struct {
	Link pairing.Link
	core.PairingNames
	// Alone says that [Session.Run] is not running, so Join may reopen the endpoint.
	Alone bool
}

// Join asks the maker of a link for contact. If the request cannot be sent yet, Join
// warns and returns the waiting pairing. The error for a link that no longer works names
// the cause.
func (s *Session) Join(ctx context.Context, r JoinRequest) (core.Pairing, error) {
	r.Petname, r.DisplayName = userinput.Trim(r.Petname), cmp.Or(userinput.Trim(r.DisplayName), s.DisplayName())
	if s.Relay() == "" {
		return core.Pairing{}, ErrNoRelay(s.Identity())
	}
	if err := LeaveLinkToOwner(ctx, s, r.Link.Inviter); err != nil {
		return core.Pairing{}, err
	}
	if err := wire.CheckRelayURL(r.Link.Relay, s.app.URLPolicy(s.Identity())); err != nil {
		return core.Pairing{}, apperr.Hintf(apperr.Usagef("the link is for the development relay %s", r.Link.Relay), "join it with a new identity: ace --as NAME join")
	}
	if err := CheckNewAddress(ctx, s, r.Link.Relay, r.Link.Fingerprint); err != nil {
		return core.Pairing{}, err
	}
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	if c, _, _ := s.Endpoint().Contact(ctx, r.Link.Inviter); c.State == view.StatePending {
		s.fetchAwaited(ctx)
	}
	p, err := s.Endpoint().Join(ctx, r.Link, r.PairingNames)
	if relayclient.IsUntrusted(err) && s.trustLinkRelay(ctx, r.Link) {
		if !r.Alone { // Run follows the settings, and then sends the request
			s.warnIfUnreachable(r.Link)
			return p, nil
		}
		if err := s.reloadSettings(ctx); err != nil {
			return p, err
		}
		p, err = s.Endpoint().Join(ctx, r.Link, r.PairingNames)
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
		return p, apperr.Hintf(err, "the link's relay has a private address and is not yours; a person can join it with a new identity: ace --as NAME join")
	case errors.As(err, new(*core.NameConflict)):
		return p, apperr.Hintf(AsUsage(err), "choose another name, or add --replace to move the name %s to the maker of this link", r.Petname)
	case errors.Is(err, fault.InvalidArgument):
		return p, AsUsage(err)
	case s.Blocks(ctx, r.Link.Inviter):
		return p, apperr.Hintf(err, "to undo that: %s", s.Command("contact unblock "+s.PeerArgument(ctx, r.Link.Inviter)))
	case errors.Is(err, fault.NotPermitted): // the relay does not reveal a block (07#send)
		return p, apperr.Hintf(fault.New(fault.NotPermitted, "the person who made the link does not accept your request"),
			"ask them for a new link; if they have blocked you, they must first run ace contact unblock")
	case !p.Unfinished() || apperr.NetworkHint(err) != "" || errors.Is(context.Cause(ctx), context.Canceled):
		return p, err
	case errors.Is(err, fault.UnknownPeer):
		s.app.Warn("the person who made the link has been offline for a week; your request follows when they are back")
	default:
		s.app.Warn("your request has not reached the relay yet, and is repeated: %v", err)
	}
	return p, nil
}

// warnIfUnreachable names the step that lets the maker of a link answer an identity whose
// relays are all self-signed. Only the members of such a relay know its key, and its
// address is often private. The step also completes a pairing that has already begun.
func (s *Session) warnIfUnreachable(link pairing.Link) {
	keys := s.Identity().Settings.RelayKeys
	if slices.ContainsFunc(s.Relays(), func(own string) bool { return own == link.Relay || keys[own] == "" }) {
		return
	}
	s.app.Warn("your relay is self-signed, so the person who made the link can answer only if they use or trust it; otherwise receive at their relay too: %s",
		s.Command("identity relay add "+link.Relay))
}

// trustLinkRelay saves the key in a link for a relay that no authority vouches for, and
// reports whether it did. A link is remote input: it never changes how a relay that the
// identity or a contact uses is verified, and the blocked-address policy applies.
func (s *Session) trustLinkRelay(ctx context.Context, link pairing.Link) bool {
	id := *s.Identity()
	if link.Fingerprint == "" || s.usesRelay(ctx, link.Relay) {
		return false
	}
	n, err := s.app.Network(ctx)
	if err != nil || n.CheckLinkRelay(ctx, link, s.app.URLPolicy(&id)) != nil {
		return false
	}
	err = s.app.ChangeSettings(&id, func(settings *config.Settings) error {
		setRelayKey(settings, link.Relay, cmp.Or(settings.RelayKeys[link.Relay], link.Fingerprint))
		return nil
	})
	return err == nil
}

// usesRelay reports whether the identity or a contact uses a relay, or that is unknown.
func (s *Session) usesRelay(ctx context.Context, relay string) bool {
	contacts, err := s.Endpoint().Contacts(ctx)
	if err != nil {
		return true
	}
	relays := slices.AppendSeq(slices.Clone(s.Relays()), maps.Keys(s.Identity().Settings.RelayKeys))
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		for _, c := range contacts {
			raw, err := tx.Descriptor(c.ACEID)
			if err != nil {
				return err
			}
			if agent, err := descriptor.DecodeStored(raw); err == nil { // a blocked peer may have none
				relays = append(relays, agent.Relays...)
			}
		}
		return nil
	})
	return err != nil || slices.ContainsFunc(relays, func(used string) bool { return hostAndPort(used) == hostAndPort(relay) })
}

// hostAndPort returns the part of a relay's URL to which a trusted key applies.
func hostAndPort(url string) string {
	_, rest, _ := strings.Cut(url, "://")
	authority, _, _ := strings.Cut(rest, "/")
	return authority
}

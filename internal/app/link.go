package app

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
)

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
	if dev, err := a.DevRelays().Find(); err == nil && dev == link.Relay {
		address = RelayDev
	}
	if _, err := a.RelayURL(address, a.Options.AllowLoopback); err != nil {
		return "", err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	served, err := a.LookupOwn(ctx, link.Relay, link.Inviter, wire.Development, a.Now())
	if err != nil {
		return "", apperr.DefaultHint(err, "nothing was created; check that this machine can reach %s, and try again", link.Relay)
	}
	if served.Card != nil && served.Card.Contact != descriptor.ContactOpen {
		return "", LinkError(core.PairingClosed, link.ExpiresAt)
	}
	return address, nil
}

// TrustLinkRelay saves the key in a link for a relay that no authority vouches for, and
// reports whether it did. A link is remote input: it never changes how a relay that the
// identity or a contact uses is verified, and the blocked-address policy applies.
func (s *Session) TrustLinkRelay(ctx context.Context, link pairing.Link) bool {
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

// LinkError tells a joiner why a link does not work. state is that of the failed pairing.
func LinkError(state string, expiresAt int64) error {
	var err error
	switch state {
	case core.PairingExpired:
		err = fault.New(fault.Expired, "the link has expired; it was valid until %s at the latest", view.UTC(expiresAt))
	case core.PairingDeclined:
		err = fault.New(fault.DeliveryRejected, "the person who made the link declined")
	case core.PairingUsed:
		err = fault.New(fault.NotPermitted, "the link was already used")
	case core.PairingClosed:
		err = fault.New(fault.NotPermitted, "the link was already used or cancelled")
	default:
		err = fault.New(fault.NotPermitted, "the link was cancelled")
	}
	return apperr.SetHint(err, "ask for a new link, which the other person makes with ace pair or ace room invite")
}

// CheckLinkAddress is [CheckNewAddress] for the relay of a link.
func (s *Session) CheckLinkAddress(ctx context.Context, link pairing.Link) error {
	return CheckNewAddress(ctx, s, link.Relay, link.Fingerprint)
}

package app

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
)

// IsRegistered reports whether an identity has a relay and has ever been published.
func IsRegistered(ctx context.Context, s *Session) (bool, error) {
	_, at, err := s.Endpoint().OwnCard(ctx)
	return at != "" && s.Relay() != "", err
}

// Register publishes an identity that has never been published. It uses code if that is for
// the identity's relay. [Session.Run] must not be running.
func Register(ctx context.Context, s *Session, code relayapi.RegistrationCode) error {
	if done, err := IsRegistered(ctx, s); err != nil || done {
		return err
	}
	return publishWithCode(ctx, s, code)
}

func publishWithCode(ctx context.Context, s *Session, code relayapi.RegistrationCode) error {
	if s.Relay() == "" {
		return s.app.ErrNoRelay(s.Identity())
	}
	if code.Relay() == s.Relay() && code.Digest() != s.Identity().Settings.RegisteredWith {
		if err := s.UseCode(ctx, code); err != nil {
			return err
		}
	}
	_, err := s.Publish(ctx, core.PublishOptions{Unasked: true})
	return err
}

// RegisterForLink is [Register] for a person who is about to join a link. An identity
// without a relay gets the link's. code is used only if the link has none.
func RegisterForLink(ctx context.Context, s *Session, link pairing.Link, code relayapi.RegistrationCode) error {
	if s.Relay() == "" {
		address, err := s.app.checkLink(ctx, link)
		if err != nil {
			return err
		}
		if err := setHomeRelay(ctx, s, address); err != nil {
			return err
		}
	}
	if link.Code.Relay() != "" {
		code = link.Code
	}
	return ExplainSpentLink(Register(ctx, s, code), link, code)
}

// ExplainSpentLink names the cause if err is a relay's refusal of code, and code is the
// link's own. It returns any other error unchanged.
func ExplainSpentLink(err error, link pairing.Link, code relayapi.RegistrationCode) error {
	if !errors.Is(err, relayclient.ErrCodeRefused) || link.Code.Relay() == "" || code.Digest() != link.Code.Digest() {
		return err
	}
	return apperr.SetHint(fault.New(fault.NotPermitted, "the link was already used, or its registration code has expired"),
		"ask for a new link with a new code, which the other person makes with ace pair or ace room invite")
}

// RegisterWithCode publishes an identity at the relay of a code, which becomes its home
// relay if it has none. [Session.Run] must not be running.
func RegisterWithCode(ctx context.Context, s *Session, code relayapi.RegistrationCode) error {
	if s.Relay() == "" {
		if err := setHomeRelay(ctx, s, RelayAddress(code.Relay(), s.app.acceptedKey(code.Relay(), code.Fingerprint(), ""))); err != nil {
			return err
		}
	}
	if err := CheckNewAddress(ctx, s, code.Relay(), code.Fingerprint()); err != nil {
		return err
	}
	if err := CheckCodeRelay(s, code); err != nil {
		return err
	}
	return publishWithCode(ctx, s, code)
}

// CheckCodeRelay fails unless a code is for the identity's home relay.
func CheckCodeRelay(s *Session, code relayapi.RegistrationCode) error {
	if s.Relay() == code.Relay() {
		return nil
	}
	return apperr.SetHint(apperr.Usagef("the code is for %s, but your home relay is %s", code.Relay(), s.Relay()),
		"to use both: %s", s.Command("identity relay add "+code.Relay()+" --registration-code-file -"))
}

// setHomeRelay gives an open identity its first relay, if that relay answers.
func setHomeRelay(ctx context.Context, s *Session, address string) error {
	id := *s.Identity()
	if id.Settings.Handle != "" {
		return apperr.SetHint(apperr.Usagef("joining would claim the permanent handle %s", id.Settings.Handle), "to confirm that, run %s", s.Command("join"))
	}
	url, err := s.app.RelayURL(address, s.app.Options.AllowLoopback)
	if err != nil {
		return err
	}
	choose := func(settings *config.Settings) error {
		settings.Relay, settings.Dev, settings.FollowDev = url, OnLoopback(url), address == RelayDev
		return nil
	}
	_ = choose(&id.Settings)
	asking, cancel := s.app.Deadline(ctx)
	defer cancel()
	if _, err := s.app.AskHealth(asking, url, s.app.URLPolicy(&id)); err != nil {
		return err
	}
	if err := s.app.ChangeSettings(&id, choose); err != nil {
		return err
	}
	return s.ReloadSettings(ctx)
}

package app

import (
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
)

func (a *App) Loopback(id *Identity) bool { return id.Settings.Dev || a.Options.AllowLoopback }

// HomeRelay returns the URL of an identity's home relay for this call, "" when
// it has none.
func (a *App) HomeRelay(id *Identity) (string, error) {
	s := id.Settings
	given := a.Options.Relay
	if given == "" {
		given = a.Config().Identities[id.Name].Relay
	}
	if given == "" && s.FollowDev {
		if url, err := a.FindDevRelay(); err == nil {
			return url, nil
		}
	}
	if given == "" {
		given = s.Relay
	}
	if given == "" {
		return "", nil
	}
	url, err := a.RelayURL(given, a.Loopback(id))
	if err == nil && s.Dev && !OnLoopback(url) {
		return "", apperr.Hintf(apperr.Usagef("the identity %q was made for development and %s is not on this machine", id.Name, url),
			"make another identity with ace init --name NAME --relay URL")
	}
	return url, err
}

// RelayURL returns the canonical URL of what was given as --relay.
func (a *App) RelayURL(given string, loopback bool) (string, error) {
	if given == RelayDev {
		return a.AwaitDevRelay(devRelayWait)
	}
	policy := wire.Production
	if loopback {
		policy = wire.Development
	}
	url, err := wire.NormalizeRelayURL(given)
	if err == nil {
		err = wire.CheckRelayURL(url, policy)
	}
	if err != nil {
		return "", apperr.Hintf(apperr.Usagef("relay %q: %v", given, err), "a relay is https://HOST; --allow-loopback takes http://localhost:PORT for development")
	}
	return url, nil
}

func OnLoopback(url string) bool { return wire.IsLoopbackName(wire.RelayHost(url)) }

func (a *App) URLPolicy(id *Identity) wire.URLPolicy {
	if a.Loopback(id) {
		return wire.Development
	}
	return wire.Production
}

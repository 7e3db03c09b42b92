package cli

import "github.com/ace-toolkit/ace/core/wire"

func (a *App) loopback(id *identity) bool { return id.settings.Dev || a.Options.AllowLoopback }

// homeRelay returns the URL of an identity's home relay for this call, "" when
// it has none.
func (a *App) homeRelay(id *identity) (string, error) {
	s := id.settings
	given := a.Options.Relay
	if given == "" {
		given = a.Config().Identities[id.name].Relay
	}
	if given == "" && s.FollowDev {
		if url, err := a.findDevRelay(); err == nil {
			return url, nil
		}
	}
	if given == "" {
		given = s.Relay
	}
	if given == "" {
		return "", nil
	}
	url, err := a.relayURL(given, a.loopback(id))
	if err == nil && s.Dev && !onLoopback(url) {
		return "", hintf(usagef("the identity %q was made for development and %s is not on this machine", id.name, url),
			"make another identity with ace init --name NAME --relay URL")
	}
	return url, err
}

// relayURL returns the canonical URL of what was given as --relay.
func (a *App) relayURL(given string, loopback bool) (string, error) {
	if given == relayDev {
		return a.awaitDevRelay(devRelayWait)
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
		return "", hintf(usagef("relay %q: %v", given, err), "a relay is https://HOST; --allow-loopback takes http://localhost:PORT for development")
	}
	return url, nil
}

func onLoopback(url string) bool { return wire.IsLoopbackName(wire.RelayHost(url)) }

package app

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/devrelay"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Loopback reports whether an identity may use relays on this machine.
func (a *App) Loopback(id *Identity) bool { return id.Settings.Dev || a.Options.AllowLoopback }

// HomeRelay returns the URL of an identity's home relay for this call, "" when
// it has none.
func (a *App) HomeRelay(id *Identity) (string, error) { return a.homeRelay(id, a.Options.Relay) }

// IsTemporary reports whether url is the identity's relay only because of
// Options.Relay. Such a relay does not move the identity.
func (a *App) IsTemporary(id *Identity, url string) bool {
	if a.Options.Relay == "" {
		return false
	}
	stored, _ := a.homeRelay(id, "") // "" if it is unusable
	return url != stored
}

// homeRelay returns the URL of given, or of the stored relay if given is "".
func (a *App) homeRelay(id *Identity, given string) (string, error) {
	s := id.Settings
	if given == "" {
		given = a.Config().Identities[id.Name].Relay
	}
	if given == "" && s.FollowDev {
		given = a.followedRelay(s.Relay)
	}
	if given == RelayDev {
		relays := a.DevRelays()
		if own, runs := relays.Running(s.Relay); runs && own.Suite == relays.Suite {
			given = own.URL
		}
	}
	if given == "" {
		given = s.Relay
	}
	if given == "" {
		return "", nil
	}
	return a.relayFor(id, given)
}

// relayFor is [App.RelayURL] for a relay of an identity.
func (a *App) relayFor(id *Identity, given string) (string, error) {
	url, err := a.RelayURL(given, a.Loopback(id))
	if err == nil && id.Settings.Dev && !onThisMachine(url) {
		return "", apperr.SetHint(apperr.Usagef("the identity %q is for development and cannot use %s, which is not on this machine", id.Name, url),
			"create another identity with ace init --name NAME --relay URL")
	}
	return url, err
}

// RelayURL returns the canonical URL of what was given as --relay. For the address
// URL#FINGERPRINT of a self-signed relay, it also calls [App.TrustRelays].
func (a *App) RelayURL(given string, loopback bool) (string, error) {
	given = userinput.Trim(given)
	if given == RelayDev {
		return a.DevRelays().Await(devrelay.LaunchWait)
	}
	policy := wire.Production
	if loopback {
		policy = wire.Development
	}
	given, fingerprint, err := cutFingerprint(given)
	if err != nil {
		return "", err
	}
	url, err := wire.NormalizeRelayURL(given)
	if err == nil {
		err = wire.CheckRelayURL(url, policy)
	}
	if err != nil {
		return "", apperr.SetHint(apperr.Usagef("relay %q: %v", given, err), "use https://HOST, or for development --relay dev or --allow-loopback with http://127.0.0.1:PORT")
	}
	if fingerprint != "" {
		a.TrustRelays(map[string]string{url: fingerprint})
	}
	return url, nil
}

// OnLoopback reports whether a relay URL has one of the three hosts of a development relay.
func OnLoopback(url string) bool { return wire.IsLoopbackName(wire.RelayHost(url)) }

// onThisMachine is [OnLoopback] for all loopback addresses. A relay with TLS can use any of them.
func onThisMachine(url string) bool {
	addr, err := netip.ParseAddr(wire.RelayHost(url))
	return OnLoopback(url) || err == nil && addr.IsLoopback()
}

// URLPolicy returns which relay URLs an identity accepts.
func (a *App) URLPolicy(id *Identity) wire.URLPolicy {
	if a.Loopback(id) {
		return wire.Development
	}
	return wire.Production
}

// explainRelayAddress adds a hint if a development relay rejected a signature
// because the request used another name for this machine.
func (a *App) explainRelayAddress(used string, err error) error {
	if !apperr.RemoteIs(err, fault.InvalidSignature) || !OnLoopback(used) {
		return err
	}
	port := used[strings.LastIndex(used, ":"):]
	relays, _ := a.DevRelays().List() // without them, the general hint applies
	for _, d := range relays {
		if d.URL != used && strings.HasSuffix(d.URL, port) {
			return apperr.SetHint(fmt.Errorf("this relay's address is %s, but you used %s: %w", d.URL, used, err), "use --relay %s", d.URL)
		}
	}
	return err
}

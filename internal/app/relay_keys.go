package app

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// givenKeys holds the fingerprints of self-signed relays that the user has given to this
// process. An identity's settings keep those of the relays that it then uses.
type givenKeys struct {
	mu      sync.Mutex
	byRelay map[string]string
}

// TrustRelays trusts the given keys of self-signed relays in this process, unless the
// identity already has a key for the relay. They must come from the user.
func (a *App) TrustRelays(fingerprints map[string]string) {
	a.given.mu.Lock()
	defer a.given.mu.Unlock()
	if a.given.byRelay == nil {
		a.given.byRelay = map[string]string{}
	}
	maps.Copy(a.given.byRelay, fingerprints)
}

// relayKeys returns the keys that an identity with the given settings trusts. The key of
// the registration code is among them only if its relay is in chosen, the relays that
// the owner is about to use.
func (a *App) relayKeys(s config.Settings, chosen ...string) map[string]string {
	keys := map[string]string{}
	add := func(more map[string]string) { // a key applies to every URL with its host and port
		for relay := range more {
			maps.DeleteFunc(keys, func(other, _ string) bool { return sameServer(other, relay) })
		}
		maps.Copy(keys, more)
	}
	if code := a.Options.RegistrationCode; slices.Contains(chosen, code.Relay()) {
		if key := a.acceptedKey(code.Relay(), code.Fingerprint(), ""); key != "" {
			keys[code.Relay()] = key
		}
	}
	a.given.mu.Lock()
	defer a.given.mu.Unlock()
	add(a.given.byRelay)
	add(s.RelayKeys)
	return keys
}

// acceptedKey decides how to verify a relay for which a code or a link offers a key. Anyone
// can write such a text, so the offer counts only if no identity other than except uses
// the relay. Otherwise the result is that identity's key, or "" for certificate authorities.
func (a *App) acceptedKey(relay, offered, except string) string {
	if offered == "" {
		return ""
	}
	names, err := a.Identities()
	if err != nil {
		return ""
	}
	accepted := offered
	for _, name := range names {
		s, err := config.ReadSettings(a.IdentityDir(name))
		if err != nil || name == except { // an identity without readable settings cannot use a relay
			continue
		}
		configured, key, _ := cutFingerprint(a.Config().Identities[name].Relay)
		configured, _ = wire.NormalizeRelayURL(configured)
		for other, key := range s.RelayKeys {
			if sameServer(other, relay) {
				return key
			}
		}
		if key != "" && sameServer(configured, relay) {
			return key
		}
		if slices.ContainsFunc(append(ownRelays(s), configured), func(own string) bool { return sameServer(own, relay) }) {
			accepted = ""
		}
	}
	return accepted
}

// LinkAddress returns the address under which a link's relay can become a home relay. It
// has the link's key only if no identity uses that relay yet.
func (a *App) LinkAddress(link pairing.Link) string {
	return RelayAddress(link.Relay, a.acceptedKey(link.Relay, link.Fingerprint, ""))
}

// ownRelays returns the home relay, which may be "", and the other relays.
func ownRelays(s config.Settings) []string { return append([]string{s.Relay}, s.MoreRelays...) }

// sameServer reports whether one trusted key would apply to both relay URLs.
func sameServer(a, b string) bool { return hostAndPort(a) == hostAndPort(b) }

// currentSettings returns the settings of the identity to act as, or none.
func (a *App) currentSettings() (s config.Settings) {
	if name, err := a.IdentityName(); err == nil && CheckName(name) == nil {
		s, _ = config.ReadSettings(a.IdentityDir(name)) // opening the identity reports a failure
	}
	return s
}

// keepRelayKeys adds the given keys of an identity's own relays to its settings, except
// for the relays that it used before.
func (a *App) keepRelayKeys(s *config.Settings, before []string) {
	for relay, fingerprint := range a.relayKeys(*s, ownRelays(*s)...) {
		if slices.Contains(ownRelays(*s), relay) && !slices.Contains(before, relay) {
			setRelayKey(s, relay, fingerprint)
		}
	}
}

// setRelayKey changes a copy of the map, which other copies of the settings share. An
// empty fingerprint removes the key.
func setRelayKey(s *config.Settings, relay, fingerprint string) {
	keys := map[string]string{relay: fingerprint}
	for other, key := range s.RelayKeys {
		if other != relay {
			keys[other] = key
		}
	}
	if fingerprint == "" {
		delete(keys, relay)
	}
	s.RelayKeys = keys
}

// SetRelayKey replaces the key that an identity trusts for the relay at URL#FINGERPRINT.
// A URL alone removes the key, so that a certificate authority must vouch for the relay.
func (a *App) SetRelayKey(id *Identity, address string) (relay, fingerprint string, err error) {
	if address, fingerprint, err = cutFingerprint(address); err != nil {
		return "", "", err
	}
	if relay, err = a.RelayURL(address, a.Loopback(id)); err != nil {
		return "", "", err
	}
	return relay, fingerprint, a.ChangeSettings(id, func(s *config.Settings) error {
		setRelayKey(s, relay, fingerprint)
		return nil
	})
}

// cutFingerprint splits the address URL#FINGERPRINT of a self-signed relay.
func cutFingerprint(address string) (url, fingerprint string, err error) {
	url, typed, found := strings.Cut(address, "#")
	fingerprint = strings.ReplaceAll(userinput.Word(typed), ":", "")
	switch {
	case found && strings.HasSuffix(url, "/join"):
		return "", "", apperr.SetHint(apperr.Usagef("that is a link, not the URL of a relay"), "use it with ace join")
	case found && !relayapi.IsFingerprint(fingerprint):
		return "", "", apperr.SetHint(apperr.Usagef("relay %q: the fingerprint after # must have 64 hex digits", url), "copy the whole address that ace relay status shows")
	}
	return url, fingerprint, nil
}

// RelayAddress returns a relay's URL with its fingerprint, if that is not "".
func RelayAddress(url, fingerprint string) string {
	if fingerprint == "" {
		return url
	}
	return url + "#" + fingerprint
}

package core

import (
	"context"
	"crypto/x509"
	"net/http"
	"net/url"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/wire"
)

// Network says how to reach relays. The zero value connects directly and trusts
// the system's certificate authorities.
type Network struct {
	// RootCAs are the trusted certificate authorities; nil means the system's.
	RootCAs *x509.CertPool
	// Proxy, if not nil, selects the proxy for the home relay. Use
	// [http.ProxyFromEnvironment] to follow HTTPS_PROXY and NO_PROXY.
	Proxy func(*http.Request) (*url.URL, error)
	// PeerProxy, if not nil, is an http or https proxy for all other relays. The
	// blocked-address policy still applies; see [relayclient.Config].
	PeerProxy *url.URL
	// RegistrationCode admits a new identity to a private home relay. It is sent
	// only to the relay that it names; see [relayapi.ParseRegistrationCode].
	RegistrationCode relayapi.RegistrationCode
	// RelayKeys maps the canonical URL of a self-signed relay to the fingerprint of its
	// TLS key. That key is trusted for that relay alone, and any other is refused.
	RelayKeys map[string]string
}

func (n Network) newClient(c relayclient.Config) *relayclient.Client {
	c.RootCAs, c.Proxy, c.PeerProxy = n.RootCAs, n.Proxy, n.PeerProxy
	c.RegistrationCode, c.RelayKeys = n.RegistrationCode, n.RelayKeys
	return relayclient.New(c)
}

// anonymousClient returns a client without an identity, for a relay that the owner chose.
func (n Network) anonymousClient(relay string, urls wire.URLPolicy) *relayclient.Client {
	return n.newClient(relayclient.Config{URLs: urls, Configured: []string{relay}})
}

// RelayHealth is the result of a relay's public health check.
type RelayHealth = relayclient.Health

// AskHealth checks anonymously whether a relay is serving requests. The URL must
// come from the owner, because the blocked-address policy is not applied.
//
// Codes: as [relayclient.Client.Health].
func AskHealth(ctx context.Context, relay string, urls wire.URLPolicy) (RelayHealth, error) {
	return Network{}.AskHealth(ctx, relay, urls)
}

// AskHealth is the function [AskHealth] over this network.
func (n Network) AskHealth(ctx context.Context, relay string, urls wire.URLPolicy) (RelayHealth, error) {
	client := n.anonymousClient(relay, urls)
	defer client.Close()
	return client.Health(ctx, relay)
}

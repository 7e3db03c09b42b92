package relayclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/ace-toolkit/ace/core/relayapi"
)

// KeyMismatchError reports that a self-signed relay has presented a key other than the one
// in Config.RelayKeys. It comes with the code relay_unavailable, because a laptop on
// another network may reach some other machine at the relay's private address.
type KeyMismatchError struct {
	Relay              string
	Trusted, Presented string // fingerprints
}

func (e *KeyMismatchError) Error() string {
	return fmt.Sprintf("%s presented the TLS key %.16s..., but you trust %.16s...", e.Relay, e.Presented, e.Trusted)
}

// pinnedTransport uses a separate connection pool for each relay with a trusted key.
type pinnedTransport struct {
	others *http.Transport
	pinned map[string]*http.Transport // by host and port
}

// withRelayKeys returns a transport that verifies the relays in c.RelayKeys by their keys,
// and is base for all other hosts.
func withRelayKeys(base *http.Transport, c Config) http.RoundTripper {
	if len(c.RelayKeys) == 0 {
		return base
	}
	t := &pinnedTransport{others: base, pinned: map[string]*http.Transport{}}
	for relay, fingerprint := range c.RelayKeys {
		at, err := url.Parse(relay)
		if err != nil {
			continue // no request can name it
		}
		pinned := base.Clone()
		// The key is the relay's identity, so the certificate's issuer, names and dates are not checked.
		pinned.TLSClientConfig.InsecureSkipVerify = true
		pinned.TLSClientConfig.VerifyConnection = func(s tls.ConnectionState) error {
			// net/http uses the same settings for an https proxy.
			if s.ServerName != "" && s.ServerName != at.Hostname() {
				return verifyChain(s, c.RootCAs)
			}
			if presented := relayapi.Fingerprint(s.PeerCertificates[0].RawSubjectPublicKeyInfo); presented != fingerprint {
				return &KeyMismatchError{Relay: relay, Trusted: fingerprint, Presented: presented}
			}
			return nil
		}
		t.pinned[at.Host] = pinned
	}
	return t
}

// verifyChain is the default verification of crypto/tls.
func verifyChain(s tls.ConnectionState, roots *x509.CertPool) error {
	o := x509.VerifyOptions{DNSName: s.ServerName, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range s.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := s.PeerCertificates[0].Verify(o)
	return err
}

func (t *pinnedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if pinned := t.pinned[req.URL.Host]; pinned != nil {
		return pinned.RoundTrip(req)
	}
	return t.others.RoundTrip(req)
}

// CloseIdleConnections is called by [http.Client.CloseIdleConnections].
func (t *pinnedTransport) CloseIdleConnections() {
	t.others.CloseIdleConnections()
	for _, pinned := range t.pinned {
		pinned.CloseIdleConnections()
	}
}

// IsUntrusted reports whether err is the refusal of a certificate that no trusted
// authority has signed for the relay.
func IsUntrusted(err error) bool { return errors.As(err, new(*tls.CertificateVerificationError)) }

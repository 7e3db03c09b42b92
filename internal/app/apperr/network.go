package apperr

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"

	"github.com/ace-toolkit/ace/core/dial"
	"github.com/ace-toolkit/ace/core/relayclient"
)

// NetworkHint returns the next step for a refused certificate, a failed proxy or an
// operator's refusal, and "" for other errors. Retrying does not fix these
// causes.
func NetworkHint(err error) string {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	proxy, isProxy := errors.AsType[*dial.ProxyError](err)
	mismatch, isMismatch := errors.AsType[*relayclient.KeyMismatchError](err)
	switch {
	case isMismatch:
		return "if the operator has replaced the key, get the new address from the operator and run: ace identity relay trust " + mismatch.Relay + "#FINGERPRINT; otherwise another machine is answering, so check your network"
	case errors.Is(err, relayclient.ErrPrivateRelay):
		return "ask the relay's operator to allow this ACE ID (ace relay allow), or for a registration code (ace relay invite), which you pass with --registration-code-file"
	case errors.Is(err, relayclient.ErrCodeRefused):
		return "ask the relay's operator for a new code (ace relay invite) and pass it with --registration-code-file"
	case errors.Is(err, relayclient.ErrRelayFull):
		return "ask the relay's operator to free some space (ace relay status); queued messages are retried"
	case errors.Is(err, relayclient.ErrHandleLimit):
		return "wait up to 24 hours, or if this is a development relay, restart it with --no-limits"
	case errors.Is(err, relayclient.ErrBanned):
		return "ask the relay's operator to lift the ban (ace relay unban)"
	case errors.As(err, new(x509.HostnameError)):
		return "the certificate is for another host; check the URL"
	case isInvalid && invalid.Reason == x509.Expired:
		return "check the clock of this machine; if it is correct, the server's operator must renew the certificate"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "for a self-signed relay that is new to you, use a code from ace relay invite or the address URL#FINGERPRINT; for one that you already use, get that address from its operator and run ace identity relay trust; if your organisation has its own certificate authority, trust it: ace config set network.ca_file FILE"
	case isProxy && proxy.Status == http.StatusProxyAuthRequired:
		return "the proxy needs valid credentials in its URL; see ace help network"
	case isProxy:
		return "check HTTPS_PROXY, NO_PROXY and [network] in the configuration, and that the proxy can reach the relay; see ace help network"
	}
	return ""
}

// AddressHint returns the next step if the identity's self-signed relay may have a new
// address, and "" for other errors.
func AddressHint(err error) string {
	e, ok := errors.AsType[*relayclient.AddressError](err)
	switch {
	case !ok || NetworkHint(err) != "":
		return ""
	case e.Announced:
		return "your relay has a new address; move there: ace identity move " + e.Address
	}
	return "your self-signed relay may be stopped, so try again later; if its operator says that it has a new address, run: ace identity move " + e.Address
}

package config

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// networkConfig says how to reach relays.
type networkConfig struct {
	// Proxy replaces HTTPS_PROXY and NO_PROXY for the home relay.
	Proxy proxyURL `toml:"proxy"`
	// PeerProxy is the proxy for all other relays.
	PeerProxy proxyURL `toml:"peer_proxy" default:"none"`
	// CAFile has certificate authorities to trust in addition to the system's.
	CAFile string `toml:"ca_file"`
}

func (n *networkConfig) check(c checker) {
	c.fail("proxy", n.Proxy.normalise())
	c.fail("peer_proxy", n.PeerProxy.normalise())
	if n.CAFile != "" && !filepath.IsAbs(n.CAFile) && !strings.HasPrefix(n.CAFile, "~/") {
		c.fail("ca_file", errors.New("must be an absolute path or start with ~/"))
	}
}

// proxyURL is the URL of a proxy, noProxy, or "" if unset. It may contain a password.
type proxyURL string

const noProxy proxyURL = "none"

// normalise adds a missing scheme. Its error does not quote the value.
func (p *proxyURL) normalise() error {
	text := userinput.Trim(string(*p))
	if word := proxyURL(userinput.Word(text)); word == "" || word == noProxy {
		*p = word
		return nil
	}
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Trim(u.Path+u.RawQuery+u.Fragment, "/") != "" {
		return errors.New("must be none or a URL such as http://proxy.example:3128, with a percent-encoded password if any")
	}
	*p = proxyURL(text)
	return nil
}

// url returns a normalised value as a URL, or nil if there is no proxy.
func (p proxyURL) url() *url.URL {
	if p == "" || p == noProxy {
		return nil
	}
	u, _ := url.Parse(string(p)) // checked by normalise
	return u
}

// String hides the credentials.
func (p proxyURL) String() string {
	if u := p.url(); u != nil && u.User != nil {
		u.User = url.User("xxxxx")
		return u.String()
	}
	return string(p)
}

// Printable returns a valid value of key without the secrets that it contains.
func Printable(key tomlfile.Key, value any) any {
	text, isText := value.(string)
	switch t, _ := TypeOf(key); {
	case isText && t == reflect.TypeFor[secretURL]():
		return secretURL(text).String()
	case isText && t == reflect.TypeFor[proxyURL]():
		p := proxyURL(text)
		_ = p.normalise() // an invalid value is never printed
		return p.String()
	}
	return value
}

// CheckEnvironment fails if the proxy variable that applies is not a URL. net/http
// would ignore it and connect directly. The error does not quote the value.
func (n networkConfig) CheckEnvironment(p Process) error {
	name := "HTTPS_PROXY"
	if p.Env(name) == "" {
		name = "https_proxy"
	}
	text := p.Env(name)
	if n.Proxy != "" || text == "" {
		return nil
	}
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	if u, err := url.Parse(text); err != nil || u.Hostname() == "" {
		return errors.New(name + " must be a URL such as http://proxy.example:3128, with a percent-encoded password if any")
	}
	return nil
}

// maxCAFile is the size limit of network.ca_file in bytes. It fits a complete
// system bundle several times.
const maxCAFile = 4 << 20

// Resolve reads the CA file and returns the settings for an endpoint. home is the
// user's home folder.
func (n networkConfig) Resolve(ctx context.Context, home string) (core.Network, error) {
	network := core.Network{Proxy: http.ProxyFromEnvironment, PeerProxy: n.PeerProxy.url()}
	if n.Proxy != "" {
		network.Proxy = func(req *http.Request) (*url.URL, error) {
			if wire.IsLoopbackName(wire.RelayHost(req.URL.Scheme + "://" + req.URL.Host)) {
				return nil, nil // the proxy would connect to its own machine
			}
			return n.Proxy.url(), nil
		}
	}
	if n.CAFile == "" {
		return network, nil
	}
	var err error
	if network.RootCAs, err = readCAs(ctx, n.CAFile, home); err != nil {
		return network, apperr.SetHint(apperr.Usagef("network.ca_file: %v", err), "name a file with PEM or DER certificates: ace config set network.ca_file FILE")
	}
	return network, nil
}

// readCAs returns the system's certificate authorities and those in a file.
func readCAs(ctx context.Context, typed, home string) (*x509.CertPool, error) {
	path, err := userinput.Path(typed, home)
	if err != nil {
		return nil, err
	}
	data, err := userinput.ReadFile(ctx, path, maxCAFile)
	if err != nil {
		return nil, err
	}
	system, _ := x509.SystemCertPool() // a minimal container has none
	pool := cmp.Or(system, x509.NewCertPool())
	if pool.AppendCertsFromPEM(userinput.UTF8(data)) {
		return pool, nil
	}
	certs, _ := x509.ParseCertificates(data)
	if len(certs) == 0 {
		return nil, errors.New(path + " contains no certificate")
	}
	for _, cert := range certs {
		pool.AddCert(cert)
	}
	return pool, nil
}

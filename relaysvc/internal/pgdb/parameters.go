package pgdb

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// libpq, and so psql, has connection parameters that the driver does not know. The
// driver would send them to the server, which refuses the connection. This file
// applies them, or explains why one cannot be applied.

// clientSettings are the effects of those parameters.
type clientSettings struct {
	keepAlive       net.KeepAliveConfig
	minTLS, maxTLS  uint16
	address         netip.Addr // of hostaddr
	applicationName string     // unless application_name is set
}

// set applies a parameter. It reports false for one that the driver or the server
// handles. The error does not quote the value.
func (s *clientSettings) set(name, value string) (known bool, err error) {
	only := func(accepted ...string) error {
		if value == "" || slices.Contains(accepted, strings.ToLower(value)) {
			return nil
		}
		if len(accepted) == 0 {
			return fmt.Errorf("has the parameter %s, which the relay does not support; remove it", name)
		}
		return fmt.Errorf("has a value of %s that the relay does not support; use %s, or remove it", name, strings.Join(accepted, " or "))
	}
	number := func() int {
		n, bad := strconv.Atoi(cmp.Or(value, "0"))
		if bad != nil {
			err = fmt.Errorf("needs a whole number for %s", name)
		}
		return max(n, 0)
	}
	tlsVersion := func() uint16 {
		err = only("tlsv1", "tlsv1.1", "tlsv1.2", "tlsv1.3")
		return map[string]uint16{"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}[strings.ToLower(value)]
	}
	switch name {
	case "keepalives":
		s.keepAlive.Enable = number() != 0 || value == ""
	case "keepalives_idle":
		s.keepAlive.Idle = time.Duration(number()) * time.Second
	case "keepalives_interval":
		s.keepAlive.Interval = time.Duration(number()) * time.Second
	case "keepalives_count":
		s.keepAlive.Count = number()
	case "ssl_min_protocol_version":
		s.minTLS = tlsVersion()
	case "ssl_max_protocol_version":
		s.maxTLS = tlsVersion()
	case "hostaddr":
		if s.address, err = netip.ParseAddr(value); err != nil {
			err = fmt.Errorf("needs one IP address for hostaddr; list several servers as hosts")
		}
	case "fallback_application_name":
		s.applicationName = value
	case "tcp_user_timeout", "sslcompression", "gsslib", "gssdelegation", "load_balance_hosts":
		// These have no effect here. Every operation has its own timeout, servers do not
		// compress, GSSAPI is not used, and only the primary is accepted.
	case "gssencmode":
		err = only("disable", "prefer")
	case "requiressl":
		err = only("0")
	case "replication":
		err = only("false", "off", "no", "0")
	case "sslcrl", "sslcrldir", "requirepeer", "sslkeylogfile", "scram_client_key", "scram_server_key",
		"oauth_issuer", "oauth_client_id", "oauth_client_secret", "oauth_scope":
		// Ignoring one of these would weaken a check that the operator asked for.
		err = only()
	case "client_encoding":
		return value == "auto", nil // libpq takes it from the locale
	default:
		return false, nil
	}
	return true, err
}

// checkParameters refuses the parameters in a URL's query that cannot be applied.
func checkParameters(query string) error {
	values, _ := url.ParseQuery(query) // the driver reports a malformed query
	for name := range values {
		if _, err := new(clientSettings).set(name, values.Get(name)); err != nil {
			return err
		}
	}
	return nil
}

// applyParameters takes libpq's own parameters out of those for the server, and applies
// them to c.
func applyParameters(c *pgconn.Config) error {
	s := clientSettings{keepAlive: net.KeepAliveConfig{Enable: true}}
	for name, value := range c.RuntimeParams {
		known, err := s.set(name, value)
		if err != nil {
			return err
		}
		if known {
			delete(c.RuntimeParams, name)
		}
	}
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], s.applicationName, "ace relay")
	// A negative KeepAlive turns the probes off unless KeepAliveConfig enables them.
	c.DialFunc = (&net.Dialer{KeepAlive: -1, KeepAliveConfig: s.keepAlive}).DialContext
	for _, server := range append([]*pgconn.FallbackConfig{{Host: c.Host, TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		if t := server.TLSConfig; t != nil {
			t.MinVersion, t.MaxVersion = cmp.Or(s.minTLS, t.MinVersion), cmp.Or(s.maxTLS, t.MaxVersion)
		}
		if s.address.IsValid() && (server.Host != c.Host || strings.HasPrefix(c.Host, "/")) {
			return fmt.Errorf("has hostaddr without exactly one host name; write the address as the host")
		}
	}
	if s.address.IsValid() {
		c.LookupFunc = func(context.Context, string) ([]string, error) { return []string{s.address.String()}, nil }
	}
	return nil
}

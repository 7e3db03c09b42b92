// Package relayclient is the low-level HTTP client for ACE relays
// (07#client-rules), including the event stream of 07#listen. Most programs use
// package core instead.
//
// Create a [Client] with [New]. Its methods take the relay's base URL and, for
// signed requests, the current time in Unix seconds. The package does not log.
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
//
// # Trust
//
// Responses are size-limited and parsed strictly, but not verified. The caller
// must verify every descriptor, card record and packet. Unless a relay is listed
// in Config.Configured, each connection is subject to the blocked-address
// policy, which refuses private and other non-public addresses. The client does
// not follow redirects, and uses only the proxies in its [Config].
//
// # Errors
//
// Errors carry the codes of 07#client-rules. relay_unavailable and
// relay_protocol_error are transient. relay_rejected, blocked_address,
// not_registered, not_permitted and unknown_peer are permanent. See
// [ResponseError].
package relayclient

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/dial"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// Config configures a [Client]. The zero value allows anonymous requests to
// public HTTPS relays.
type Config struct {
	// Identity signs requests; nil allows only those that need no signature.
	Identity *kel.Identity
	// URLs selects the accepted relay URLs. [wire.Development] also allows
	// loopback addresses, and plain HTTP to them.
	URLs wire.URLPolicy
	// Configured lists the canonical URLs of relays chosen by the owner, which may
	// have any address. All other URLs are treated as coming from a peer and are
	// subject to the blocked-address policy (07#client-rules). The first is the home
	// relay; see [AddressError].
	Configured []string
	// RootCAs are the trusted certificate authorities; nil means the system's.
	RootCAs *x509.CertPool
	// RelayKeys maps the canonical URL of a self-signed relay to the [relayapi.Fingerprint]
	// of its TLS key. For that host and port, the key replaces RootCAs.
	RelayKeys map[string]string
	// Proxy, if not nil, selects the proxy for the relays in Configured, as
	// [http.Transport.Proxy] does. It is never used for other relays, because
	// such a proxy resolves the host beyond the blocked-address policy.
	Proxy func(*http.Request) (*url.URL, error)
	// PeerProxy, if not nil, is an http or https proxy for all other relays. The
	// client resolves and checks their hosts itself and requests a tunnel to a
	// checked IP address.
	PeerProxy *url.URL
	// RegistrationCode is presented when registering at the relay that it names,
	// and is never sent elsewhere.
	RegistrationCode relayapi.RegistrationCode
	// Timeout limits how long a request may move no bytes in either direction, including
	// while it connects; 0 means 30 seconds. A request that moves less than 1,000 bytes a
	// second times out too, but later. There is no limit on the total time.
	Timeout time.Duration
	// Idle limits how long a stream may deliver nothing, not even a heartbeat. 0
	// means 5 minutes; chapter 07 does not specify a heartbeat interval.
	Idle time.Duration

	// Transport, if not nil, replaces the HTTP transport, for tests without a
	// network. The blocked-address policy is then not applied.
	Transport http.RoundTripper

	// Trace, if not nil, is called when an HTTP attempt gets a response or fails,
	// possibly from several goroutines at once.
	Trace func(Exchange)
	// Heard, if not nil, is called whenever a stream delivers data, including
	// heartbeats.
	Heard func()
	// HomeDate, if not nil, is called with the Date header of each response of the home relay, the
	// time that the request has taken, and the relay's refusal or nil.
	HomeDate func(date time.Time, took time.Duration, refusal error)

	testOnlyResolve dial.Resolver                                  // nil: the system's
	testOnlyWait    func(ctx context.Context, seconds int64) error // nil: a timer
	testOnlyConnect func(ctx context.Context, network, address string) (net.Conn, error)
}

const (
	defaultTimeout = 30 * time.Second
	defaultIdle    = 5 * time.Minute
)

// Client sends requests to relays and reuses its connections. It is
// safe for concurrent use.
type Client struct {
	id            *kel.Identity
	urls          wire.URLPolicy
	configured    map[string]bool
	home, homeKey string // the first of Config.Configured, and its fingerprint or ""
	code          relayapi.RegistrationCode
	timeout       time.Duration
	idle          time.Duration
	wait          func(ctx context.Context, seconds int64) error
	trace         func(Exchange)                        // may be nil
	heard         func()                                // may be nil
	homeDate      func(time.Time, time.Duration, error) // may be nil

	batches *batchRoutes
	rooms   *rooms

	// Two pools, so that a connection made without the address policy never
	// carries a request that needs it.
	own, other *http.Client
}

// New returns a client. Call [Client.Close] to release its connections.
func New(c Config) *Client {
	client := &Client{
		id:         c.Identity,
		urls:       c.URLs,
		code:       c.RegistrationCode,
		configured: make(map[string]bool, len(c.Configured)),
		timeout:    failpoint.Silence(orDefault(c.Timeout, defaultTimeout)),
		idle:       failpoint.Silence(orDefault(c.Idle, defaultIdle)),
		wait:       wait,
		trace:      c.Trace,
		heard:      c.Heard,
		homeDate:   c.HomeDate,
		rooms:      &rooms{},
		batches:    &batchRoutes{relays: map[string]batchRoute{}},
	}
	if c.testOnlyWait != nil {
		client.wait = c.testOnlyWait
	}
	if len(c.Configured) > 0 {
		client.home, client.homeKey = c.Configured[0], c.RelayKeys[c.Configured[0]]
	}
	for _, relay := range c.Configured {
		client.configured[relay] = true
	}
	resolve := c.testOnlyResolve
	if resolve == nil {
		resolve = dial.SystemResolver
	}
	client.own = client.newHTTP(&dial.Dialer{Resolve: resolve, Allowed: dial.Any, Connect: c.testOnlyConnect}, c.Proxy, c)
	client.other = client.newHTTP(&dial.Dialer{
		Resolve: resolve, Allowed: relayapi.Unblocked(c.URLs), Proxy: c.PeerProxy, ProxyCAs: c.RootCAs, Connect: c.testOnlyConnect,
	}, nil, c)
	return client
}

func orDefault(d, otherwise time.Duration) time.Duration {
	if d == 0 {
		return otherwise
	}
	return d
}

// As returns a client that shares c's connections but signs as id. Use it after
// replacing the signing key.
func (c *Client) As(id *kel.Identity) *Client {
	other := *c
	other.id = id
	return &other
}

// Close closes idle connections, including those shared through [Client.As].
func (c *Client) Close() {
	c.own.CloseIdleConnections()
	c.other.CloseIdleConnections()
}

// pool returns the connections over which relay may be reached, after checking
// its URL. Codes: invalid_argument; relay_unavailable for [descriptor.NoRelay], which
// is transient because the identity can get a relay later.
func (c *Client) pool(relay string) (*http.Client, error) {
	if relay == descriptor.NoRelay {
		return nil, fault.New(fault.RelayUnavailable, "the identity has no relay, so only a mesh link can reach it")
	}
	if err := wire.CheckRelayURL(relay, c.urls); err != nil {
		return nil, fault.Wrap(fault.InvalidArgument, err)
	}
	if c.configured[relay] {
		return c.own, nil
	}
	return c.other, nil
}

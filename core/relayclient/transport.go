package relayclient

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/dial"
	"github.com/ace-toolkit/ace/internal/progress"
)

const (
	maxHeaderBytes  = 64 << 10
	idleConnTimeout = 90 * time.Second

	// An HTTP/2 connection outlives the requests that time out on it. Without pings,
	// a dead one would be reused until TCP gives up.
	pingAfter   = 30 * time.Second
	pingTimeout = 15 * time.Second
)

// newHTTP returns a connection pool. proxy may be nil.
func (c *Client) newHTTP(d *dial.Dialer, proxy func(*http.Request) (*url.URL, error), config Config) *http.Client {
	transport := config.Transport
	if transport == nil {
		transport = withRelayKeys(&http.Transport{
			Proxy: func(req *http.Request) (*url.URL, error) {
				if err := refuseResend(req); err != nil || proxy == nil {
					return nil, err
				}
				return proxy(req)
			},
			OnProxyConnectResponse: checkTunnel,
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := d.DialContext(ctx, network, address)
				progress.LimitUnsent(conn)
				return conn, err
			},
			TLSClientConfig:        &tls.Config{RootCAs: config.RootCAs, MinVersion: tls.VersionTLS12},
			ForceAttemptHTTP2:      true,
			HTTP2:                  &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
			TLSHandshakeTimeout:    c.timeout,
			IdleConnTimeout:        idleConnTimeout,
			MaxResponseHeaderBytes: maxHeaderBytes,
			DisableCompression:     true,
			WriteBufferSize:        32 << 10, // a typical packet and its permit in one write
		}, config)
	}
	return &http.Client{
		Transport: transport,
		// 07#client-rules: never follow redirects. The 3xx response becomes an
		// error.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// checkTunnel turns a proxy's refusal into a [dial.ProxyError].
func checkTunnel(_ context.Context, _ *url.URL, _ *http.Request, res *http.Response) error {
	if res.StatusCode < http.StatusContinue {
		return &dial.ProxyError{Err: errors.New("invalid status")}
	}
	if res.StatusCode != http.StatusOK {
		return &dial.ProxyError{Status: res.StatusCode}
	}
	return nil
}

// connectedKey is the context key of an *atomic.Bool that is set once a signed
// GET has been given a connection.
type connectedKey struct{}

// refuseResend stops net/http from repeating a signed GET on another connection,
// because every attempt needs a new nonce (07#authentication). It runs in the
// transport's Proxy function, the only hook that can veto a retry. A dummy body
// would also prevent the retry, but HTTP/2 transmits it and reverse proxies
// forward it.
func refuseResend(req *http.Request) error {
	if connected, ok := req.Context().Value(connectedKey{}).(*atomic.Bool); ok && connected.Load() {
		return errDeadConnection
	}
	return nil
}

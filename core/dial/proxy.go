package dial

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"
)

// ProxyError reports that a proxy was unreachable or refused a tunnel. It never
// contains the proxy's credentials.
type ProxyError struct {
	Status int   // the HTTP status of a refusal, or 0
	Err    error // the cause if Status is 0
}

func (e *ProxyError) Error() string {
	if e.Status != 0 {
		return fmt.Sprintf("the proxy refused the connection with status %d", e.Status)
	}
	return "cannot connect through the proxy: " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *ProxyError) Unwrap() error { return e.Err }

const (
	// tunnelTimeout covers the connections to the proxy and from there to the target.
	tunnelTimeout = 2 * connectTimeout
	// maxProxyResponse limits the response to CONNECT, in bytes.
	maxProxyResponse = 64 << 10
)

// tunnel connects to target through d.Proxy. The request names the validated
// address instead of the host, so the proxy cannot resolve it differently.
func (d *Dialer) tunnel(ctx context.Context, network string, target netip.AddrPort) (net.Conn, error) {
	defaultPort, ok := map[string]string{"http": "80", "https": "443"}[d.Proxy.Scheme]
	if !ok {
		return nil, &ProxyError{Err: errors.New("its URL must start with http:// or https://")}
	}
	ctx, cancel := context.WithTimeout(ctx, tunnelTimeout)
	defer cancel()
	conn, err := d.connect(ctx, network, net.JoinHostPort(d.Proxy.Hostname(), cmp.Or(d.Proxy.Port(), defaultPort)))
	if err != nil {
		return nil, &ProxyError{Err: err}
	}
	if d.Proxy.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: d.Proxy.Hostname(), RootCAs: d.ProxyCAs, MinVersion: tls.VersionTLS12})
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	status, err := requestTunnel(conn, target.String(), d.Proxy.User)
	if !stop() {
		status, err = 0, context.Cause(ctx)
	}
	if err != nil || status/100 != 2 {
		conn.Close()
		return nil, &ProxyError{Status: status, Err: err}
	}
	return conn, nil
}

// requestTunnel makes a CONNECT request (RFC 9110, section 9.3.6) and returns
// the status of the response.
func requestTunnel(conn io.ReadWriter, target string, user *url.Userinfo) (status int, err error) {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: target}, Host: target, Header: http.Header{"User-Agent": {"ace"}}}
	if user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return 0, err
	}
	// The buffer loses no tunnel data, because a relay waits for the client to speak.
	res, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProxyResponse)), req)
	if err != nil {
		return 0, err
	}
	if res.StatusCode < 100 {
		return 0, fmt.Errorf("invalid status %d", res.StatusCode)
	}
	return res.StatusCode, nil
}

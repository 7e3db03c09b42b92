// Package dial connects to hosts that a stranger has named. It resolves a name
// once, checks every address and connects only to a checked one, so that a second
// lookup cannot redirect the connection (07#client-rules). Package relayapi
// defines which addresses are blocked.
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package dial

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"runtime"
	"strconv"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
)

// connectTimeout limits the connection to one address, so that a dead address
// leaves time for the next.
const connectTimeout = 5 * time.Second

// Resolver returns the addresses of a host name.
type Resolver func(ctx context.Context, host string) ([]netip.Addr, error)

// SystemResolver asks the resolver of the system.
func SystemResolver(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// Dialer connects under one address policy. It resolves and checks the host again
// on every dial.
type Dialer struct {
	Resolve Resolver
	Allowed func(netip.Addr) bool
	// Proxy, if not nil, is an http or https proxy that is asked for a tunnel to
	// the checked address. Allowed does not apply to the proxy itself. Allowed
	// loopback addresses are reached directly.
	Proxy *url.URL
	// ProxyCAs verify an https proxy; nil means the system's authorities.
	ProxyCAs *x509.CertPool
	// Connect, if not nil, replaces [net.Dialer.DialContext].
	Connect func(ctx context.Context, network, address string) (net.Conn, error)
}

// Any is the policy for hosts that the owner configured.
func Any(netip.Addr) bool { return true }

// DialContext connects to address, a host and a port. Code: blocked_address
// when any address of the host is blocked.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, err
	}
	addrs, err := d.validated(ctx, host)
	if err != nil {
		return nil, err
	}
	return d.first(ctx, network, addrs, uint16(port))
}

// validated returns the addresses of host. It fails if any of them is blocked,
// because a hostile name server can mix blocked and public addresses.
func (d *Dialer) validated(ctx context.Context, host string) ([]netip.Addr, error) {
	addrs, err := d.addresses(ctx, host)
	if err != nil {
		return nil, err
	}
	for _, a := range addrs {
		if !d.Allowed(a) {
			return nil, fault.New(fault.BlockedAddress, "host %q has the blocked address %s", host, a)
		}
	}
	return addrs, nil
}

func (d *Dialer) addresses(ctx context.Context, host string) ([]netip.Addr, error) {
	if literal, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{literal}, nil
	}
	addrs, err := d.Resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	if len(addrs) == 0 {
		return nil, errors.New("the host has no address")
	}
	return addrs, nil
}

// first connects to the first address that answers.
func (d *Dialer) first(ctx context.Context, network string, addrs []netip.Addr, port uint16) (conn net.Conn, err error) {
	for _, a := range addrs {
		target := netip.AddrPortFrom(a.Unmap(), port)
		if d.Proxy != nil && !target.Addr().IsLoopback() {
			conn, err = d.tunnel(ctx, network, target)
		} else {
			conn, err = d.connect(ctx, network, target.String())
			err = explainLocalNetwork(runtime.GOOS, target.Addr(), err)
		}
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return conn, err
}

func (d *Dialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if d.Connect != nil {
		return d.Connect(ctx, network, address)
	}
	return (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, address)
}

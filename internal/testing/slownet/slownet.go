// Package slownet is an in-memory network with limited bandwidth, for tests under
// testing/synctest. A server accepts from a [Listener], and each client machine reaches it
// over a [Line].
package slownet

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// Rates, in bytes per second.
const (
	Unlimited = 0
	Kbit      = 125
	Mbit      = 1000 * Kbit
	// Dead passes no byte and reports no error, like a line that has dropped.
	Dead = -1
)

// Listener is a [net.Listener] on the in-memory network.
type Listener struct {
	address net.Addr
	conns   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

// Listen returns a listener that reports the given address. It opens no socket.
func Listen(address net.Addr) *Listener {
	return &Listener{address: address, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Accept waits for a connection.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close makes Accept and later connections fail.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr returns the address given to [Listen].
func (l *Listener) Addr() net.Addr { return l.address }

// Line connects one machine to some servers. Its connections share its bandwidth evenly.
type Line struct {
	// Proxied puts a proxy on the machine, which acknowledges up to 4 MiB before they
	// have crossed the line. Set it before the first connection.
	Proxied bool

	servers []*Listener

	mu       sync.Mutex // also guards the line's pipes
	up, down direction
}

// direction is the capacity of a line in one direction.
type direction struct {
	rate    int
	free    time.Time // when the segments in transit have passed
	carried int64
	stalled []*pipe // waiting for the rate to change from Dead
}

// NewLine returns a line of unlimited bandwidth.
func NewLine(servers ...*Listener) *Line { return &Line{servers: servers} }

// SetRates changes the bandwidth from and to the machine, also for open connections.
func (l *Line) SetRates(up, down int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.up.rate, l.down.rate = up, down
	stalled := append(l.up.stalled, l.down.stalled...)
	l.up.stalled, l.down.stalled = nil, nil
	for _, p := range stalled {
		p.busy = false
		p.transmit()
	}
}

// Carried returns the bytes that have crossed the line from and to the machine.
func (l *Line) Carried() (up, down int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.up.carried, l.down.carried
}

// DialContext connects to the server that has the given address.
func (l *Line) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	for _, server := range l.servers {
		if server.address.String() != address {
			continue
		}
		near, far := l.connect(server.address)
		select {
		case server.conns <- far:
			return near, nil
		case <-server.closed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: net.ErrClosed}
}

// Connect returns the machine's end and the other end of a connection that needs no server.
func (l *Line) Connect() (near, far net.Conn) { return l.connect(&net.TCPAddr{}) }

func (l *Line) connect(address net.Addr) (near, far net.Conn) {
	up, down := newPipe(l, &l.up), newPipe(l, &l.down)
	up.proxied = l.Proxied
	return &conn{in: down, out: up, address: address}, &conn{in: up, out: down, address: address}
}

// Transport returns an HTTP transport over the line. It keeps no idle connections, so it
// needs no cleanup.
func (l *Line) Transport() *http.Transport {
	return &http.Transport{DialContext: l.DialContext, DisableKeepAlives: true}
}

package core_test

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
)

// loopbackTransport carries the requests that a test's own transport passes on, to pipe
// relays too. It keeps no idle connections, so parallel tests share no state through it.
var loopbackTransport = &testNetwork{sockets: http.Transport{DisableKeepAlives: true}}

type testNetwork struct {
	sockets http.Transport
	pipes   sync.Map // host to *http.Transport
	ports   atomic.Int32
}

func (n *testNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	if pipe, ok := n.pipes.Load(r.URL.Host); ok {
		return pipe.(*http.Transport).RoundTrip(r)
	}
	return n.sockets.RoundTrip(r)
}

// newPipeRelay starts a real relay on in-memory connections. Use it under
// testing/synctest, whose clock does not advance while a goroutine reads a socket.
func newPipeRelay(t *testing.T) *relay {
	t.Helper()
	listener := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{}), port: 2000 + int(loopbackTransport.ports.Add(1))}
	r := configureRelay(t)
	loopbackTransport.pipes.Store(listener.Addr().String(), &http.Transport{DialContext: listener.dial, DisableKeepAlives: true})
	r.transport = loopbackTransport
	r.serveOn(t, listener)
	return r
}

// pipeListener is a net.Listener whose connections are net.Pipes.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
	port   int
}

func (l *pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- pipeConn{server, l.Addr()}:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr returns a loopback address, which a development relay requires. No socket
// is bound to it.
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.port} }

// pipeConn gives a pipe the client address that the relay's rate limits need.
type pipeConn struct {
	net.Conn
	remote net.Addr
}

func (c pipeConn) RemoteAddr() net.Addr { return c.remote }

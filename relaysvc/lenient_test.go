package relaysvc_test

import (
	"context"
	"net"
	"sync"
	"time"
)

// lenientListener moves the deadlines of some connections on by patience, so that
// the short times which a test sets for slow clients do not end the others on a
// machine that stalls.
type lenientListener struct {
	net.Listener

	mu     sync.Mutex      // held over a dial, which Accept may hear of first
	spared map[string]bool // by the address of the client, until it is accepted
}

// dialSpared makes such a connection.
func (l *lenientListener) dialSpared(ctx context.Context) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", l.Addr().String())
	if err == nil {
		l.spared[conn.LocalAddr().String()] = true
	}
	return conn, err
}

func (l *lenientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if client := conn.RemoteAddr().String(); l.spared[client] {
		delete(l.spared, client)
		return sparedConn{conn.(*net.TCPConn)}, nil
	}
	return conn, nil
}

type sparedConn struct{ *net.TCPConn }

func (c sparedConn) SetReadDeadline(t time.Time) error {
	return c.TCPConn.SetReadDeadline(movedOn(t))
}

func (c sparedConn) SetWriteDeadline(t time.Time) error {
	return c.TCPConn.SetWriteDeadline(movedOn(t))
}

// movedOn leaves no deadline none, and one of long ago in the past.
func movedOn(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(patience)
}

package relayclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

const emptyInbox = `{"messages":[],"cursor":null}`

// Over HTTP/2, the server reports length 0 only if the headers end the stream.
func TestSignedGetHasNoBody(t *testing.T) {
	t.Parallel()
	relay := newNamedRelay(t)
	relay.answers = []http.HandlerFunc{func(w http.ResponseWriter, req *http.Request) {
		if req.ProtoMajor != 2 || req.ContentLength != 0 || req.Header.Get("Content-Length") != "" {
			t.Errorf("%s request with length %d and headers %v", req.Proto, req.ContentLength, req.Header)
		}
		status(200, emptyInbox)(w, req)
	}}
	client := relay.client(t, Config{URLs: wire.Development, Identity: newIdentity(t)}, answering([]string{"127.0.0.1"}))
	for range 2 { // on a new and on a reused connection
		_, err := client.Inbox(t.Context(), relay.url, "-", 1, now)
		must(t, err)
	}
}

// pipeListener accepts in-memory connections, which synctest can wait on.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// lossyConn discards writes once it is cut, like a path whose NAT entry is gone.
type lossyConn struct {
	net.Conn
	cut atomic.Bool
}

func (c *lossyConn) Write(p []byte) (int, error) {
	if c.cut.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestSilentHTTP2ConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	certified := httptest.NewTLSServer(nil) // only for its certificate
	certified.Close()
	roots := x509.NewCertPool()
	roots.AddCert(certified.Certificate())
	bubble.Test(t, func(t *testing.T) {
		const relay = "https://example.com"
		conns := make(pipeListener)
		server := &http.Server{Handler: open(connected), TLSConfig: &tls.Config{Certificates: certified.TLS.Certificates}}
		go func() { _ = server.ServeTLS(conns, "", "") }()
		defer server.Close()
		var path atomic.Pointer[lossyConn]
		client := New(Config{
			Identity: newIdentity(t), Configured: []string{relay}, RootCAs: roots, Idle: time.Hour,
			testOnlyResolve: answering([]string{"127.0.0.1"}),
			testOnlyConnect: func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				path.Store(&lossyConn{Conn: near})
				conns <- far
				return path.Load(), nil
			},
		})
		defer client.Close()
		var first *lossyConn
		start := time.Now()
		err := client.Listen(t.Context(), relay, Listener{Since: "-", Clock: func() int64 { return now },
			Handle: func(context.Context, Event) (bool, error) {
				if first != nil {
					return false, errEnough
				}
				first = path.Load()
				first.cut.Store(true)
				return false, nil
			}})
		if took := time.Since(start); !errors.Is(err, errEnough) || path.Load() == first || took > time.Minute {
			t.Errorf("after %s: %v", took, err)
		}
	})
}

func TestWrongAudienceNamesThePublicURL(t *testing.T) {
	t.Parallel()
	for public, named := range map[string]bool{"https://relay.example": true, `run \u001b[2J`: false} {
		err := ResponseError(401, []byte(`{"error":"invalid_signature","message":"`+wrongAudience+public+`"}`), "")
		wantCode(t, err, fault.RelayRejected)
		if strings.Contains(err.Error(), `public URL is "https://relay.example"`) != named || strings.Contains(err.Error(), "[2J") {
			t.Errorf("%s: %v", public, err)
		}
	}
}

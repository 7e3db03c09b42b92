package dial

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func TestUnresponsiveProxyTimesOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := Dialer{Allowed: Any, Proxy: &url.URL{Scheme: "http", Host: "proxy.example"},
			Connect: func(_ context.Context, _, address string) (net.Conn, error) {
				if address != "proxy.example:80" {
					t.Errorf("connected to %s", address)
				}
				near, far := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, far) }() // returns when near is closed
				return near, nil
			}}
		start := time.Now()
		_, err := d.DialContext(t.Context(), "tcp", "192.0.2.1:443")
		if !errors.As(err, new(*ProxyError)) || !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != tunnelTimeout {
			t.Errorf("after %s: %v", time.Since(start), err)
		}
	})
}

func FuzzProxyResponse(f *testing.F) {
	for _, seed := range []string{"HTTP/1.1 200 OK\r\n\r\n", "HTTP/1.0 407 No\r\nA: b\r\n\r\n", "HTTP/1.1 000 \r\n\r\n", "SSH-2.0\r\n", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, response string) {
		status, err := requestTunnel(struct {
			io.Reader
			io.Writer
		}{strings.NewReader(response), io.Discard}, "192.0.2.1:443", nil)
		if (status == 0) != (err != nil) {
			t.Errorf("status %d with error %v", status, err)
		}
	})
}

package cli

import (
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// The relay of the peer takes the connection and says nothing until --timeout is over.
func TestSendToARelayThatIsSilent(t *testing.T) {
	s := newStage(t)
	address := freeAddress(t)
	target, err := url.Parse("http://" + address)
	must(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	pass, transport := httputil.NewSingleHostReverseProxy(target), &http.Transport{}
	pass.Transport = transport
	var silent, posted atomic.Bool
	proxy := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if silent.Load() && r.URL.Path == "/v1/send" {
			_, _ = io.Copy(io.Discard, r.Body) // else the end of the connection is not noticed
			posted.Store(true)
			<-r.Context().Done()
			return
		}
		pass.ServeHTTP(w, r)
	})}
	go func() { _ = proxy.Serve(ln) }()
	t.Cleanup(func() { proxy.Close(); transport.CloseIdleConnections() })
	relay := "http://" + ln.Addr().String()
	s.relay("--public-url", relay, "--listen", address)
	s.must("init", "--yes", "--relay", "dev")
	bob := s.befriend()

	silent.Store(true)
	s.timeout = timeoutBehind(posted.Load)
	r := s.try("send", bob, "hello", "--timeout", "1s")
	want := "warning: not relayed yet: the time of --timeout, 1s, passed before a relay had answered; those of the peer: " + relay + "\n"
	if r.status != exitOK || !strings.HasPrefix(r.out, "queued ") || !strings.Contains(r.err, want) || strings.Contains(r.err, "context") {
		t.Errorf("status %d: %s%s", r.status, r.out, r.err)
	}
}

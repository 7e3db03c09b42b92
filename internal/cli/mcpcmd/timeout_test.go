package mcpcmd_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAResultHasItsNamesAfterARelayHasUsedUpTheTimeout(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for tool, arguments := range map[string]object{
		"ace_send": textTo("team", "hello"),
		"ace_ask":  {"to": "team", "text": "@all hello?", "waitSeconds": 0},
	} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			s, address := clitest.NewStage(t), clitest.FreeAddress(t)
			pass := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
			pass.Transport = &http.Transport{DisableKeepAlives: true}
			var silent, posted atomic.Bool
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !silent.Load() || r.URL.Path != "/v1/send" {
					pass.ServeHTTP(w, r)
					return
				}
				_, _ = io.Copy(io.Discard, r.Body) // otherwise the server does not notice the disconnect
				posted.Store(true)
				<-r.Context().Done()
			}))
			t.Cleanup(proxy.Close)
			s.Relay("--public-url", proxy.URL, "--listen", address)
			s.Must("init", "--yes", "--name", "alice", "--relay", "dev")
			s.Must("init", "--yes", "--name", "bob", "--relay", "dev")
			link := s.Must("--as", "alice", "room", "create", "team", "--invite", "1", "--no-wait", "--jq", ".link")
			s.Must("--as", "bob", "join", link, "--no-wait")
			for range 4 {
				s.Must("--as", "bob", "pull")
				s.Must("--as", "alice", "pull")
			}

			silent.Store(true)
			s.Timeout = func(ctx context.Context, _ time.Duration, cause error) (context.Context, context.CancelFunc) {
				return clitest.TimeoutBehind(posted.Load)(ctx, 0, cause)
			}
			streams, client := s.IO(""), &sdk.IOTransport{}
			streams.In, client.Writer = io.Pipe()
			client.Reader, streams.Out = io.Pipe()
			var server sync.WaitGroup
			server.Go(func() { clitest.Run(t.Context(), []string{"--as", "alice", "mcp"}, streams) })
			t.Cleanup(server.Wait)
			connect(t, client).call(tool, arguments, "state", "queued", "name", "team")
		})
	}
}

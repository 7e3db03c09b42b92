package mcpcmd_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestStalledUploadsDoNotDelayOthers(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	secret := p.Must("--as", "alice", "token", "create", "program")
	server := p.Launch(nil, "ace", "--as", "alice", "api", "serve", "--http", "0")
	server.Prints(`^http://127.0.0.1:\d+\n`)
	url, path := strings.TrimSpace(server.Out.String()), "/v1/files?name=f&to="+p.Bob
	for range 20 {
		conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		clitest.Must(t, err)
		defer conn.Close()
		_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: 9\r\n\r\nx", path, secret)
		clitest.Must(t, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
	defer cancel()
	for _, size := range []int{2, 100_000, 5 << 20} {
		r, _ := http.NewRequestWithContext(ctx, http.MethodPost, url+path, strings.NewReader(strings.Repeat("x", size)))
		r.Header.Set("Authorization", "Bearer "+secret)
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
		clitest.Must(t, err)
		text, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Errorf("%d bytes: got %d %s", size, response.StatusCode, text)
		}
	}
}

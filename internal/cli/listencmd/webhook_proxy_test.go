package listencmd_test

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/proxytest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestWebhookIgnoresRelayProxy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	accept := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	plain, secure := httptest.NewServer(accept), httptest.NewUnstartedServer(accept)
	defer plain.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	forRelays, general := proxytest.New(t, secure.Listener.Addr().String()), proxytest.New(t, secure.Listener.Addr().String())
	forRelays.Start()
	general.Start()
	p.Must("config", "set", "network.proxy", forRelays.WithCredentials().String())
	// The host 0.0.0.0 leads to this machine but is not exempt from proxies.
	notExempt := strings.NewReplacer("127.0.0.1", "0.0.0.0").Replace
	for _, c := range []struct {
		url, noProxy, says string
		status             int
		tunnel             bool
	}{
		{url: notExempt(plain.URL), status: apperr.ExitOK},
		{url: notExempt(secure.URL), status: apperr.ExitLocal, says: "certificate", tunnel: true},
		{url: notExempt(secure.URL), noProxy: "0.0.0.0", status: apperr.ExitLocal, says: "certificate"},
		{url: secure.URL, status: apperr.ExitLocal, says: "network.ca_file"},
	} {
		id := p.Send("hello")
		before, proxy := len(general.Targets()), general.WithCredentials().String()
		// net/http reads the proxy variables once, so each listener is a new process.
		l := p.Listen([]string{"HTTP_PROXY=" + proxy, "HTTPS_PROXY=" + proxy, "NO_PROXY=" + c.noProxy, "no_proxy=", "XDG_CONFIG_HOME="}, "--once", "--webhook", c.url)
		l.Ends(c.status)
		if out := l.Out.String() + l.Log.String(); len(general.Targets()) > before != c.tunnel || len(forRelays.Targets()) > 0 || !strings.Contains(out, c.says) {
			t.Errorf("%+v: the proxies got %q and %q: %s", c, general.Targets(), forRelays.Targets(), out)
		}
		p.Must("--as", "bob", "ack", id)
	}
	p.Must("config", "set", "network.ca_file", p.Write("ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}))))
	p.Send("hello")
	p.Listen([]string{"XDG_CONFIG_HOME="}, "--once", "--webhook", secure.URL).Ends(apperr.ExitOK)
}

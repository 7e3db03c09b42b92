package cli

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/proxytest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// privateRelay starts a relay behind TLS with a self-signed certificate. Its URL
// has the host 0.0.0.0, which leads to this machine but is not exempt from proxies.
func privateRelay(t *testing.T, s *clitest.Stage) (public string, front *httptest.Server) {
	pub, key, err := ed25519.GenerateKey(rand.Reader)
	clitest.Must(t, err)
	template := &x509.Certificate{IPAddresses: []net.IP{net.IPv4zero}, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, pub, key)
	clitest.Must(t, err)
	backend, transport := clitest.FreeAddress(t), &http.Transport{}
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: backend})
	forward.Transport = transport
	front = httptest.NewUnstartedServer(forward)
	front.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}}
	front.Config.ErrorLog = log.New(io.Discard, "", 0)
	front.StartTLS()
	public = strings.Replace(front.URL, "127.0.0.1", "0.0.0.0", 1)
	s.Relay("--public-url", public, "--listen", backend)
	t.Cleanup(func() { front.Close(); transport.CloseIdleConnections() })
	return public, front
}

func TestCompanyNetwork(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	public, front := privateRelay(t, p.Stage)
	proxy := proxytest.New(t, front.Listener.Addr().String())
	proxy.Start()
	withPassword := proxy.WithCredentials().String()
	// net/http reads the proxy variables once, so each command is a new process.
	run := func(env []string, status int, proxied bool, args ...string) string {
		t.Helper()
		before := len(proxy.Targets())
		env = append([]string{"HTTPS_PROXY=", "https_proxy=", "NO_PROXY=", "no_proxy=", "XDG_CONFIG_HOME=", "XDG_DATA_HOME="}, env...)
		l := p.Launch(env, append([]string{"ace"}, args...)...)
		l.Ends(status)
		if used := len(proxy.Targets()) > before; used != proxied {
			t.Errorf("%v %v: proxy used: %v", env, args, used)
		}
		return l.Log.String()
	}
	p.Must("init", "--yes", "--no-publish", "--relay", public)

	if log := run(nil, apperr.ExitTransient, false, "publish"); !strings.Contains(log, "ace config set network.ca_file FILE") {
		t.Errorf("no hint for an unknown authority: %s", log)
	}
	der := front.Certificate().Raw
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	for _, saved := range []string{string(der), "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
		p.Write("ca", saved)
		p.Must("config", "set", "network.ca_file", "~/ca")
		run(nil, apperr.ExitOK, false, "publish", "--force")
	}

	run([]string{"HTTPS_PROXY=" + withPassword}, apperr.ExitOK, true, "pull")
	run([]string{"https_proxy=" + withPassword}, apperr.ExitOK, true, "wait", "relay", "--relay", public)
	run([]string{"HTTPS_PROXY=" + withPassword, "NO_PROXY=0.0.0.0"}, apperr.ExitOK, false, "pull")
	if log := run([]string{"HTTPS_PROXY=" + proxy.URL}, apperr.ExitTransient, true, "pull"); !strings.Contains(log, "status 407") || !strings.Contains(log, "needs valid credentials") {
		t.Errorf("no hint for a missing password: %s", log)
	}

	p.Must("config", "set", "network.proxy", "none")
	run([]string{"HTTPS_PROXY=" + withPassword}, apperr.ExitOK, false, "pull")
	p.Must("config", "set", "network.proxy", withPassword)
	run([]string{"NO_PROXY=*"}, apperr.ExitOK, true, "identity", "delegate", "--yes")
}

func TestInvalidProxyVariableIsReported(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	proxy := clitest.FreeAddress(t)
	for value, warnings := range map[string]int{
		"http://bob:hunter2%@" + proxy:   1,
		"bob:hunter2#@" + proxy:          1,
		"http://bob:hunter2%25@" + proxy: 0,
		proxy:                            0,
		"socks5://" + proxy:              0,
	} {
		s.Env["https_proxy"] = value
		r := s.Try("pull")
		if r.Status != apperr.ExitOK || strings.Count(r.Err, "https_proxy must be a URL") != warnings || strings.Contains(r.Err, "hunter2") {
			t.Errorf("%s: status %d: %s", value, r.Status, r.Err)
		}
	}
}

func TestNetworkSettings(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	for _, c := range []struct {
		args   string
		status int
		says   string
	}{
		{"set network.peer_proxy bob:hunter2@proxy.example:3128", apperr.ExitOK, `"http://xxxxx@proxy.example:3128"`},
		{"show --json", apperr.ExitOK, `"http://xxxxx@proxy.example:3128"`},
		{"get network.peer_proxy", apperr.ExitOK, "http://xxxxx@proxy.example:3128"},
		{"set network.proxy ftp://bob:hunter2@proxy.example", apperr.ExitUsage, "must be none or a URL"},
		{"set network.proxy http://bob:1/hunter2@proxy.example", apperr.ExitUsage, "percent-encoded"},
		{"set network.ca_file ca.pem", apperr.ExitUsage, "ca.pem: no such file"},
		{"set network.ca_file " + s.Write("empty.pem", "\n"), apperr.ExitUsage, "contains no certificate"},
		{"check --config " + s.Write("empty.toml", "network.ca_file = '~/empty.pem'"), apperr.ExitUsage, "network.ca_file: "},
		{"check --config " + s.Write("relative.toml", "network.ca_file = 'ca.pem'"), apperr.ExitUsage, "must be an absolute path"},
	} {
		r := s.Try(strings.Fields("config " + c.args)...)
		if all := r.Out + r.Err; r.Status != c.status || !strings.Contains(all, c.says) || strings.Contains(all, "hunter2") {
			t.Errorf("%s: status %d: %s", c.args, r.Status, all)
		}
	}
}

// These functions connect directly, so they would bypass the user's settings.
func TestNothingBypassesTheNetworkSettings(t *testing.T) {
	t.Parallel()
	direct := regexp.MustCompile(`\b(core\.(LookupOwn|CompareLog|AskHealth)|relayclient\.New)\(`)
	for _, name := range sourceFiles(t, ".", "*", "../app", "../tui", "../../core") {
		text, err := os.ReadFile(name)
		clitest.Must(t, err)
		if call := direct.Find(text); call != nil && name != "../../core/network.go" {
			t.Errorf("%s calls %s); use app.App or core.Network", name, call)
		}
	}
}

package webcmd_test

import (
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// visit returns the URL and the text of the page at which a request ends.
func visit(t *testing.T, c *http.Client, method, url string) (final, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	clitest.Must(t, err)
	response, err := c.Do(request)
	clitest.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	clitest.Must(t, err)
	return response.Request.URL.String(), html.UnescapeString(string(body))
}

// signIn returns a browser with a session, and the URL of its Waiting page.
func signIn(t *testing.T, link string) (c *http.Client, home string) {
	t.Helper()
	jar, _ := cookiejar.New(nil)
	c = &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	home, _ = visit(t, c, http.MethodPost, strings.TrimSpace(link))
	return c, home
}

func shows(t *testing.T, c *http.Client, url, want string) func() bool {
	return func() bool {
		_, text := visit(t, c, http.MethodGet, url)
		return strings.Contains(text, want)
	}
}

func TestServerReceivesAndSessionsEnd(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_AS"] = "bob"
	p.Says(apperr.ExitUsage, "not running", "web", "link")
	p.Says(apperr.ExitUsage, "--public-url", "web", "--http", "unix:"+testnet.SocketDir(t)+"/web.sock")
	p.Says(apperr.ExitUsage, "host name of its own", "web", "--public-url", "https://example.com/ace")
	p.Says(apperr.ExitUsage, "Tailscale", "web", "--http", "192.0.2.1:8766")
	server := p.Launch(nil, "ace", "--as", "bob", "web", "--http", "127.0.0.1:0")
	server.Prints(`^http://127.0.0.1:\d+/sign-in/\w+\n$`)
	if r := p.Try("web", "--http", "127.0.0.1:0"); r.Status == apperr.ExitOK || !strings.Contains(r.Err, "web link") {
		t.Errorf("a second server: %+v", r)
	}
	first, home := signIn(t, server.Out.String())
	if r := p.Try("lock"); unlock.Check() == nil && !strings.Contains(r.Err, "stays open") {
		t.Errorf("ace lock without a passphrase: %+v", r)
	}
	p.Send("without a listener")
	p.Eventually("the page has the message", shows(t, first, home+"conversations", "without a listener"))
	p.Listen(nil)
	p.Send("beside a listener")
	p.Eventually("the page has the listener's message", shows(t, first, home+"conversations", "beside a listener"))

	r := p.Try("web", "link")
	if !strings.Contains(r.Err, "█") {
		t.Errorf("there is no QR code: %+v", r)
	}
	second, secondHome := signIn(t, r.Out)
	p.Says(apperr.ExitUsage, "ace web sessions", "web", "revoke", "unknown")
	p.Must("web", "revoke", p.Must("web", "sessions", "--jq", ".[0].id"))
	if !shows(t, first, home, "not signed in")() || !shows(t, second, secondHome, "Nothing waits")() {
		t.Error("the revocation has not ended exactly the first session")
	}
	unused := p.Must("web", "link", "--jq", ".link")
	p.Says(apperr.ExitOK, "1 session", "web", "revoke", "--all")
	if !shows(t, second, secondHome, "not signed in")() || !shows(t, second, unused, "does not work")() {
		t.Error("--all has left a session or a link")
	}
	server.Signal(syscall.SIGTERM)
	server.Ends(apperr.ExitOK)
	p.Says(apperr.ExitUsage, "not running", "web", "link")
}

func TestNoticeLinksToTheHeldMessage(t *testing.T) {
	t.Parallel()
	notices := make(chan string, 8)
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		notices <- string(body) + " | " + r.Header.Get("Click")
	}))
	defer service.Close()
	p := clitest.NewPair(t)
	server := p.Launch(nil, "ace", "--as", "alice", "web", "--http", "unix:"+testnet.SocketDir(t)+"/web.sock", "--public-url", "https://ace.example", "--no-link")
	server.EventuallyLogs("it serves", func() bool { return strings.Contains(server.Log.String(), "served at") })
	p.Env["ACE_CONFIG"] = p.Write("notify.toml", `notify.url = "`+service.URL+`/topic"`+"\n"+`policy.rules = [{ direction = "out", do = "ask" }]`)
	id := p.Must("--as", "alice", "send", p.Bob, "held", "--jq", ".message_id")
	link := "https://ace.example/held/" + id
	if got := <-notices; !strings.HasSuffix(got, " "+link+" | "+link) {
		t.Errorf("the notice is %q", got)
	}
	server.Signal(syscall.SIGTERM)
	server.Ends(apperr.ExitOK)
	if out := server.Out.String() + server.Log.String(); strings.Contains(out, "sign-in/") {
		t.Errorf("--no-link has printed %s", out)
	}
	p.Must("--as", "alice", "outbox", "deny", id, "--yes")
	p.Must("--as", "alice", "send", p.Bob, "held without a server")
	if got := <-notices; strings.Contains(got, "https://") {
		t.Errorf("without a server, the notice is %q", got)
	}
}

func TestServerFollowsLockAndUnlock(t *testing.T) {
	t.Parallel()
	if err := unlock.Check(); err != nil {
		t.Skip(err)
	}
	p := clitest.NewPair(t)
	passphrase := p.Write("passphrase", "a long enough passphrase")
	p.Must("init", "--yes", "--name", "carol", "--relay", "dev", "--passphrase-file", passphrase)
	p.Must("--as", "carol", "lock")
	server := p.Launch(nil, "ace", "--as", "carol", "web", "--http", "127.0.0.1:0")
	server.Prints(`/sign-in/\w+\n`)
	c, home := signIn(t, server.Out.String())
	if _, text := visit(t, c, http.MethodGet, home); !regexp.MustCompile(`Run ace.* unlock`).MatchString(text) {
		t.Fatalf("the page does not say what to do: %s", text)
	}
	p.Must("--as", "carol", "unlock", "--passphrase-file", passphrase)
	defer p.Must("--as", "carol", "lock")
	p.Eventually("the page opens", shows(t, c, home, "Nothing waits"))
	p.Must("--as", "carol", "lock")
	if !shows(t, c, home, "Your identity is locked")() {
		t.Error("ace lock has not locked the page")
	}
	p.Must("--as", "carol", "unlock", "--passphrase-file", passphrase)
	if !shows(t, c, home, "Nothing waits")() {
		t.Error("ace unlock has not opened the page again")
	}

	// The lock holds for later servers that have a passphrase source, even if none ran meanwhile.
	server.Signal(syscall.SIGTERM)
	server.Ends(apperr.ExitOK)
	p.Must("--as", "carol", "lock")
	server = p.Launch(nil, "ace", "--as", "carol", "web", "--http", "127.0.0.1:0", "--passphrase-file", passphrase)
	server.Prints(`/sign-in/\w+\n`)
	c, home = signIn(t, server.Out.String())
	if !shows(t, c, home, "Your identity is locked")() {
		t.Error("a restart has opened the page")
	}
	p.Eventually("the server names ace unlock", func() bool { return strings.Contains(server.Log.String(), "carol unlock") })
	p.Must("--as", "carol", "unlock", "--passphrase-file", passphrase)
	if !shows(t, c, home, "Nothing waits")() {
		t.Error("ace unlock has not opened the page of the new server")
	}
}

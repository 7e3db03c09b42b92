package mcpcmd_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/mcp"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// startAPI starts alice's API, and returns a client with a new token and a function that stops it.
func startAPI(p *clitest.Pair, flags ...string) (url string, stop func()) {
	p.T.Helper()
	server := p.Launch(nil, append([]string{"ace", "--as", "alice", "api", "serve", "--http", "0"}, flags...)...)
	server.Prints(`^http://127.0.0.1:\d+\n`)
	return strings.TrimSpace(server.Out.String()), func() {
		server.Signal(os.Interrupt)
		server.Ends(apperr.ExitOK)
	}
}

func namedClient(t *testing.T, p *clitest.Pair, url, name string, flags ...string) apiClient {
	return apiClient{t, url, p.Must(append([]string{"--as", "alice", "token", "create", name, "--agent", name}, flags...)...)}
}

// awaitQuestion returns the ID of bob's message with a text.
func awaitQuestion(p *clitest.Pair, text string) (id string) {
	p.Eventually("bob has "+text, func() bool {
		p.Must("--as", "bob", "pull")
		id = p.Must("--as", "bob", "search", text, "--jq", `.[0].message_id // ""`)
		return id != ""
	})
	return id
}

func TestPublicURLAdmitsOnlyItsHost(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	local, _ := startAPI(p)
	public, _ := startAPI(p, "--public-url", "https://ann.example")
	secret := p.Must("--as", "alice", "token", "create", "program")
	for _, c := range []struct {
		url, host string
		status    int
	}{{local, "ann.example", 403}, {public, "ann.example", 200}, {public, "localhost", 200}, {public, "bob.example", 403}} {
		for path, body := range map[string]string{"/v1/tools/ace_identity": "{}", mcp.Path: `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`} {
			r, err := http.NewRequest(http.MethodPost, c.url+path, strings.NewReader(body))
			clitest.Must(t, err)
			r.Host, r.Header = c.host, http.Header{"Authorization": {"Bearer " + secret}, "Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}}
			response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
			clitest.Must(t, err)
			text, _ := io.ReadAll(response.Body)
			if response.Body.Close(); response.StatusCode != c.status || c.status == 403 && !strings.Contains(string(text), "--public-url") {
				t.Errorf("%s%s as %s: %s: %.300s", c.url, path, c.host, response.Status, text)
			}
		}
	}
	if got := (apiClient{t, public, secret}).open("GET", "/v1/events", nil).Header.Get("X-Accel-Buffering"); got != "no" {
		t.Errorf("nginx would buffer the events: %q", got)
	}
	p.Says(apperr.ExitUsage, "needs --http", "--as", "alice", "mcp", "--public-url", "https://ann.example")
}

func TestAnswerOutlivesACallerThatGaveUp(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	url, _ := startAPI(p)
	rpc := func(c apiClient, body string) *http.Response {
		return c.open("POST", mcp.Path, strings.NewReader(body), "Content-Type", "application/json", "Accept", "application/json, text/event-stream")
	}
	const cancellation = `{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":7}}`
	for _, way := range []string{"closes", "cancels", "late", "waits"} {
		c := namedClient(t, p, url, way)
		question := `{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"ace_ask","arguments":{"to":"` + p.Bob + `","text":"` + way + `"}}}`
		conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		clitest.Must(t, err)
		defer conn.Close()
		fmt.Fprintf(conn, "POST /mcp HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\n"+
			"Accept: application/json, text/event-stream\r\nContent-Length: %d\r\n\r\n%s", c.token, len(question), question)
		id := awaitQuestion(p, way)
		switch way {
		case "closes":
			conn.Close()
		case "cancels":
			rpc(c, cancellation)
		}
		p.Must("--as", "bob", "reply", id, "re "+way)
		if response, _ := io.ReadAll(conn); way != "closes" && !strings.Contains(string(response), "re "+way) {
			t.Errorf("%s: the response is %s", way, response)
		}
		if way == "late" {
			rpc(c, cancellation)
		}
		p.Eventually("the call ends", func() bool {
			return p.Must("--as", "alice", "audit", "--event", "token.used", "--jq", `any(.code == "`+way+`/ask")`) == "true"
		})
		if got := c.tool("ace_inbox", "Inbox", nil)["messages"].([]any); (len(got) == 0) != (way == "waits") {
			t.Errorf("a caller that %s has the unhandled messages %v", way, got)
		}
	}
}

func TestAnswerBehindAProxyNeedsAnAck(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	url, _ := startAPI(p, "--public-url", "https://ann.example")
	p.Listen(nil, append([]string{"--exec"}, p.Script(`ace reply "$ACE_MESSAGE_ID" yes`)...)...)
	r := namedClient(t, p, url, "back").tool("ace_ask", "Question", object{"to": p.Bob, "text": "ready?"})
	if r["answer"].(object)["read"] != false || r["unread"] != 1.0 || !strings.Contains(fmt.Sprint(r["next"]), "Ack") {
		t.Errorf("the result is %v", r)
	}
}

// remoteWindow sets Claude Code up in a home without an identity. wait starts its hook.
func remoteWindow(t *testing.T, c apiClient) (wait func() (*exec.Cmd, *clitest.LockedBuffer)) {
	home := t.TempDir()
	env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "ACE_MCP_TOKEN=" + c.token}
	write := exec.Command("ace", "mcp", "config", "claude-code", "--http", c.url, "--wake", "--write", "--settings-file", filepath.Join(home, ".mcp.json"))
	write.Env = env
	if out, err := write.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var settings struct {
		Hooks map[string][]struct{ Hooks []struct{ Command string } }
	}
	text, _ := os.ReadFile(filepath.Join(home, ".claude", "settings.local.json"))
	clitest.Must(t, json.Unmarshal(text, &settings))
	ctx, cancel := context.WithTimeout(t.Context(), 2*clitest.Timeout)
	t.Cleanup(cancel)
	return func() (*exec.Cmd, *clitest.LockedBuffer) {
		cmd, out := exec.CommandContext(ctx, "sh", "-c", settings.Hooks["Stop"][0].Hooks[0].Command), &clitest.LockedBuffer{}
		cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = env, out, out, clitest.Timeout
		clitest.Must(t, cmd.Start())
		return cmd, out
	}
}

// nextNotice asks for a notice as a hook does, and returns its ID and its counts.
func nextNotice(c apiClient, seconds int) (id any, counts object) {
	r := c.expect(200, "Result", "POST", mcp.NewsPath, fmt.Sprintf(`{"waitSeconds":%d}`, seconds))
	counts, _ = r["news"].(object)
	return r["id"], counts
}

func confirmNotice(c apiClient, id any) {
	c.expect(200, "Result", "POST", mcp.NewsPath, fmt.Sprintf(`{"confirm":"%v"}`, id))
}

func TestRemoteHookWakesTheWindowThatAsked(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	url, stop := startAPI(p)
	back, front := namedClient(t, p, url, "back"), namedClient(t, p, url, "front")
	for _, c := range []apiClient{back, front} { // the contact with bob is news
		id, _ := nextNotice(c, 0)
		confirmNotice(c, id)
	}
	back.tool("ace_ask", "Question", object{"to": p.Bob, "text": "port", "waitSeconds": 0})
	idle, idleOut := remoteWindow(t, front)()
	asking, out := remoteWindow(t, back)()
	stop()
	p.Must("--as", "bob", "reply", awaitQuestion(p, "port"), "PEER-TEXT")
	startAPI(p, "--http", url)
	if _ = asking.Wait(); asking.ProcessState.ExitCode() != 2 || out.String() != "Automatic notice from your ACE mailbox: 1 new message; read with ace_inbox.\n" {
		t.Errorf("the hook of back: %v: %s", asking.ProcessState, out)
	}
	if id, counts := nextNotice(back, 0); id != nil {
		t.Errorf("a confirmed notice is repeated: %v", counts)
	}
	p.Must("--as", "alice", "token", "revoke", "front")
	if _ = idle.Wait(); idle.ProcessState.ExitCode() != 1 || !strings.Contains(idleOut.String(), "revoked") {
		t.Errorf("the hook of front: %v: %s", idle.ProcessState, idleOut)
	}
}

func TestRemoteHookTrustsTheConfiguredAuthority(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	address, _ := startAPI(p)
	server, err := neturl.Parse(address)
	clitest.Must(t, err)
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(server) }})
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	p.Env["ACE_MCP_TOKEN"] = namedClient(t, p, address, "back").token
	hook := []string{"mcp", "hook", "openclaw", "--http", proxy.URL}
	p.Says(apperr.ExitUsage, "ace config set network.ca_file", hook...)
	p.Must("config", "set", "network.ca_file", p.Write("ca.der", string(proxy.Certificate().Raw)))
	p.Says(apperr.ExitOK, "contact", hook...)
}

func TestUnconfirmedNoticeIsOfferedAgain(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	url, stop := startAPI(p)
	c := apiClient{t, url, p.Must("--as", "alice", "token", "create", "program")}
	p.Must("--as", "bob", "send", p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id"), "hello", "--wait=delivered")
	lost, _ := nextNotice(c, 55)
	if id, _ := nextNotice(c, 0); id != nil {
		t.Error("two hooks have the notice at the same time")
	}
	stop()
	startAPI(p, "--http", url)
	confirmNotice(c, lost)
	if _, counts := nextNotice(c, 55); counts["messages"] != 1.0 {
		t.Errorf("after the restart, the notice is %v", counts)
	}
}

func TestUploadInParts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := serveAPI(p, "alice"), serveAPI(p, "bob")
	other := apiClient{t, alice.url, p.Must("--as", "alice", "token", "create", "other")}
	var text strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&text, "%06d", i)
	}
	content, next := text.String(), bob.events("")
	path := func(from int) string {
		return fmt.Sprintf("/v1/files?name=a&to=%s&uploadId=u&size=%d&offset=%d", p.Bob, len(content), from)
	}
	for _, part := range []struct {
		client                 apiClient
		from, to, status, next int
		schema                 string
	}{
		{alice, 10, 20, 409, 0, "Failure"},
		{alice, 0, 100_000, 202, 100_000, "Part"},
		{other, 100_000, 200_000, 409, 0, "Failure"},
		{alice, 0, 10, 202, 100_000, "Part"},
		{alice, 100_001, 200_000, 409, 100_000, "Failure"},
		{alice, 50_000, 200_000, 202, 200_000, "Part"},
	} {
		if r := part.client.expect(part.status, part.schema, "POST", path(part.from), content[part.from:part.to]); r["offset"] != float64(part.next) {
			t.Errorf("the bytes %d to %d: %v", part.from, part.to, r)
		}
	}
	alice.expect(400, "Failure", "POST", path(200_000), content)
	alice.expect(400, "Failure", "POST", strings.Replace(path(200_000), "name=a", "name=b", 1), "x")
	alice.expect(400, "Failure", "POST", "/v1/files?name=a&offset=0&to="+p.Bob, "x")
	id := alice.expect(200, "Outgoing", "POST", path(200_000), content[200_000:])["messageId"].(string)
	next("message.received")
	if got, err := io.ReadAll(bob.open("GET", "/v1/files/"+id, nil).Body); string(got) != content {
		t.Errorf("bob has %d bytes of %d, or other ones: %v", len(got), len(content), err)
	}
}

package peercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// serve runs a command until stop is called or the test ends. It returns the first match of ready
// in its output.
func serve(s *clitest.Stage, ready string, args ...string) (match string, stop func()) {
	s.T.Helper()
	out := &clitest.LockedBuffer{}
	streams := s.IO("")
	streams.Out = out
	streams.Err = out

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		clitest.Run(ctx, args, streams)
		cancel()
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.T.Cleanup(stop)

	pattern := regexp.MustCompile(ready)
	clitest.Poll(clitest.Timeout, func() bool { return pattern.MatchString(out.String()) || ctx.Err() != nil })
	if ctx.Err() != nil || !pattern.MatchString(out.String()) {
		s.T.Fatalf("ace %v did not start: %s", args, out)
	}
	return pattern.FindString(out.String()), stop
}

// site is a real relay behind a reverse proxy, which keeps the address while the relay restarts.
type site struct {
	*clitest.Stage
	url     string
	data    string
	stop    func()
	target  atomic.Pointer[url.URL]
	limited atomic.Bool // the proxy rate-limits sends, as the official relay does
}

func newSite(t *testing.T, ahead int64) *site {
	s := &site{Stage: clitest.NewStage(t)}
	s.Ahead.Store(ahead)
	proxy := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(s.target.Load()) },
		Transport:    &http.Transport{DisableKeepAlives: true},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.target.Load() == nil:
			panic(http.ErrAbortHandler)
		case s.limited.Load() && strings.Contains(r.URL.Path, "/send"):
			w.Header().Set("Retry-After", "120")
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)

	s.url = front.URL
	s.data = filepath.Join(s.Dir, "relay")
	s.start()
	return s
}

func (s *site) start() {
	address := clitest.FreeAddress(s.T)
	_, stop := serve(s.Stage, `"url"`, "relay", "serve", "--dev", "--data", s.data, "--listen", address, "--public-url", s.url)
	s.target.Store(&url.URL{Scheme: "http", Host: address})
	s.stop = func() {
		s.target.Store(nil)
		stop()
	}
}

func (s *site) restart() {
	s.stop()
	s.start()
}

// admin runs a command of the operator.
func (s *site) admin(args ...string) { s.Must(append(args, "--data", s.data, "--yes")...) }

func (s *site) newStage() *clitest.Stage {
	stage := clitest.NewStage(s.T)
	stage.Ahead.Store(s.Ahead.Load())
	stage.Env["ACE_ALLOW_LOOPBACK"] = "1"
	return stage
}

func (s *site) newParty(flags ...string) party {
	stage := s.newStage()
	stage.Must(append([]string{"init", "--yes", "--relay", s.url, "--next-root-out", recoveryKey(stage)}, flags...)...)
	return party{stage, stage.Must("identity", "show", "--jq", ".ace_id")}
}

func recoveryKey(s *clitest.Stage) string { return filepath.Join(s.Dir, "recovery.key") }

// output runs a command that may fail, and returns all that it prints.
func (p party) output(args ...string) string {
	r := p.Try(args...)
	return r.Out + r.Err
}

// ask returns what ace ask prints for a question that gets no answer.
func (p party) ask(to, text string) string {
	p.Timeout = clitest.TimeoutOnceReceiving(p.Dir, "default")
	defer func() { p.Timeout = nil }()
	return p.output("ask", to, text, "--timeout", "1ms")
}

// viewsOf returns what each front end shows of the newest outgoing message. conversation is the
// ACE ID of its recipient, or the address of its room.
func (p party) viewsOf(id, conversation string) map[string]string {
	return map[string]string{
		"trace":  p.output("trace", id),
		"outbox": p.output("outbox", "show", id),
		"tui":    p.readInTUI("sent"),
		"page":   p.readOnPage("with/" + conversation),
		"tool":   p.callTool("ace_outbox", fmt.Sprintf(`{"action":"list","messageId":%q}`, id)),
	}
}

// warnings returns what the commands and the page show of the findings.
func (p party) warnings() map[string]string {
	return map[string]string{
		"status":   p.output("status"),
		"doctor":   p.output("doctor", "--jq", `.findings[] | select(.severity != "ok") | .message, .advice`),
		"activity": p.readOnPage("activity"),
	}
}

// awaitInTUI runs the linear TUI until it shows a text. It shows warnings only once it is connected.
func (p party) awaitInTUI(text string) {
	p.T.Helper()
	in, keyboard := io.Pipe()
	out := &clitest.LockedBuffer{}
	streams := p.IO("")
	streams.In = in
	streams.Out = out
	streams.Err = out
	streams.InTTY = true
	streams.OutTTY = true
	streams.Columns = 500

	var running sync.WaitGroup
	defer running.Wait()
	defer keyboard.Close()
	running.Go(func() { clitest.Run(p.T.Context(), []string{"tui", "--linear"}, streams) })

	isShown := func() bool { return strings.Contains(out.String(), text) }
	clitest.Poll(clitest.Timeout, isShown)
	if !isShown() {
		p.T.Errorf("the TUI does not show %q:\n%s", text, out)
	}
}

// readInTUI opens the first entry of a mailbox in the linear TUI, which drives the same model as
// the full screen.
func (p party) readInTUI(mailbox string) string {
	out := &clitest.LockedBuffer{}
	streams := p.IO(mailbox + "\n1\nquit\n")
	streams.Out = out
	streams.Err = out
	streams.InTTY = true
	streams.OutTTY = true
	streams.Columns = 500
	clitest.Run(p.T.Context(), []string{"tui", "--linear"}, streams)
	return out.String()
}

// readOnPage signs in to ace web and returns the page at a relative path.
func (p party) readOnPage(path string) string {
	link, stop := serve(p.Stage, `http://\S+/sign-in/\w+`, "web", "--http", "127.0.0.1:0")
	defer stop()

	jar, err := cookiejar.New(nil)
	clitest.Must(p.T, err)
	client := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	home, err := client.Post(link, "", nil)
	clitest.Must(p.T, err)
	home.Body.Close()

	address, err := home.Request.URL.Parse(path)
	clitest.Must(p.T, err)
	response, err := client.Get(address.String())
	clitest.Must(p.T, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	clitest.Must(p.T, err)
	return html.UnescapeString(string(page))
}

// callTool starts ace mcp for one call, and returns the result.
func (p party) callTool(tool, arguments string) string {
	in, requests := io.Pipe()
	responses, out := io.Pipe()
	stderr := &clitest.LockedBuffer{}
	streams := p.IO("")
	streams.In = in
	streams.Out = out
	streams.Err = stderr

	var running sync.WaitGroup
	defer running.Wait()
	defer responses.Close()
	defer requests.Close()
	running.Go(func() {
		clitest.Run(p.T.Context(), []string{"mcp"}, streams)
		out.Close()
	})
	running.Go(func() {
		fmt.Fprintf(requests, `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"test","version":"1"}}}
{"jsonrpc":"2.0","method":"notifications/initialized"}
{"jsonrpc":"2.0","id":2,"method":"tools/call","params":{"name":%q,"arguments":%s}}
`, tool, arguments)
	})

	for decoder := json.NewDecoder(responses); ; {
		var response struct {
			ID     int
			Result struct{ StructuredContent json.RawMessage }
		}
		if decoder.Decode(&response) != nil {
			return stderr.String()
		}
		if response.ID == 2 {
			return string(response.Result.StructuredContent)
		}
	}
}

package relaysvc_test

import (
	"bufio"
	"net/http"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/relaysvc"
)

// A proxy may keep or strip the path of the public URL.
func TestPublicURLWithAPath(t *testing.T) {
	t.Parallel()
	for _, base := range []string{"/ace", "/a/b", "/v1"} {
		t.Run(base, func(t *testing.T) {
			t.Parallel()
			r := start(t, func(c *relaysvc.Config) { c.PublicURL += base })
			origin := r.url
			r.url += base
			a, from := r.registered(), strangerID()
			l := a.listen("-")
			l.want("connected", "")
			p := a.packet(from)
			r.expect("ok", r.send(p, a.permit(from)))
			l.want("message", string(p))
			kept, stripped := a.signed(kel.ActionInbox, relayapi.InboxPayload("-", 100)), a.signed(kel.ActionInbox, relayapi.InboxPayload("-", 100))

			r.url = origin
			r.expect("ok", r.do(call{method: "GET", path: base + "/v1/inbox", header: kept}))
			r.expect("ok", r.do(call{method: "GET", path: "/v1/inbox", header: stripped}))
			for _, path := range []string{base, base + "x/health", base + base + base + "/health", "/other/health"} {
				r.expect("not_found", r.do(call{method: "GET", path: path}))
			}
			r.scrape().want(`requests_total{route="GET /v1/inbox",code="ok"}`, 2)
		})
	}
}

// HAProxy forwards an empty HTTP/2 body as a final chunk, which can arrive after
// the stream has begun.
func TestListenWithALateFinalChunk(t *testing.T) {
	t.Parallel()
	r := start(t, nil)
	a, from := r.registered(), strangerID()
	w := r.tap(t)
	request := "GET /v1/listen HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n"
	for name, values := range a.signed(kel.ActionListen, relayapi.ListenPayload("-")) {
		request += name + ": " + values[0] + "\r\n"
	}
	w.write(request + "\r\n")
	resp, err := http.ReadResponse(w.in, nil)
	must(t, err)
	w.write("0\r\n\r\n")

	lines := bufio.NewScanner(resp.Body)
	for range 3 {
		p := a.packet(from)
		r.expect("ok", r.send(p, a.permit(from)))
		for !strings.Contains(lines.Text(), string(p)) {
			if !lines.Scan() {
				t.Fatalf("the stream ended: %v", lines.Err())
			}
		}
	}
	w.write(strings.Repeat("x", 100)) // more than a final chunk
	for lines.Scan() {
	}
	w.noTimeout(lines.Err())
}

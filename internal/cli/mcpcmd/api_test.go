package mcpcmd_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/mcp"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// apiClient calls ace api serve, and checks each result against the OpenAPI document.
type apiClient struct {
	t          *testing.T
	url, token string
}

// serveAPI starts the API of an identity and returns a client with the default scopes.
func serveAPI(p *clitest.Pair, name string) apiClient {
	p.T.Helper()
	secret := p.Must("--as", name, "token", "create", "program")
	server := p.Launch(nil, "ace", "--as", name, "api", "serve", "--http", "0")
	server.Prints(`^http://127.0.0.1:\d+\n`)
	return apiClient{p.T, strings.TrimSpace(server.Out.String()), secret}
}

func (c apiClient) open(method, path string, body io.Reader, header ...string) *http.Response {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), clitest.Timeout)
	c.t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, method, c.url+path, body)
	clitest.Must(c.t, err)
	r.Header.Set("Authorization", "Bearer "+c.token)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	clitest.Must(c.t, err)
	c.t.Cleanup(func() { response.Body.Close() })
	return response
}

func (c apiClient) expect(status int, schema, method, path, body string, header ...string) (result object) {
	c.t.Helper()
	response := c.open(method, path, strings.NewReader(body), header...)
	clitest.Must(c.t, json.NewDecoder(response.Body).Decode(&result))
	if response.StatusCode != status {
		c.t.Fatalf("%s %s: status %d, want %d: %v", method, path, response.StatusCode, status, result)
	}
	conforms(c.t, object{"$ref": schema}, result, path)
	return result
}

func (c apiClient) tool(name, schema string, args object) object {
	c.t.Helper()
	text, _ := json.Marshal(args)
	return c.expect(http.StatusOK, schema, "POST", "/v1/tools/"+name, string(text))
}

// events opens a stream. next skips to the following event with one of the names.
func (c apiClient) events(last string) (next func(names ...string) object) {
	lines := bufio.NewReader(c.open("GET", "/v1/events", nil, "Last-Event-ID", last).Body)
	return func(names ...string) (event object) {
		c.t.Helper()
		for id := any(nil); ; {
			line, err := lines.ReadString('\n')
			if err == io.EOF {
				return nil
			}
			clitest.Must(c.t, err)
			if text, ok := strings.CutPrefix(line, "id: "); ok {
				id = strings.TrimSpace(text)
			}
			if data, ok := strings.CutPrefix(line, "data: "); ok {
				event = nil
				clitest.Must(c.t, json.Unmarshal([]byte(data), &event))
				if conforms(c.t, object{"$ref": "Event"}, event, "event"); event["id"] != id {
					c.t.Errorf("the id field is %v: %s", id, data)
				}
				if id = nil; len(names) == 0 || slices.Contains(names, event["event"].(string)) {
					return event
				}
			}
		}
	}
}

var apiSchemas = sync.OnceValue(func() object {
	var document struct{ Components struct{ Schemas object } }
	_ = json.Unmarshal(mcp.OpenAPI("test"), &document) // conforms fails without schemas
	return document.Components.Schemas
})

// conforms checks the keywords that the document uses for results.
func conforms(t *testing.T, schema object, v any, at string) {
	t.Helper()
	if name, ok := schema["$ref"].(string); ok {
		schema = apiSchemas()[name[strings.LastIndex(name, "/")+1:]].(object)
	}
	if choices, ok := schema["anyOf"].([]any); ok {
		if v != nil {
			conforms(t, choices[0].(object), v, at)
		}
		return
	}
	kind := "null"
	switch v := v.(type) {
	case string:
		kind = "string"
	case float64:
		kind = "integer"
	case bool:
		kind = "boolean"
	case []any:
		kind = "array"
		for _, item := range v {
			conforms(t, schema["items"].(object), item, at+"[]")
		}
	case object:
		kind = "object"
		properties, _ := schema["properties"].(object)
		needed, _ := schema["required"].([]any)
		for name, p := range properties {
			if member, ok := v[name]; ok {
				conforms(t, p.(object), member, at+"."+name)
			} else if slices.Contains(needed, any(name)) {
				t.Errorf("%s lacks %s", at, name)
			}
		}
	}
	if !strings.Contains(fmt.Sprint(schema["type"]), kind) {
		t.Errorf("%s is %s, but the document says %v", at, kind, schema["type"])
	}
}

func eventText(event object) any { return event["message"].(object)["body"].(object)["message"] }

func TestAPITools(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := serveAPI(p, "alice"), serveAPI(p, "bob")
	long := strings.Repeat("x", 200_000)
	out := alice.tool("ace_send", "Outgoing", object{"to": p.Bob, "type": "text", "body": object{"message": long}, "waitSeconds": 30})
	if out["state"] != "delivered" {
		t.Fatalf("the message is %v", out["state"])
	}
	m := bob.tool("ace_inbox", "Inbox", nil)["messages"].([]any)[0].(object)
	if m["body"].(object)["message"] != long {
		t.Error("the body is cut")
	}
	bob.tool("ace_inbox", "Inbox", object{"action": "ack", "messages": []object{{"from": m["from"], "messageId": m["messageId"]}}})
	bob.tool("ace_identity", "Identity", nil)
	bob.expect(http.StatusOK, "Identity", "POST", "/v1/tools/ace_identity", "\ufeff{}\r\n") // as some editors save it
	alice.tool("ace_outbox", "Outbox", object{"action": "list"})
	if paths := bob.open("GET", "/v1/openapi.json", nil); paths.StatusCode != http.StatusOK {
		t.Errorf("openapi.json: %s", paths.Status)
	}

	reader := apiClient{t, alice.url, p.Must("--as", "alice", "token", "create", "reader", "--scope", "read")}
	sender := apiClient{t, alice.url, p.Must("--as", "alice", "token", "create", "sender", "--scope", "send")}
	message := func(body string) string { return `{"to":"` + p.Bob + `","type":"text","body":` + body + `}` }
	alice.expect(400, "Failure", "POST", "/v1/tools/ace_send", `{`)
	alice.expect(400, "Failure", "GET", "/v1/events", "", "Last-Event-ID", "x")
	alice.expect(422, "Failure", "POST", "/v1/tools/ace_send", message(`{"message":1}`))
	alice.expect(404, "Failure", "POST", "/v1/tools/send", "")
	alice.expect(404, "Failure", "GET", "/v1/files/"+out["messageId"].(string), "")
	alice.expect(405, "Failure", "GET", "/v1/tools/ace_identity", "")
	alice.expect(403, "Failure", "GET", "/v1/events", "", "Origin", "https://site.example")
	apiClient{t, alice.url, "wrong"}.expect(401, "Failure", "GET", "/v1/openapi.json", "")
	reader.expect(403, "Failure", "POST", "/v1/tools/ace_send", message(`{"message":"x"}`))
	reader.expect(403, "Failure", "POST", "/v1/files?name=a&to="+p.Bob, "x")
	sender.expect(403, "Failure", "GET", "/v1/events", "")
	sender.expect(403, "Failure", "GET", "/v1/files/x", "")
	if got := p.Must("--as", "alice", "audit", "--event", "token.refused", "--jq", "length"); got != "4" {
		t.Errorf("%s refusals are audited, want 4", got)
	}
}

// Concurrent sends share commits, but each keeps its own result.
func TestAPIConcurrentSends(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	alice := serveAPI(p, "alice")
	var clients sync.WaitGroup
	ids := make([]any, 16)
	for i := range ids {
		clients.Go(func() {
			key := fmt.Sprint(i / 2)
			alice.expect(422, "Failure", "POST", "/v1/tools/ace_send", `{"to":"`+p.Bob+`","type":"text","body":{}}`)
			ids[i] = alice.tool("ace_send", "Outgoing", object{"to": p.Bob, "type": "text", "body": object{"message": key}, "idempotencyKey": key})["messageId"]
		})
	}
	clients.Wait()
	queued := p.Must("--as", "alice", "outbox", "list", "--jq", "length")
	audited := p.Must("--as", "alice", "audit", "--event", "token.used", "--jq", "length")
	if len(slices.Compact(ids)) != 8 || queued != "8" || audited != "32" {
		t.Errorf("%s messages and %s audit rows for the IDs %v", queued, audited, ids)
	}
}

func TestAPIEvents(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const received = "message.received"
	p := clitest.NewPair(t)
	p.Send("before the server")
	p.Must("--as", "bob", "pull")
	bob := serveAPI(p, "bob")
	next := bob.events("")
	if e := next(); eventText(e) != "before the server" || e["id"] != nil {
		t.Errorf("the backlog: %v", e)
	}
	if e := next(); e["event"] != "ready" || e["resumed"] != false {
		t.Errorf("after the backlog: %v", e)
	}
	p.Send("one", "two", "three")
	one := next(received)
	next(received)
	three := next(received)

	resumed := bob.events(one["id"].(string))
	if e := resumed(); e["resumed"] != true {
		t.Errorf("resuming starts with %v", e)
	}
	if a, b := eventText(resumed(received)), eventText(resumed(received)); a != "two" || b != "three" {
		t.Errorf("resumed with %v and %v", a, b)
	}
	// A restored store has other events under the same numbers, or none yet.
	seq, _, _ := strings.Cut(three["id"].(string), "-")
	for _, id := range []string{seq + "-1", "999999-1"} {
		if e := bob.events(id)(); eventText(e) != "before the server" {
			t.Errorf("after the unknown ID %s: %v", id, e)
		}
	}

	p.Must("--as", "bob", "token", "revoke", "program")
	p.Send("secret")
	if e := next(received, "error"); e["event"] != "error" || next() != nil {
		t.Errorf("after the revocation: %v", e)
	}
}

func TestAPIFiles(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	alice, bob := serveAPI(p, "alice"), serveAPI(p, "bob")
	path := "/v1/files?name=a%20b.bin&to=" + p.Bob

	broken, err := net.Dial("tcp", strings.TrimPrefix(alice.url, "http://"))
	clitest.Must(t, err)
	defer broken.Close()
	fmt.Fprintf(broken, "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: 100\r\n\r\nhalf", path, alice.token)
	clitest.Must(t, broken.(*net.TCPConn).CloseWrite())
	_, _ = io.Copy(io.Discard, broken)
	if list := alice.tool("ace_outbox", "Outbox", object{"action": "list"})["messages"].([]any); len(list) > 0 {
		t.Fatalf("an incomplete upload was queued: %v", list)
	}
	alice.expect(400, "Failure", "POST", "/v1/files?to="+p.Bob, "x")

	next := bob.events("")
	for _, content := range []string{"", strings.Repeat("0123456789", mcp.MaxRequestBytes/10+1)} {
		out := alice.expect(200, "Outgoing", "POST", path, content)
		if e := next("message.received"); e["messageId"] != out["messageId"] {
			t.Fatalf("received %v", e)
		}
		response := bob.open("GET", "/v1/files/"+out["messageId"].(string), nil)
		got, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK || !bytes.Equal(got, []byte(content)) {
			t.Errorf("download: %s, %d bytes of %d, %v", response.Status, len(got), len(content), err)
		}
	}
}

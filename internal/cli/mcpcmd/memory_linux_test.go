package mcpcmd_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func zeros(n int) string { return "[" + strings.Repeat("0,", n-1) + "0]" }

func toolCall(arguments string) string {
	return `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"ace_inbox","arguments":` + arguments + `}}`
}

func TestMemoryIsBoundedWhileCallersStall(t *testing.T) {
	testsize.Long(t)
	clitest.SkipUnderRace(t)
	t.Parallel()
	p := clitest.NewPair(t)
	secret := p.Must("--as", "alice", "token", "create", "program")
	server := p.Launch(nil, "ace", "--as", "alice", "api", "serve", "--http", "0")
	server.Prints(`^http://127.0.0.1:\d+\n`)
	c := apiClient{t, strings.TrimSpace(server.Out.String()), secret}

	const inbox = "/v1/tools/ace_inbox"
	many := `{"ids":` + zeros(2_000_000) + `}`
	for i := range 100 {
		conn, err := net.Dial("tcp", strings.TrimPrefix(c.url, "http://"))
		clitest.Must(t, err)
		defer conn.Close()
		path, body := []string{inbox, "/mcp", "/v1/files?to=bob&name=f"}[i%3], many
		if i%3 == 2 {
			body = strings.Repeat("x", 4<<20) // an upload that waits is read no further
		}
		_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s", path, secret, len(body)+1, body)
		clitest.Must(t, err)
	}

	const ping = `{"jsonrpc":"2.0","id":1,"method":"ping"}`
	var callers sync.WaitGroup
	for name, call := range map[string]struct {
		path, body string
		status     int
		want       string
	}{
		"small call":         {inbox, `{}`, 200, `"messages"`},
		"padded message":     {"/v1/tools/ace_send", `{"to":"bob","type":"text","body":{"message":"` + strings.Repeat("x,", 30_000) + `"}}` + strings.Repeat(" ", 4_000_000), 200, `"messageId"`},
		"many values":        {inbox, many, 400, "names and values"},
		"values in a string": {inbox, `{"messages":"` + zeros(2_000_000) + `"}`, 400, "names and values"},
		"most values":        {inbox, `{"ids":` + zeros(590_000) + `}`, 400, "unknown argument"},
		"deep":               {inbox, strings.Repeat("[", 4_000_000), 400, "nested deeper"},
		"MCP, many values":   {"/mcp", toolCall(many), 200, "names and values"},
		"MCP, most values":   {"/mcp", toolCall(`{"ids":` + zeros(590_000) + `}`), 200, "unknown argument"},
		"MCP, metadata":      {"/mcp", toolCall(`{},"_meta":` + many), 400, "outside a tool's arguments"},
		"MCP, long batch":    {"/mcp", "[" + strings.Repeat(ping+",", 90_000) + ping + "]", 400, "more than 64 messages"},
		"MCP, short batch":   {"/mcp", "[" + ping + "]", 200, `"result"`},
	} {
		for range 2 {
			callers.Go(func() {
				r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, c.url+call.path, strings.NewReader(call.body))
				r.Header = http.Header{"Authorization": {"Bearer " + secret}, "Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}}
				response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
				if err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
				defer response.Body.Close()
				if text, _ := io.ReadAll(response.Body); response.StatusCode != call.status || !strings.Contains(string(text), call.want) {
					t.Errorf("%s: got %d %.300s; want %d with %q", name, response.StatusCode, text, call.status, call.want)
				}
			})
		}
	}
	callers.Wait()

	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", server.Cmd.Process.Pid))
	clitest.Must(t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var peak int // KiB
	if _, err := fmt.Sscan(rest, &peak); err != nil || peak > 256<<10 {
		t.Errorf("the peak is %d MiB, want at most 256: %v", peak>>10, err)
	}
}

// Each of these messages reserves the whole budget, so one that kept its reservation
// would block the next.
func TestStdioReleasesReservations(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	c := startChannel(clitest.NewPair(t), "bob", "--channel")
	large := strings.Repeat(",", 400_000)
	call := func(id any, wait int) object {
		return object{"id": id, "method": "tools/call", "params": object{"name": "ace_inbox", "arguments": object{"waitSeconds": wait, "wait_for_previous": large}}}
	}
	c.write(object{"method": "notifications/initialized", "params": object{"_meta": object{"a": large}}})
	c.write(object{"id": 2, "method": "unknown", "params": object{"a": large}})
	c.next("id", "2")
	c.write(call("three", 0))
	c.next("id", "three")
	c.write(call(4, 55))
	c.write(object{"method": "notifications/cancelled", "params": object{"requestId": 4}})
	c.next("id", "4")
	c.write(call(5, 0))
	c.next("id", "5")
}

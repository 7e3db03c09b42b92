package mcp

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/token"
)

// TestScopesOfActions pins the table of the official server and our additions. An action that is added
// here becomes available to every agent.
func TestScopesOfActions(t *testing.T) {
	want := map[token.Scope][]string{
		token.Read:      {"identity", "discover", "lookup", "requests", "peers", "read", "conversation", "search", "file", "list", "list", "threads"},
		token.Send:      {"send", "ask", "ack", "retry", "abandon", "withdraw"},
		token.Connect:   {"import", "import_invitation", "publish", "connect", "join", "reject", "block"},
		token.Admission: {"invite", "pair", "accept", "unblock", "create", "invite", "accept", "remove", "transfer", "leave"},
	}
	got := map[token.Scope][]string{}
	for _, tool := range tools() {
		for _, a := range tool.actions {
			got[a.scope] = append(got[a.scope], a.name)
		}
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzToolArguments(f *testing.F) {
	for _, seed := range []string{
		``, `null`, `[]`, `{"action":"connect","peer":"@bob@relay.example","note":"hi"}`, `{"limit":1e400}`,
		`{"to":"bob","type":"ace:text:1","body":{"message":"x"},"threadId":null}`, `{"action":"","waitSeconds":55}`,
		`{"action":"ack","messages":[{"from":"a","messageId":"b"},7]}`, `{"action":"list","status":"pending"}`,
		`{"to":"bob","type":"text","body":"{\"message\":\"x\"}","waitSeconds":"5"}`,
	} {
		f.Add([]byte(seed))
	}
	all := tools()
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, tool := range all {
			a, args, err := tool.parse(raw)
			if err != nil {
				text := errorResult(err).json()
				if !errors.Is(err, fault.InvalidArgument) || !json.Valid(text) || len(text) > 8<<10 {
					t.Fatalf("%s: the error is %s", tool.name, text)
				}
				continue
			}
			if named := args.text("action"); named != "" && named != a.name || a.run == nil {
				t.Fatalf("%s: %q selects the action %q", tool.name, named, a.name)
			}
			if limit, wait := args.integer("limit", 1), args.integer("waitSeconds", 0); limit < 1 || limit > 200 || wait > 55 {
				t.Fatalf("%s: accepted limit %d and waitSeconds %d", tool.name, limit, wait)
			}
		}
	})
}

package bench

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/mailbox/mailboxtest"
)

// mcpKit is the program, a home and a relay.
type mcpKit struct{ startupKit }

func newMCPKit(b *testing.B, identities ...string) *mcpKit {
	b.Helper()
	k := &mcpKit{startupKit{ace: aceProgram(b), env: []string{"HOME=" + b.TempDir()}}}
	k.serve(b)
	for _, name := range identities {
		k.run(b, k.ace, "init", "--yes", "--name", name, "--relay", "dev", "--contact", "open", "--accept", "text")
	}
	return k
}

// agent starts ace mcp for an identity and returns a function that times a call.
func (k *mcpKit) agent(b *testing.B, name string) func(tool string, args map[string]any) (time.Duration, map[string]any) {
	b.Helper()
	cmd := exec.Command(k.ace, "--as", name, "mcp")
	cmd.Env = k.env
	session, err := sdk.NewClient(&sdk.Implementation{Name: "bench"}, nil).Connect(b.Context(), &sdk.CommandTransport{Command: cmd}, nil)
	must(b, err)
	b.Cleanup(func() { session.Close() })
	return func(tool string, args map[string]any) (time.Duration, map[string]any) {
		start := time.Now()
		result, err := session.CallTool(b.Context(), &sdk.CallToolParams{Name: tool, Arguments: args})
		took := time.Since(start)
		must(b, err)
		if result.IsError {
			b.Fatalf("%s: %v", tool, result.StructuredContent)
		}
		return took, result.StructuredContent.(map[string]any)
	}
}

// BenchmarkMCPSend reports "ratio": the median time of ace_send ÷ that of an ace
// send process. Both return when the relay has accepted the message. They take
// turns, and each has its own identity with unencrypted keys.
func BenchmarkMCPSend(b *testing.B) {
	k := newMCPKit(b, "agent", "command", "bob")
	show := exec.Command(k.ace, "--as", "bob", "identity", "show", "--jq", ".ace_id")
	show.Env = k.env
	id, err := show.Output()
	must(b, err)
	bob := strings.TrimSpace(string(id))
	for _, name := range []string{"agent", "command"} {
		k.run(b, k.ace, "--as", name, "connect", bob)
		k.run(b, k.ace, "--as", "bob", "pull")
		k.run(b, k.ace, "--as", name, "pull")
	}
	call := k.agent(b, "agent")
	var calls, processes []time.Duration
	for b.Loop() {
		processes = append(processes, k.run(b, k.ace, "--as", "command", "send", bob, "hello"))
		took, result := call("ace_send", map[string]any{"to": bob, "type": "ace:text:1", "body": map[string]any{"message": "hello"}})
		if result["state"] != "relayed" {
			b.Fatalf("the message is %v", result["state"])
		}
		calls = append(calls, took)
	}
	b.ReportMetric(micro(median(calls)), "call-µs")
	b.ReportMetric(micro(median(processes)), "process-µs")
	b.ReportMetric(micro(median(calls))/micro(median(processes)), "ratio")
}

// BenchmarkMCPInbox reports "ratio": the median time of a page of 20 messages with
// 100,000 stored ÷ that with 100 stored. The newest 50 of each are unread.
func BenchmarkMCPInbox(b *testing.B) {
	k := newMCPKit(b, "small", "large")
	k.fill(b, "small", 100)
	k.fill(b, "large", crowd())
	small, large := k.agent(b, "small"), k.agent(b, "large")
	for _, name := range []string{"unread", "all"} {
		b.Run(name, func(b *testing.B) {
			args := map[string]any{"unreadOnly": name == "unread"}
			var few, many []time.Duration
			for b.Loop() {
				took, _ := small("ace_inbox", args)
				few = append(few, took)
				took, result := large("ace_inbox", args)
				many = append(many, took)
				if n := len(result["messages"].([]any)); n != 20 {
					b.Fatalf("the page has %d messages", n)
				}
			}
			b.ReportMetric(micro(median(many)), "page-µs")
			b.ReportMetric(micro(median(many))/micro(median(few)), "ratio")
		})
	}
}

// fill stores n received messages and marks all but the newest 50 as handled.
func (k *mcpKit) fill(b *testing.B, name string, n int) {
	b.Helper()
	getenv := func(variable string) (string, bool) {
		for _, pair := range k.env {
			if value, ok := strings.CutPrefix(pair, variable+"="); ok {
				return value, true
			}
		}
		return "", false
	}
	a, err := app.New(app.Options{Process: config.Process{Getenv: getenv, Unsetenv: func(string) {}}}, app.UI{})
	must(b, err)
	s, err := a.Open(b.Context(), name, app.Local)
	must(b, err)
	defer s.Close()
	now := s.Now()
	must(b, s.Endpoint().Store().Update(b.Context(), func(tx *store.Tx) (err error) {
		for i := 1; i <= n && err == nil; i++ {
			_, err = mailboxtest.Add(tx, mailboxtest.Text{Peer: mailboxtest.Peer(i % 50), Text: "The build is ready for review.", At: now})
			if i == n-50 && err == nil {
				_, err = tx.SetAllHandled("", now)
			}
		}
		return err
	}))
}

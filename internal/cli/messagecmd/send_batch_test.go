package messagecmd

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// batchPair is a pair in which alice calls her peer bob.
func batchPair(t *testing.T) *clitest.Pair {
	p := clitest.NewPair(t)
	p.Must("--as", "alice", "contact", "name", p.Bob, "bob")
	return p
}

// sendInput runs ace send as alice with the given standard input.
func sendInput(p *clitest.Pair, in string, args ...string) clitest.Result {
	var out, stderr clitest.LockedBuffer
	streams := p.IO(in)
	streams.Out, streams.Err = &out, &stderr
	status := clitest.Run(p.T.Context(), append([]string{"--as", "alice", "send"}, args...), streams)
	return clitest.Result{Status: status, Out: out.String(), Err: stderr.String()}
}

// summary reduces JSON results to "LINE STATE" or "LINE STATE CODE".
func summary(t *testing.T, out string) (list []string) {
	for line := range strings.Lines(out) {
		var r lineResult
		clitest.Must(t, json.Unmarshal([]byte(line), &r))
		text := fmt.Sprint(r.Line, " ", r.State)
		if r.Error != nil {
			text = strings.TrimSpace(text) + " " + r.Error.Code
		}
		list = append(list, text)
	}
	return list
}

// received returns the texts that bob has received, in order of arrival.
func received(p *clitest.Pair) []string {
	p.Must("--as", "bob", "pull")
	return strings.Split(p.Must("--as", "bob", "inbox", "list", "--limit", "0", "--jq", ".[].untrusted.body.message"), "\n")
}

func TestBatchContinuesAfterBadLines(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	var in, want []string
	for i, c := range []struct{ line, want string }{
		{"\ufeff" + `{"to":"bob","text":"one","request_id":"k","thread_id":null}`, "relayed"},
		{``, ""},
		{`{"to":"bob","text":"x",}`, "invalid_argument"},
		{`{"to":"bob","txt":"x"}`, "invalid_argument"},
		{`{"text":"x"}`, "invalid_argument"},
		{`{"to":"bob","text":7}`, "invalid_argument"},
		{`{"to":"bob","text":"x","body":{}}`, "invalid_argument"},
		{`["bob"]`, "invalid_argument"},
		{`{"to":"nobody","text":"x"}`, "unknown_peer"},
		{`{"to":"bob","body":{"note":"x"}}`, "invalid_body"},
		{`{"to":"bob","type":"rfq","body":{"need":"x"}}`, "unsupported_schema"},
		{`{"to":"bob","text":"one","request_id":"k"}`, "relayed"},
		{`{"to":"bob","text":"other","request_id":"k"}`, "invalid_argument"},
		{strings.Repeat("x", wire.MaxPlaintextBytes+1), "invalid_argument"},
		{`{"to":"bob","type":"text","body":{"message":"two"},"thread_id":"t"}`, "relayed"},
	} {
		if in = append(in, c.line); c.want != "" {
			want = append(want, fmt.Sprint(i+1, " ", c.want))
		}
	}
	r := sendInput(p, "", "--batch", p.Write("batch", strings.Join(in, "\r\n")), "--json")
	if got := summary(t, r.Out); r.Status != apperr.ExitUsage || !slices.Equal(got, want) || r.Err != "" {
		t.Errorf("status %d, got %q, want %q\n%s", r.Status, got, want, r.Err)
	}
	clitest.ValidateLines(t, p.Stage, "ace send --batch -", r.Out)
	if got := received(p); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("bob received %q", got)
	}

	r = sendInput(p, `{"to":"nobody","text":"x"}`+"\n"+`{"text":"y"}`, "bob", "--batch", "-", "--no-attempt")
	if r.Status != apperr.ExitNoPeer || !strings.HasPrefix(r.Out, "1\terror\t-\t-\tunknown_peer\n2\tqueued\t") || !strings.Contains(r.Err, "ace: line 1: ") {
		t.Errorf("as text: %+v", r)
	}
}

func TestBatchUsage(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	for want, args := range map[string][]string{
		"only one of":       {"bob", "--lines", "--batch", "-"},
		"needs a recipient": {"--lines"},
		"are not allowed":   {"bob", "hello", "--lines"},
		"text messages":     {"bob", "--lines", "--type", "rfq"},
		"--thread must be":  {"bob", "--lines", "--thread", "a\x01"},
		"no such file":      {"--batch", p.Path("missing")},
		"is a folder":       {"--batch", p.Dir},
		"your own identity": {p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id"), "--lines"},
		"cannot both":       {"bob", "--lines", "--passphrase-fd", "0"},
	} {
		if r := sendInput(p, "hello\n", args...); r.Status != apperr.ExitUsage || r.Out != "" || !strings.Contains(r.Err, want) {
			t.Errorf("%v: want %q: %+v", args, want, r)
		}
	}
}

func TestLinesKeepOrderAndRepeatSafely(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	p := batchPair(t)
	var texts, want []string
	for i := range 270 { // more than one group
		texts, want = append(texts, fmt.Sprint("text ", i)), append(want, fmt.Sprint(i+1, " relayed"))
	}
	for _, n := range []int{5, len(texts)} {
		r := sendInput(p, strings.Join(texts[:n], "\n"), "bob", "--lines", "--request-id", "run", "--json")
		if got := summary(t, r.Out); r.Status != apperr.ExitOK || !slices.Equal(got, want[:n]) {
			t.Fatalf("status %d: %q\n%s", r.Status, got, r.Err)
		}
	}
	if got := received(p); !slices.Equal(got, texts) {
		t.Errorf("bob received %q", got)
	}
}

// pipe is a running ace send whose input stays open.
type pipe struct {
	t      *testing.T
	in     *os.File
	out    *bufio.Reader
	cancel context.CancelCauseFunc
	status chan int
}

func startPipe(p *clitest.Pair, args ...string) *pipe {
	in, feed, err := os.Pipe()
	clitest.Must(p.T, err)
	results, out := io.Pipe()
	ctx, cancel := context.WithCancelCause(p.T.Context())
	c := &pipe{p.T, feed, bufio.NewReader(results), cancel, make(chan int, 1)}
	streams := p.IO("")
	streams.In, streams.Out = in, out
	go func() {
		defer close(c.status)
		c.status <- clitest.Run(ctx, append([]string{"--as", "alice", "send", "--json"}, args...), streams)
		out.Close()
	}()
	p.T.Cleanup(func() { feed.Close(); results.Close(); <-c.status; in.Close() })
	return c
}

func (c *pipe) next() string {
	c.t.Helper()
	line, err := c.out.ReadString('\n')
	clitest.Must(c.t, err)
	return summary(c.t, line)[0]
}

func (c *pipe) expect(want string) {
	c.t.Helper()
	if got := c.next(); got != want {
		c.t.Fatalf("got %q, want %q", got, want)
	}
}

// A line is relayed while an earlier one still waits for its receipt, and a signal
// does not hide a queued line.
func TestEndlessPipeWithWait(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	c := startPipe(p, "bob", "--lines", "--wait", "--timeout", "0")
	relay := func(text string, pending int) {
		fmt.Fprintln(c.in, text)
		p.Eventually(text+" is relayed", func() bool {
			return p.Must("--as", "alice", "outbox", "list", "--state", "relayed", "--jq", "length") == fmt.Sprint(pending)
		})
	}
	relay("one", 1)
	relay("two", 2)
	p.Must("--as", "bob", "pull")
	c.expect("1 delivered")
	c.expect("2 delivered")
	relay("three", 1)
	c.cancel(command.SignalError(os.Interrupt))
	c.expect("3 relayed interrupted")
	if status := <-c.status; status != apperr.ExitInterrupted {
		t.Errorf("status %d", status)
	}
}

func TestBatchWaitTimesOut(t *testing.T) {
	t.Parallel()
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	var posted atomic.Bool
	proxiedRelay(t, p, func(_ http.ResponseWriter, r *http.Request, _ []byte) bool {
		posted.Store(posted.Load() || r.URL.Path == "/v1/send")
		return false
	})
	addContact(p, "bob")
	posted.Store(false)
	// Only the waits time out. They start after the first post.
	p.Timeout = func(ctx context.Context, d time.Duration, cause error) (context.Context, context.CancelFunc) {
		if !posted.Load() {
			return context.WithCancel(ctx)
		}
		return context.WithTimeoutCause(ctx, d, cause)
	}
	r := sendInput(p, "a\nb\n", "bob", "--lines", "--wait", "--timeout", "1ms", "--json")
	if got := summary(t, r.Out); r.Status != apperr.ExitDeadline || !slices.Equal(got, []string{"1 relayed " + apperr.CodeDeadline, "2 relayed " + apperr.CodeDeadline}) {
		t.Errorf("status %d: %q", r.Status, got)
	}
}

func TestRunningBatchFollowsKeysAndPolicy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := batchPair(t)
	rules := p.Write("rules.toml", "")
	c := startPipe(p, "bob", "--lines", "--config", rules)
	fmt.Fprintln(c.in, "one")
	c.expect("1 relayed")
	p.Must("--as", "alice", "identity", "delegate")
	fmt.Fprintln(c.in, "two")
	c.expect("2 relayed")
	p.Write("rules.toml", "[[policy.rules]]\ndo = \"deny\"\n")
	p.Eventually("the rule applies", func() bool {
		fmt.Fprintln(c.in, "more")
		return strings.HasSuffix(c.next(), " not_permitted")
	})
}

func TestSendChecksKeysOnceAMinute(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	for i, want := range []int{2, 1, 2} {
		p.Ahead.Store(int64(i / 2 * 60))
		if r := sendInput(p, "", "bob", "hello", "--trace"); strings.Count(r.Err, `"trace":"request"`) != want {
			t.Errorf("send %d: want %d requests:\n%s", i+1, want, r.Err)
		}
	}
}

func TestClosedOutputNamesTheLastQueuedLine(t *testing.T) {
	t.Parallel()
	p := batchPair(t)
	results, out := io.Pipe()
	results.CloseWithError(syscall.EPIPE)
	var stderr clitest.LockedBuffer
	streams := p.IO(strings.Repeat("hello\n", 5000))
	streams.Out, streams.Err = out, &stderr
	clitest.Run(t.Context(), []string{"--as", "alice", "send", "bob", "--lines", "--no-attempt"}, streams)
	queued := p.Must("--as", "alice", "outbox", "list", "--jq", "length")
	if want := "warning: standard output was closed, so nothing after line " + queued + " was queued\n"; stderr.String() != want {
		t.Errorf("got %.300q, want %q", stderr.String(), want)
	}
}

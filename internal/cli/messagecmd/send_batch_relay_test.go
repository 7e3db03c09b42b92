package messagecmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// faultyRelay returns alice, her contacts bob and carol, and a relay whose handling of
// packets for bob the test can replace.
func faultyRelay(t *testing.T) (p *clitest.Pair, forBob *atomic.Pointer[http.HandlerFunc]) {
	p, forBob = &clitest.Pair{Stage: clitest.NewStage(t)}, new(atomic.Pointer[http.HandlerFunc])
	proxiedRelay(t, p, func(w http.ResponseWriter, r *http.Request, body []byte) bool {
		fail := forBob.Load()
		if fail == nil || !strings.HasPrefix(r.URL.Path, "/v1/send") || !bytes.Contains(body, []byte(p.Bob)) {
			return false
		}
		(*fail)(w, r)
		return true
	})
	for _, name := range []string{"carol", "bob"} {
		p.Bob = addContact(p, name)
	}
	return p, forBob
}

// proxiedRelay creates alice at a relay whose requests answer may handle instead.
func proxiedRelay(t *testing.T, p *clitest.Pair, answer func(w http.ResponseWriter, r *http.Request, body []byte) bool) {
	address := clitest.FreeAddress(t)
	pass, transport := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address}), &http.Transport{}
	pass.Transport = transport
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if !answer(w, r, body) {
			pass.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() { proxy.Close(); transport.CloseIdleConnections() })
	p.Relay("--public-url", proxy.URL, "--listen", address)
	p.Must("init", "--yes", "--name", "alice", "--relay", "dev")
}

func addContact(p *clitest.Pair, name string) (id string) {
	id = p.Must("init", "--yes", "--name", name, "--relay", "dev", "--contact", "open", "--accept", "text", "--jq", ".ace_id")
	p.Must("--as", "alice", "connect", id)
	p.Must("--as", name, "pull")
	p.Must("--as", "alice", "pull")
	p.Must("--as", "alice", "contact", "name", id, name)
	return id
}

// The first post learns of the batch route, and the others share a request. A pause of a
// second on a busy machine costs one more.
func TestRecipientsAtOneRelayShareRequests(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	var posts atomic.Int64
	proxiedRelay(t, p, func(_ http.ResponseWriter, r *http.Request, _ []byte) bool {
		if strings.HasPrefix(r.URL.Path, "/v1/send") {
			posts.Add(1)
		}
		return false
	})
	peers, args := testsize.Pick(7, 20), []string{"--as", "alice", "send", "hello"}
	for i := range peers {
		args = append(args, "--to", addContact(p, fmt.Sprint("peer", i)))
	}
	posts.Store(0)
	out := p.Must(args...)
	t.Logf("%d posts for %d peers", posts.Load(), peers)
	if strings.Count(out, "\trelayed\t") != peers || posts.Load() > 3 {
		t.Errorf("%d posts:\n%s", posts.Load(), out)
	}
}

func TestUnresponsiveRelayDoesNotBlockOtherLines(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p, forBob := faultyRelay(t)
	posted := make(chan struct{})
	signal := sync.OnceFunc(func() { close(posted) })
	forBob.Store(new(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { signal(); <-r.Context().Done() })))
	// The test decides when the timeouts that are running expire.
	var expiry atomic.Pointer[context.Context]
	first, expire := context.WithCancel(t.Context())
	defer expire()
	expiry.Store(&first)
	p.Timeout = func(ctx context.Context, _ time.Duration, cause error) (context.Context, context.CancelFunc) {
		current := *expiry.Load()
		return clitest.TimeoutBehind(func() bool { return current.Err() != nil })(ctx, time.Nanosecond, cause)
	}
	c := startPipe(p, "--batch", "-")
	fmt.Fprintln(c.in, `{"to":"bob","text":"one"}`)
	<-posted
	fmt.Fprintln(c.in, `{"to":"bob","text":"two"}`+"\n"+`{"to":"carol","text":"three"}`)
	p.Eventually("the message to carol is relayed", func() bool {
		return p.Must("--as", "alice", "outbox", "list", "--state", "relayed", "--jq", "length") == "1"
	})
	expiry.Store(new(t.Context()))
	expire()
	c.expect("1 queued")
	c.expect("2 queued")
	c.expect("3 relayed")

	forBob.Store(nil)
	fmt.Fprintln(c.in, `{"to":"bob","text":"four"}`)
	c.expect("4 relayed")
	if got := received(p); !slices.Equal(got, []string{"one", "two", "four"}) {
		t.Errorf("bob received %q", got)
	}
}

func TestRateLimitedLinesStayQueued(t *testing.T) {
	t.Parallel()
	p, forBob := faultyRelay(t)
	var posts atomic.Int64
	forBob.Store(new(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		posts.Add(1)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "120")
		w.WriteHeader(http.StatusTooManyRequests)
		io.WriteString(w, `{"error":"rate_limited"}`)
	})))
	r := sendInput(p, "a\nb\nc\n", "bob", "--lines")
	if r.Status != apperr.ExitOK || strings.Count(r.Out, "\tqueued\t") != 3 || strings.Count(r.Err, "not relayed yet") != 1 || posts.Load() != 1 {
		t.Errorf("%d posts: %+v", posts.Load(), r)
	}
}

package core_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// batchProxy counts posts, and lets a test answer for the relay.
type batchProxy struct {
	singles, batches atomic.Int64
	single, batch    func(*http.Request) (*http.Response, error) // nil: forward
}

func (p *batchProxy) RoundTrip(q *http.Request) (*http.Response, error) {
	var answer func(*http.Request) (*http.Response, error)
	switch q.URL.Path {
	case "/v1/send":
		p.singles.Add(1)
		answer = p.single
	case relayapi.BatchPath:
		p.batches.Add(1)
		answer = p.batch
	}
	if answer != nil {
		return answer(q)
	}
	return loopbackTransport.RoundTrip(q)
}

func respondWith(status int, body string) func(*http.Request) (*http.Response, error) {
	return func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body))}, nil
	}
}

func afterForwarding(answer func(*http.Request) (*http.Response, error)) func(*http.Request) (*http.Response, error) {
	return func(q *http.Request) (*http.Response, error) {
		res, err := loopbackTransport.RoundTrip(q)
		if err != nil {
			return nil, err
		}
		res.Body.Close()
		return answer(q)
	}
}

// Whatever happens to batches, each message and each receipt arrives once and in order.
func TestBatchesFallBackToSinglePosts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const n = 12
	for name, c := range map[string]struct {
		proxy            *batchProxy
		singles, batches int64 // of the messages
	}{
		"a relay with the route":    {&batchProxy{}, 1, 1},
		"a relay without the route": {&batchProxy{single: afterForwarding(respondWith(200, `{"ok":true}`))}, n, 0},
		"the route is refused":      {&batchProxy{batch: respondWith(404, "")}, n, 1},
		"a malformed response":      {&batchProxy{batch: afterForwarding(respondWith(200, `{"results":[]}`))}, n, 1},
		"the size is refused":       {&batchProxy{batch: respondWith(413, "")}, n, 1},
		"the response is lost": {&batchProxy{batch: afterForwarding(func(*http.Request) (*http.Response, error) {
			return nil, errors.New("connection reset")
		})}, n, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				r := newPipeRelay(t)
				alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
				befriend(alice, bob)
				for _, a := range []*agent{alice, bob} {
					a.reopen(func(config *core.Config) { config.Transport = c.proxy })
				}
				var want, got string
				for i := range n {
					alice.mustEnqueue(bob, fmt.Sprint(i, " "))
					want += fmt.Sprint(i, " ")
				}
				if accepted, err := alice.RetryDue(t.Context()); accepted != n || err != nil {
					t.Fatalf("%d accepted: %v", accepted, err)
				}
				if singles, batches := c.proxy.singles.Swap(0), c.proxy.batches.Swap(0); singles != c.singles || batches != c.batches {
					t.Errorf("%d single posts and %d batches", singles, batches)
				}
				report, err := bob.Pull(t.Context(), 0, func(e core.Event) { got += profile.TextOf(e.Message.Body) })
				if err != nil || got != want || report.Fetched != n {
					t.Fatalf("received %q: %+v, %v", got, report, err)
				}
				if singles := c.proxy.singles.Load(); singles != c.singles {
					t.Errorf("%d single receipts", singles)
				}
				if report, err := alice.Pull(t.Context(), 0, nil); err != nil || report.Receipts != n || report.Fetched != n {
					t.Errorf("%+v, %v", report, err)
				}
			})
		})
	}
}

func TestFanOutSharesOneRequest(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, proxy := newAgent(t, r, closed()), &batchProxy{}
		var peers []*agent
		for range 5 {
			bob := newAgent(t, r, open())
			befriend(alice, bob)
			peers = append(peers, bob)
		}
		alice.reopen(func(c *core.Config) { c.Transport, c.PeersAtOnce = proxy, 1 })
		for _, bob := range peers {
			alice.mustEnqueue(bob, "x")
		}
		if accepted, err := alice.RetryDue(t.Context()); accepted != len(peers) || err != nil {
			t.Fatalf("%d accepted: %v", accepted, err)
		}
		if singles, batches := proxy.singles.Load(), proxy.batches.Load(); singles != 1 || batches != 1 {
			t.Errorf("%d single posts and %d batches", singles, batches)
		}
		for i, bob := range peers {
			if n := bob.pullTexts(); n != 1 {
				t.Errorf("peer %d has %d messages", i, n)
			}
		}
	})
}

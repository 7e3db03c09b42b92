package core_test

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// outage is a network in which the requests whose URL has a given prefix fail.
type outage struct {
	prefix atomic.Pointer[string]
	silent bool // they get no response, instead of failing at once
}

func (o *outage) begin(prefix string) { o.prefix.Store(&prefix) }
func (o *outage) end()                { o.prefix.Store(nil) }

func (o *outage) RoundTrip(r *http.Request) (*http.Response, error) {
	if prefix := o.prefix.Load(); prefix == nil || !strings.HasPrefix(r.URL.String(), *prefix) {
		return loopbackTransport.RoundTrip(r)
	}
	if o.silent {
		<-r.Context().Done()
	}
	return nil, net.ErrClosed
}

// background runs functions until the returned one is called.
func background(t *testing.T, run ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, f := range run {
		running.Go(func() { f(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (a *agent) sendAndFail(to *agent) {
	a.t.Helper()
	out, err := a.Enqueue(a.t.Context(), core.OutMessage{To: to.ACEID(), Body: profile.TextBody("x")})
	if err == nil {
		_, err = a.Attempt(a.t.Context(), out.MessageID)
	}
	if fault.CodeOf(err) != fault.RelayUnavailable {
		a.t.Fatalf("the attempt: %v", err)
	}
}

func TestQueuedMessageIsRetriedWhenItsRouteRecovers(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		failing   func(own, peers string) string
		recovers  bool
		wait      time.Duration
		wantState string
		attempts  int
	}{
		"listener reconnects":  {func(_, _ string) string { return "http" }, true, 4 * time.Second, core.StateRelayed, 2},
		"peer's relay returns": {func(_, peers string) string { return peers }, true, 15 * time.Second, core.StateRelayed, 2},
		"relay stays down":     {func(_, peers string) string { return peers }, false, 50 * time.Second, core.StateQueued, 1},
		"only health works":    {func(_, peers string) string { return peers + "/v1/send" }, false, 100 * time.Second, core.StateQueued, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				own, peers := newPipeRelay(t), newPipeRelay(t)
				a, b := newAgent(t, own, closed()), newAgent(t, peers, open())
				befriendAcross(a, b)
				network := &outage{}
				a.reopen(func(c *core.Config) { c.Transport = network })
				network.begin(c.failing(own.url, peers.url))
				a.sendAndFail(b)
				defer background(t,
					func(ctx context.Context) { a.Keep(ctx, core.KeepOptions{NoUpkeep: true}) },
					func(ctx context.Context) { _ = a.Listen(ctx, nil) })()
				if time.Sleep(2 * time.Second); c.recovers {
					network.end()
				}
				time.Sleep(c.wait)
				if out := a.outbox()[0]; out.State != c.wantState || out.Attempts != c.attempts {
					t.Errorf("%s after %d attempts", out.State, out.Attempts)
				}
			})
		})
	}
}

// befriendAcross is befriend for agents at different relays.
func befriendAcross(a, b *agent) {
	a.t.Helper()
	b.publish(false)
	agent, err := b.LocalAgent(a.t.Context())
	if err == nil {
		_, err = a.ImportAgent(a.t.Context(), agent.Raw())
	}
	if err != nil {
		a.t.Fatal(err)
	}
	befriend(a, b)
}

// A successful round resets the failure count and is reported once.
func TestPollCountsConsecutiveFailures(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a := newAgent(t, newPipeRelay(t), open())
		a.publish(false)
		network := &outage{}
		a.reopen(func(c *core.Config) { c.Transport = network })
		network.begin("http")
		var waits []int64
		err := a.Poll(t.Context(), 3, func(e core.Event) {
			if c := e.Connection; c != nil {
				waits = append(waits, c.InSeconds)
				if network.begin("http"); len(waits) == 9 {
					network.end()
				}
			}
		})
		series := []int64{3, 3, 4, 8, 16, 30, 30, 30, 30}
		if want := slices.Concat(series, []int64{0}, series); !slices.Equal(waits, want) || fault.CodeOf(err) != fault.RelayUnavailable {
			t.Errorf("waits %v, %v", waits, err)
		}
	})
}

package core_test

import (
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func TestAttemptDueKeepsTheScheduleThatAttemptIgnores(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, ctx := newPipeRelay(t), t.Context()
		alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
		befriend(alice, bob)
		alice.mustEnqueue(bob, "x")
		var up atomic.Bool
		proxy := &batchProxy{single: func(q *http.Request) (*http.Response, error) {
			if !up.Load() {
				return nil, errors.New("the relay is down")
			}
			return loopbackTransport.RoundTrip(q)
		}}
		alice.reopen(func(c *core.Config) { c.Transport = proxy })
		id := alice.outbox()[0].MessageID
		if out, err := alice.AttemptDue(ctx, id); err == nil || out.State != core.StateQueued || out.Attempts != 1 {
			t.Fatalf("the new message is %q after %d attempts, %v; want one failure", out.State, out.Attempts, err)
		}
		up.Store(true)
		if out, err := alice.AttemptDue(ctx, id); err != nil || out.State != core.StateQueued || out.Attempts != 1 {
			t.Errorf("the message that is not due is %q after %d attempts, %v; want it unchanged", out.State, out.Attempts, err)
		}
		if out, err := alice.Attempt(ctx, id); err != nil || out.State != core.StateRelayed {
			t.Errorf("after Attempt, the message is %q, %v; want relayed", out.State, err)
		}
		if _, err := alice.Attempt(ctx, "00000000-0000-4000-8000-000000000000"); !errors.Is(err, fault.InvalidArgument) {
			t.Errorf("an unknown message: %v, want invalid_argument", err)
		}
	})
}

// Both calls are jobs of the sender, so they wait for a request that is in flight to the
// same peer instead of failing with lock_busy.
func TestAttemptsWaitForEarlierWorkForThePeer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
		befriend(alice, bob)
		for range 3 {
			alice.mustEnqueue(bob, "x")
		}
		proceed := make(chan struct{})
		proxy := &batchProxy{single: func(q *http.Request) (*http.Response, error) {
			<-proceed
			return loopbackTransport.RoundTrip(q)
		}}
		alice.reopen(func(c *core.Config) { c.Transport = proxy })
		var calls sync.WaitGroup
		for i, o := range alice.outbox() {
			attempt := alice.AttemptDue
			if i == 1 {
				attempt = alice.Attempt
			}
			calls.Go(func() {
				if out, err := attempt(t.Context(), o.MessageID); err != nil || out.State != core.StateRelayed {
					t.Errorf("message %d is %q, %v; want relayed", i, out.State, err)
				}
			})
			synctest.Wait()
		}
		if n := proxy.singles.Load() + proxy.batches.Load(); n != 1 {
			t.Errorf("%d requests are in flight, want 1", n)
		}
		close(proceed)
		calls.Wait()
		if n := bob.pullTexts(); n != 3 {
			t.Errorf("bob has %d messages, want 3", n)
		}
	})
}

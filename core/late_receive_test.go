package core_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// intercepted is a network in which a function may delay or fail each request.
type intercepted func(*http.Request) error

func (f intercepted) RoundTrip(q *http.Request) (*http.Response, error) {
	if err := f(q); err != nil {
		return nil, err
	}
	return loopbackTransport.RoundTrip(q)
}

// A message that waited for the new key of its sender comes before that sender's next one, and
// that does not wait for the half minute of the first.
func TestOrderBehindANewKey(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, receive := range map[string]func(*core.Endpoint, context.Context, func(core.Event)) error{
		"stream": (*core.Endpoint).Listen,
		"poll":   func(e *core.Endpoint, ctx context.Context, on func(core.Event)) error { return e.Poll(ctx, 1, on) },
		"pull": func(e *core.Endpoint, ctx context.Context, on func(core.Event)) error {
			_, err := e.Pull(context.WithoutCancel(ctx), 0, on)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				r := newPipeRelay(t)
				alice, bob, carol := newAgent(t, r, open()), newAgent(t, r, closed()), newAgent(t, r, closed())
				befriend(bob, alice)
				befriend(carol, alice)
				var found atomic.Bool
				alice.reopen(func(c *core.Config) {
					c.Transport = intercepted(func(q *http.Request) error {
						if strings.HasSuffix(q.URL.Path, bob.ACEID()) && !found.Load() {
							return errors.New("no route")
						}
						return nil
					})
				})
				bob.delegate(r)
				bob.publish(false)
				bob.send(alice, "first")
				carol.send(alice, "other")

				ctx, stop := context.WithTimeout(t.Context(), time.Minute)
				defer stop()
				var texts []string
				var waits []int64
				err := receive(alice.Endpoint, ctx, func(e core.Event) {
					if e.Message != nil {
						texts = append(texts, profile.TextOf(e.Message.Body))
					}
					if e.Connection != nil && e.Connection.State == "refetching" {
						waits = append(waits, e.Connection.InSeconds)
					}
					if waiting := len(waits) > 0 || name == "pull" && len(texts) > 0; waiting && !found.Swap(true) {
						if _, err := alice.Lookup(ctx, bob.ACEID()); err != nil {
							t.Error(err)
						}
						bob.send(alice, "second")
					}
					if len(texts) == 3 {
						stop()
					}
				})
				if err != nil || !slices.Equal(texts, []string{"other", "first", "second"}) {
					t.Errorf("%q: %v", texts, err)
				}
				if name != "pull" && !slices.Equal(waits, []int64{31, 1}) {
					t.Errorf("waits of %v s", waits)
				}
			})
		})
	}
}

// slowRequests delays the requests whose path has a prefix.
func slowRequests(prefix string, delay time.Duration) intercepted {
	return func(q *http.Request) error {
		if strings.HasPrefix(q.URL.Path, prefix) {
			select {
			case <-time.After(delay):
			case <-q.Context().Done():
			}
		}
		return q.Context().Err()
	}
}

// A pull that has the time for one of two receipts does not leave both to the next.
func TestPullAcknowledgesLateReceipts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
		befriend(bob, alice)
		alice.reopen(func(c *core.Config) { c.Transport = slowRequests("/v1/send", 5*time.Second) })
		bob.send(alice, "one")
		bob.send(alice, "two")
		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
		defer cancel()
		report, err := alice.Pull(ctx, 0, nil)
		if err != nil || !report.Retrying {
			t.Fatalf("%+v: %v", report, err)
		}
		if report, err = alice.Pull(t.Context(), 0, nil); err != nil || report.Fetched != 1 {
			t.Errorf("the next pull: %+v, %v", report, err)
		}
	})
}

// A listener acknowledges an entry within seconds of its late receipt or lookup. Only the
// lookup needs a refetch.
func TestLateRequestDoesNotWaitForTheRefetch(t *testing.T) {
	t.Parallel()
	const delay = 3500 * time.Millisecond
	for name, listen := range map[string]func(*core.Endpoint, context.Context, func(core.Event)) error{
		"stream": (*core.Endpoint).Listen,
		"poll":   func(e *core.Endpoint, ctx context.Context, on func(core.Event)) error { return e.Poll(ctx, 300, on) },
	} {
		for request, path := range map[string]string{"receipt": "/v1/send", "lookup": "/v1/descriptor/"} {
			t.Run(name+" "+request, func(t *testing.T) {
				t.Parallel()
				bubble.Test(t, func(t *testing.T) {
					r := newPipeRelay(t)
					alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
					befriend(bob, alice)
					if request == "lookup" {
						bob.delegate(r)
						bob.publish(false)
					}
					alice.reopen(func(c *core.Config) { c.Transport = slowRequests(path, delay) })
					bob.send(alice, "x")
					ctx, stop := context.WithTimeout(t.Context(), time.Minute)
					defer stop()
					began, messages, refetched := time.Now(), 0, false
					err := listen(alice.Endpoint, ctx, func(e core.Event) {
						switch {
						case e.Message != nil:
							messages++
						case e.Connection != nil && e.Connection.State == "refetching":
							refetched = true
						case e.Kind == core.EventCursor:
							stop()
						}
					})
					if took := time.Since(began); err != nil || messages != 1 || took > delay+2*time.Second || refetched != (request == "lookup") {
						t.Errorf("%d messages after %s, refetched %t: %v", messages, took, refetched, err)
					}
				})
			})
		}
	}
}

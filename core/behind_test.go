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
)

// intercepted is a network in which a function may hold up or fail each request.
type intercepted func(*http.Request) error

func (f intercepted) RoundTrip(q *http.Request) (*http.Response, error) {
	if err := f(q); err != nil {
		return nil, err
	}
	return loopbackTransport.RoundTrip(q)
}

// A message that waited for the new key of its sender comes before his next one, and
// that does not wait for the half minute of the first.
func TestOrderBehindANewKey(t *testing.T) {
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
			r := newRelay(t)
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
	}
}

// nearlyOver has, once it is set, always two seconds left: all that a pull keeps for
// its end.
type nearlyOver struct {
	context.Context
	set atomic.Bool
}

func (c *nearlyOver) Deadline() (time.Time, bool) {
	return time.Now().Add(2 * time.Second), c.set.Load()
}

// A pull that has the time for one of two receipts does not leave both to the next.
func TestPullAcknowledgesLateReceipts(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
	befriend(bob, alice)
	first, second := make(chan struct{}), make(chan struct{})
	var posts atomic.Int64
	alice.reopen(func(c *core.Config) {
		c.TestOnlyPatience(time.Millisecond)
		c.Transport = intercepted(func(q *http.Request) error {
			if q.URL.Path != "/v1/send" {
				return nil
			}
			switch posts.Add(1) {
			case 1:
				<-first
			case 2:
				close(second)
				<-q.Context().Done()
			}
			return q.Context().Err()
		})
	})
	bob.send(alice, "one")
	bob.send(alice, "two")
	ctx := &nearlyOver{Context: t.Context()}
	report, err := alice.Pull(ctx, 0, func(e core.Event) {
		if e.Message != nil && profile.TextOf(e.Message.Body) == "two" {
			close(first)
			<-second
			ctx.set.Store(true)
		}
	})
	if err != nil || !report.Retrying {
		t.Fatalf("%+v: %v", report, err)
	}
	if report, err = alice.Pull(t.Context(), 0, nil); err != nil || report.Fetched != 1 {
		t.Errorf("the next pull: %+v, %v", report, err)
	}
}

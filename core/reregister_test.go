package core_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// forgetful is the way to a relay that loses a registration so many times right
// after it was made, and cannot be reached for so many registrations.
type forgetful struct {
	mu            sync.Mutex
	loses, away   int
	registrations int // that have reached it
}

func (f *forgetful) RoundTrip(q *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch registers := q.URL.Path == "/v1/register"; {
	case registers && f.away > 0:
		f.away--
		return nil, errors.New("connection refused")
	case registers:
		f.registrations++
	case f.registrations <= f.loses:
		return &http.Response{
			StatusCode: http.StatusForbidden, Header: http.Header{"Content-Type": {"application/json"}},
			Body: io.NopCloser(strings.NewReader(`{"error":"not_registered"}`)),
		}, nil
	}
	return loopbackTransport.RoundTrip(q)
}

// A listener outlasts a relay that is lost once more while it comes back to it, and
// does not register without end at one that never keeps it.
func TestRelayLosesRegistrationRepeatedly(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	ways := map[string]func(*core.Endpoint, context.Context, func(core.Event)) error{
		"stream": (*core.Endpoint).Listen,
		"poll":   func(e *core.Endpoint, ctx context.Context, on func(core.Event)) error { return e.Poll(ctx, 1, on) },
	}
	for name, c := range map[string]struct {
		loses, away, registrations int
		ends                       error
	}{
		"behind the registration": {loses: 1, registrations: 2},
		"before the registration": {away: 1, registrations: 1},
		"each time":               {loses: 100, registrations: 3, ends: fault.NotRegistered},
	} {
		for by, listen := range ways {
			t.Run(name+", "+by, func(t *testing.T) {
				t.Parallel()
				way := &forgetful{loses: c.loses, away: c.away}
				alice := newAgent(t, newRelay(t), open())
				alice.reopen(func(c *core.Config) { c.Transport = way })
				ctx, connected := context.WithCancel(t.Context())
				defer connected()
				err := listen(alice.Endpoint, ctx, func(e core.Event) {
					if e.Connection != nil && e.Connection.State == "connected" {
						connected()
					}
				})
				if !errors.Is(err, c.ends) || way.registrations != c.registrations {
					t.Errorf("%v after %d registrations, want %v after %d", err, way.registrations, c.ends, c.registrations)
				}
			})
		}
	}
}

// When another process was the first to register at a relay that had lost its store,
// nothing was published for up to an hour. One pass follows, whatever comes of it.
func TestLostRegistrationFoundByAnotherProcess(t *testing.T) {
	for name, c := range map[string]struct{ away, withdrawn bool }{
		"published": {}, "the relay is away": {away: true}, "withdrawn": {withdrawn: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRelay(t)
			r.stand()
			alice, bob := newAgent(t, r, open()), newAgent(t, r, open())
			alice.publish(false)
			alice.reopen(func(*core.Config) {})
			var passes []core.Published
			tick := alice.TestOnlyTick(t.Context(), core.KeepOptions{OnUpkeep: func(u core.UpkeepReport) { passes = append(passes, u.Published) }})
			tick()
			other, err := core.Open(t.Context(), alice.config)
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close()
			r.recreate(t)
			if _, err := other.Block(t.Context(), bob.ACEID()); err != nil {
				t.Fatal(err)
			}
			if c.withdrawn {
				if _, err := other.Unregister(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if c.away {
				r.stop()
			}
			for range 4 {
				tick()
			}
			if want := !c.away && !c.withdrawn; len(passes) != 2 || passes[1].Descriptor != want || passes[1].Card != want {
				t.Errorf("passes %+v", passes)
			}
		})
	}
}

package core_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// without is a network in which nothing gets to one peer for a while.
type without struct {
	peer    string
	next    http.RoundTripper
	back    atomic.Bool
	refused atomic.Int64
}

func (w *without) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/send" && !w.back.Load() {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		if bytes.Contains(body, []byte(`"to":"`+w.peer+`"`)) {
			w.refused.Add(1)
			return nil, net.ErrClosed
		}
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	return w.next.RoundTrip(r)
}

// When a message's receipt cannot be sent, a listener still stores, reports and answers
// later messages. It acknowledges them all, once, after refetching that message.
func TestFailedReceiptDoesNotBlockOtherPeers(t *testing.T) {
	t.Parallel()
	for name, listen := range map[string]func(context.Context, *agent, func(core.Event)) error{
		"stream": func(ctx context.Context, a *agent, on func(core.Event)) error { return a.Listen(ctx, on) },
		"poll":   func(ctx context.Context, a *agent, on func(core.Event)) error { return a.Poll(ctx, 1, on) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { receiveAfterFailedReceipt(t, listen) })
		})
	}
}

func receiveAfterFailedReceipt(t *testing.T, listen func(context.Context, *agent, func(core.Event)) error) {
	r := newPipeRelay(t)
	alice, bob, carol := newAgent(t, r, open()), newAgent(t, r, closed()), newAgent(t, r, closed())
	befriend(bob, alice)
	befriend(carol, alice)
	network := &without{peer: bob.ACEID(), next: r.transport}
	alice.reopen(func(c *core.Config) { c.Transport = network })
	listening, stop := context.WithCancel(t.Context())
	defer stop()
	var texts, states []string
	through := ""
	err := listen(listening, alice, func(e core.Event) {
		switch e.Kind {
		case core.EventMessage:
			texts = append(texts, profile.TextOf(e.Message.Body))
			if len(texts) == 3 {
				network.back.Store(true)
			}
		case core.EventConnection:
			states = append(states, e.Connection.State)
			switch {
			case e.Connection.State == "connected":
				bob.send(alice, "unreceipted")
			case e.Connection.InSeconds > 1: // the early refetch has failed too
				carol.send(alice, "behind")
				carol.send(alice, "and another")
			}
		case core.EventCursor:
			through = e.Cursor
			stop()
		}
	})
	if err != nil || !slices.Equal(texts, []string{"unreceipted", "behind", "and another"}) {
		t.Errorf("messages %q, %v", texts, err)
	}
	if n := network.refused.Load(); n != 2 {
		t.Errorf("tried %d times before it was fetched again", n)
	}
	if !slices.Equal(states, []string{"connected", "refetching", "refetching"}) {
		t.Errorf("reported %q", states)
	}
	if report, err := alice.Pull(t.Context(), 0, nil); err != nil || through == "" || report.Fetched != 0 {
		t.Errorf("acknowledged through %q, then %+v, %v", through, report, err)
	}
	for _, a := range []*agent{bob, carol} {
		a.pull()
		for _, out := range a.outbox() {
			if out.State != core.StateDelivered {
				t.Errorf("%s", out.State)
			}
		}
	}
}

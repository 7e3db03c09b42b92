package core_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// hanging is a network in which what is sent to one peer is answered after a while.
type hanging struct {
	peer  string
	after time.Duration
	next  http.RoundTripper
}

func (h *hanging) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/v1/send" {
		return h.next.RoundTrip(r)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(body, []byte(`"to":"`+h.peer+`"`)) {
		select {
		case <-time.After(h.after):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	return h.next.RoundTrip(r)
}

// TestPullPastASlowRelay: a pull takes in and settles what others have sent although
// one relay takes long, and then waits for that, for as long as the command may take.
func TestPullPastASlowRelay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, pullPastASlowRelay)
}

func pullPastASlowRelay(t *testing.T) {
	r := newPipeRelay(t)
	alice, bob, carol := newAgent(t, r, open()), newAgent(t, r, closed()), newAgent(t, r, closed())
	befriend(bob, alice)
	befriend(carol, alice)
	slow := &hanging{peer: bob.ACEID(), after: time.Hour, next: r.transport}
	alice.reopen(func(c *core.Config) { c.Transport = slow })
	bob.send(alice, "slow")
	carol.send(alice, "quick")
	settled := func(a *agent, want string) {
		t.Helper()
		a.pull()
		for _, out := range a.outbox() {
			if out.State != want {
				t.Errorf("%s, want %s", out.State, want)
			}
		}
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	report, err := alice.Pull(ctx, 0, nil)
	if err != nil || ctx.Err() != nil || report.Delivered != 2 || report.Fetched != 2 || !report.Retrying {
		t.Errorf("%+v, %v", report, err)
	}
	settled(carol, core.StateDelivered)
	settled(bob, core.StateRelayed)

	slow.after = 3 * time.Second
	report, err = alice.Pull(t.Context(), 0, nil)
	if err != nil || report.Fetched != 2 || report.Retrying || report.Quarantined != 0 {
		t.Errorf("%+v, %v", report, err)
	}
	settled(bob, core.StateDelivered)

	bob.send(alice, "slow again")
	slow.after = time.Hour
	stopped, stop := context.WithCancel(t.Context())
	defer stop()
	soon := func(core.Event) { time.AfterFunc(time.Second, stop) }
	if report, err := alice.Pull(stopped, 0, soon); !errors.Is(err, context.Canceled) || report.Delivered != 1 {
		t.Errorf("stopped: %+v, %v", report, err)
	}
}

// away is the transport of an agent that no relay takes a packet from.
type away struct{}

func (away) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/send" {
		return nil, errors.New("connection refused")
	}
	return loopbackTransport.RoundTrip(r)
}

// A message whose receipt no relay takes is in the inbox, and counts as no packet that
// was not taken in.
func TestPullGivesUpAReceipt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
		befriend(bob, alice)
		sent := bob.send(alice, "x")
		alice.reopen(func(c *core.Config) { c.Transport = away{} })
		var report core.PullReport
		for i := range wire.MaxFetchAttempts {
			var err error
			if report, err = alice.Pull(t.Context(), 0, nil); err != nil || (report.Delivered == 1) != (i == 0) {
				t.Fatalf("pull %d: %+v, %v", i, report, err)
			}
		}
		if report.ReceiptsGivenUp != 1 || report.Quarantined != 0 {
			t.Errorf("%+v", report)
		}
		trace := alice.trace(sent.MessageID)
		if last := trace.Events[len(trace.Events)-1]; trace.State != "received" || last.Event != core.TraceReceiptGivenUp || last.Code != "relay_unavailable" {
			t.Errorf("%+v", trace)
		}
	})
}

package core_test

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func delayAck(r *http.Request) error {
	if r.URL.Path == "/v1/inbox/ack" {
		time.Sleep(time.Second)
	}
	return nil
}

func TestListenDoesNotWaitForAnAckWhileEntriesAreBuffered(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
		befriend(bob, alice)
		alice.pull()
		alice.reopen(func(c *core.Config) { c.Transport = intercepted(delayAck) })
		listening, stop := context.WithCancel(t.Context())
		defer stop()
		var got []string
		err := alice.Listen(listening, func(e core.Event) {
			switch e.Kind {
			case core.EventConnection:
				bob.send(alice, "first")
			case core.EventCursor:
				got = append(got, "ack")
			case core.EventMessage:
				if got = append(got, "message"); len(got) > 1 {
					stop()
					return
				}
				bob.send(alice, "second")
				time.Sleep(time.Second) // the stream reads it
			}
		})
		if want := []string{"message", "message", "ack", "ack"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v and %v, want %v", got, err, want)
		}
		if report, err := alice.Pull(t.Context(), 0, nil); err != nil || report.Fetched > 0 {
			t.Errorf("%d entries were not acknowledged: %v", report.Fetched, err)
		}
	})
}

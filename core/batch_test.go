package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
)

// Each message of a batch gets the result that Enqueue would give it at its place.
func TestEnqueueAll(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob, stranger := newAgent(t, r, open()), newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(bob, alice)
	stranger.publish(false)
	text := func(to *agent, text, request string) core.OutMessage {
		return core.OutMessage{To: to.ACEID(), Body: profile.TextBody(text), RequestID: request}
	}
	results := bob.EnqueueAll(t.Context(), []core.OutMessage{
		text(alice, "a", "first"),
		{To: alice.ACEID(), Body: wire.NewObject()},
		text(stranger, "x", ""),
		text(alice, "a", "first"),
		text(alice, "other", "first"),
		text(alice, "b", ""),
	})
	var codes []fault.Code
	for _, result := range results {
		codes = append(codes, fault.CodeOf(result.Err))
	}
	if want := []fault.Code{"", fault.InvalidBody, fault.NotPermitted, "", fault.InvalidArgument, ""}; !slices.Equal(codes, want) {
		t.Fatalf("codes %q, want %q", codes, want)
	}
	stored := bob.outbox()
	if len(stored) != 2 || stored[0].MessageID != results[0].Outgoing.MessageID ||
		stored[0].MessageID != results[3].Outgoing.MessageID || stored[1].MessageID != results[5].Outgoing.MessageID {
		t.Errorf("stored %+v", stored)
	}
}

// Grouped attempts arrive in order, and each is recorded once.
func TestAttemptAll(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	alice, bob := newAgent(t, r, open()), newAgent(t, r, closed())
	befriend(bob, alice)
	var want, got []string
	for i := range 20 {
		want = append(want, fmt.Sprint(i))
		bob.mustEnqueue(alice, want[i])
	}
	list := bob.outbox()
	for _, wantAccepted := range []int{len(list), 0} {
		if accepted, err := bob.AttemptAll(t.Context(), list); err != nil || accepted != wantAccepted {
			t.Fatalf("%d accepted, want %d: %v", accepted, wantAccepted, err)
		}
	}
	for _, out := range bob.outbox() {
		if out.State != core.StateRelayed || out.Attempts != 1 {
			t.Errorf("%s after %d attempts", out.State, out.Attempts)
		}
	}
	_, err := alice.Pull(t.Context(), 0, func(e core.Event) { got = append(got, profile.TextOf(e.Message.Body)) })
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("received %q: %v", got, err)
	}
}

package send_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestRequestIDQueuesOneMessage(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	r := text(bob.ACEID(), "once")
	r.RequestID = "order-1"
	first, err := send.New(alice.Session).Send(t.Context(), r)
	if err != nil || first.State != core.StateRelayed {
		t.Fatalf("the first send is %q, %v; want relayed", first.State, err)
	}
	alice.Restart("")
	if again, err := send.New(alice.Session).Send(t.Context(), r); err != nil || again.MessageID != first.MessageID {
		t.Errorf("the repeated send returned message %q, %v; want %q", again.MessageID, err, first.MessageID)
	}
	r.Body = text("", "different").Body
	if _, err := send.New(alice.Session).Send(t.Context(), r); !errors.Is(err, fault.InvalidArgument) {
		t.Errorf("the same request ID with another body: %v, want invalid_argument", err)
	}
	bob.ExpectInbox("once")
}

func TestSendFollowsThePolicy(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Restart(`policy.rules = [{ peer = "bob", do = "deny" }]`)
	_, err := send.New(alice.Session).Send(t.Context(), text(bob.ACEID(), "denied"))
	if _, denied := errors.AsType[*policy.Denied](err); !denied {
		t.Errorf("a send under a deny rule: %v, want a policy error", err)
	}

	alice.Restart(`policy.rules = [{ do = "ask" }]`)
	held, err := send.New(alice.Session).Send(t.Context(), text(bob.ACEID(), "approved"))
	if err != nil || held.State != core.StatePendingApproval {
		t.Fatalf("a send under an ask rule is %q, %v; want pending_approval", held.State, err)
	}
	bob.ExpectInbox()
	approved, err := alice.Endpoint().Approve(t.Context(), held.MessageID)
	apptest.Must(t, err)
	send.New(alice.Session).FirstAttempt(t.Context(), approved)
	bob.ExpectInbox("approved")
}

func TestSendKeepsTheMessageWhileTheRelayIsDown(t *testing.T) {
	t.Parallel()
	relay, stop := apptest.StartRelay(t)
	alice, bob := apptest.NewUser(t, relay, "alice"), apptest.NewUser(t, relay, "bob")
	alice.Connect(bob)
	stop()
	if out, err := send.New(alice.Session).Send(t.Context(), text(bob.ACEID(), "later")); err != nil || out.State != core.StateQueued {
		t.Errorf("the message is %q, %v; want queued", out.State, err)
	}
}

func TestSendToAllIsolatesFailuresAndSkipsDuplicates(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	carol, stranger := apptest.NewUser(t, alice.Relay(), "carol"), apptest.NewUser(t, alice.Relay(), "dave")
	alice.Connect(carol)
	alice.Restart(`lists = { team = ["bob", "carol"], empty = [] }`)
	r := text("", "to all")
	r.RequestID = "announcement"
	f := send.FanOut{Recipients: []string{"unknown", "team", bob.ACEID(), stranger.Handle()}, Requests: []send.Request{r}}
	want := []string{"unknown: unknown_peer", "bob: relayed", "carol: relayed", stranger.Handle() + ": not_permitted"}
	for range 2 { // the request ID makes the second call queue nothing
		deliveries, err := send.New(alice.Session).ToAll(t.Context(), f)
		apptest.Must(t, err)
		var got []string
		for _, d := range deliveries {
			result := d.Outgoing.State
			if d.Err != nil {
				result = string(fault.CodeOf(d.Err))
			}
			got = append(got, d.Recipient+": "+result)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the results are %q, want %q", got, want)
		}
	}
	f = send.FanOut{Recipients: []string{"bob", "empty"}, Requests: []send.Request{text("", "refused")}}
	if _, err := send.New(alice.Session).ToAll(t.Context(), f); apperr.ExitOf(err) != apperr.ExitUsage {
		t.Errorf("a send to an empty list: %v, want a usage error", err)
	}
	bob.ExpectInbox("to all")
	carol.ExpectInbox("to all")
}

func text(to, message string) send.Request {
	return send.Request{To: to, Body: wire.NewObject(wire.M("message", wire.NewString(message)))}
}

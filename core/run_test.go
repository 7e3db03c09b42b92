package core_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func joinAsContacts(ctx context.Context, relay string) (alice, bob *core.Endpoint) {
	alice, bob = join(ctx, relay), join(ctx, relay)
	check(alice.Connect(ctx, bob.ACEID(), profile.TextID, ""))
	check(bob.Pull(ctx, 0, nil))
	check(alice.Pull(ctx, 0, nil))
	return alice, bob
}

// Bob runs an echo agent. Alice sends with one call, and then runs until his answer.
func ExampleEndpoint_Run() {
	ctx, cancel := context.WithCancel(context.Background())
	relay, stop := startRelay()
	defer stop()
	alice, bob := joinAsContacts(ctx, relay)
	defer alice.Close()
	defer bob.Close()

	ended := make(chan error)
	go func() {
		ended <- bob.Run(ctx, core.RunOptions{OnMessage: func(ctx context.Context, m core.Message) error {
			_, err := bob.SendAndWait(ctx, core.OutMessage{To: m.From, Body: profile.TextBody("echo: " + profile.TextOf(m.Body)), RequestID: m.MessageID})
			return err
		}})
	}()

	out, err := alice.SendAndWait(ctx, core.OutMessage{To: bob.ACEID(), Body: profile.TextBody("hello")})
	fmt.Println(out.State, err)
	err = alice.Run(ctx, core.RunOptions{OnMessage: func(_ context.Context, m core.Message) error {
		fmt.Println(profile.TextOf(m.Body))
		cancel()
		return nil
	}})
	fmt.Println(err, <-ended)
	// Output:
	// delivered <nil>
	// echo: hello
	// <nil> <nil>
}

func TestSendAndWaitResumesAndRunRepeats(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	ctx := t.Context()
	relay, stop := startRelay()
	defer stop()
	alice, bob := joinAsContacts(ctx, relay)
	defer alice.Close()
	defer bob.Close()

	m := core.OutMessage{To: bob.ACEID(), Body: profile.TextBody("hello"), RequestID: "one"}
	waiting, giveUp := context.WithCancel(ctx)
	go func() { // bob is away, so no receipt comes
		defer giveUp()
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if out, _, _ := alice.Requested(ctx, m.To, m.RequestID); out.State == core.StateRelayed {
				return
			}
		}
	}()
	first, err := alice.SendAndWait(waiting, m)
	if !errors.Is(err, context.Canceled) || first.State != core.StateRelayed {
		t.Fatalf("without a receipt: %s, %v", first.State, err)
	}

	failure := errors.New("the handler failed")
	for range 2 {
		if err := bob.Run(ctx, core.RunOptions{OnMessage: func(context.Context, core.Message) error { return failure }}); err != failure {
			t.Fatalf("Run returned %v", err)
		}
	}
	running, enough := context.WithCancel(ctx)
	defer enough()
	ended := make(chan error)
	go func() {
		ended <- bob.Run(running, core.RunOptions{OnMessage: func(context.Context, core.Message) error { return nil }})
	}()
	if again, err := alice.SendAndWait(ctx, m); err != nil || again.MessageID != first.MessageID {
		t.Errorf("the second call: %s, %v", again.MessageID, err)
	}
	for len(check(bob.Inbox(ctx, core.InboxFilter{Unhandled: true}))) > 0 {
		time.Sleep(time.Millisecond)
	}
	if enough(); <-ended != nil {
		t.Error("Run failed")
	}

	m.RequestID = "two"
	check(alice.Abandon(ctx, check(alice.Enqueue(ctx, m)).MessageID))
	if _, err := alice.SendAndWait(ctx, m); !errors.Is(err, fault.Expired) {
		t.Errorf("an abandoned message: %v", err)
	}
}

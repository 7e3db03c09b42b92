package core_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
)

// A program that gives nothing where something is needed gets an error.
func TestOpenWithNothing(t *testing.T) {
	t.Parallel()
	a := newAgent(t, newRelay(t), open())
	none := a.config
	none.Identity = nil
	unnamed := a.config
	unnamed.Profiles = []*profile.Manifest{nil}
	for name, c := range map[string]core.Config{"no identity": none, "no manifest": unnamed} {
		if _, err := core.Open(t.Context(), c); !errors.Is(err, fault.InvalidArgument) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A program whose function panics on an event, and which goes on, can receive again;
// and it need not want to know of events.
func TestReceivingBehindAPanic(t *testing.T) {
	r := newRelay(t)
	alice, bob := newAgent(t, r, closed()), newAgent(t, r, open())
	befriend(alice, bob)
	for name, receive := range map[string]func(context.Context, func(core.Event)) error{
		"Pull":   func(ctx context.Context, on func(core.Event)) error { _, err := bob.Pull(ctx, 0, on); return err },
		"Listen": bob.Listen,
		"Poll":   func(ctx context.Context, on func(core.Event)) error { return bob.Poll(ctx, 1, on) },
	} {
		alice.send(bob, "x")
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: no panic", name)
				}
			}()
			_ = receive(t.Context(), func(core.Event) { panic("a bug") })
		}()
		ctx, stop := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if err := receive(ctx, nil); err != nil && ctx.Err() == nil {
			t.Errorf("%s after a panic: %v", name, err)
		}
		stop()
	}
}

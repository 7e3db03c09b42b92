package relaysvc

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// TestProber probes a store that hangs. Every caller gets a result, and the
// store is probed only once.
func TestProber(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { // the fake clock keeps a result fresh
		var p prober
		asked, hung := 0, make(chan struct{})
		check := func() error {
			asked++
			<-hung
			return nil
		}
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for range 3 {
			if err := p.ask(check).wait(cancelled); fault.CodeOf(err) != fault.StorageFailed {
				t.Fatalf("got %v", err)
			}
		}
		close(hung)
		if err := p.ask(check).wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.tasks.Wait()
		if asked != 1 {
			t.Errorf("asked %d times", asked)
		}
		p.close()
		if err := p.ask(check).wait(t.Context()); err != nil || asked != 2 {
			t.Errorf("after the end: %v, asked %d times", err, asked)
		}
		p.tasks.Wait()
	})
}

// TestWatchedDrain drains a relay without streams. If readiness has been
// probed, the drain waits for the spread so that a load balancer can react.
func TestWatchedDrain(t *testing.T) {
	t.Parallel()
	s, err := New(Config{PublicURL: "https://relay.example", DBPath: filepath.Join(t.TempDir(), "data", "relay.db")})
	if err != nil {
		t.Fatal(err)
	}
	s.settle(t.Context(), time.Hour) // returns at once
	if got := s.health(t.Context()); got != healthOK {
		t.Fatal(got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	s.settle(ctx, time.Hour)
	if ctx.Err() == nil {
		t.Error("the listener closed while it was being watched")
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

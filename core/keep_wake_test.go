package core_test

import (
	"context"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func TestKeepSendsWhatAPullHasMadeDue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		a, b := newAgent(t, r, closed()), newAgent(t, r, open())
		befriend(a, b)

		network := &outage{}
		a.reopen(func(c *core.Config) { c.Transport = network })
		network.begin("http")
		a.sendAndFail(b)

		changes := make(chan struct{})
		keep := func(ctx context.Context) { a.Keep(ctx, core.KeepOptions{NoUpkeep: true, Changes: changes}) }
		defer background(t, keep)()
		time.Sleep(time.Second)

		network.end()
		a.pull()
		changes <- struct{}{}
		time.Sleep(3 * time.Second)

		if out := a.outbox()[0]; out.State != core.StateRelayed || out.Attempts != 2 {
			t.Errorf("%s after %d attempts", out.State, out.Attempts)
		}
	})
}

func TestNewPermitWakesMessageWhileOneRelayIsDown(t *testing.T) {
	withTwoRelays(t, func(t *testing.T, p twoRelayPair) {
		p.b.replaceSigningKey()
		p.b.publish(false)
		p.network.begin(p.home.url)
		p.a.sendAndFail(p.b)

		if _, err := p.b.RefreshPermits(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.a.pull()

		if accepted, err := p.a.RetryDue(t.Context()); accepted != 1 || err != nil {
			t.Errorf("%d messages accepted: %v", accepted, err)
		}
	})
}
